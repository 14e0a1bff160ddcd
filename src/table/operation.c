/* operation.c - the steps that all calls share which read or write entries. */
#include "table/operation.h"

#include "term/binary.h"

/* The caller may be in the runtime already: with no lock held, a second entry does no harm. */
static struct esi_process *operation_enter(const char *function)
{
    struct esi_process *self = esi_enter();
    if (!self)
        esi_needs_process(function);
    return self;
}

void esi_table_refuse(const char *function, es_table handle, const char *cause)
{
    char name[64] = "that is given";
    if (esi_term_is_word(handle))
        es_print(name, sizeof name, handle);
    struct esi_process *self = operation_enter(function);
    esi_fail(self, ES_EINVAL, "the table %s %s", name, cause);
    esi_explain_end(self);
    esi_badarg(self, function + strlen("es_"));
}

void esi_table_no_memory(const char *function)
{
    esi_end_with(operation_enter(function), es_from_atom(es_am_system_limit));
}

void esi_table_op_set_key(struct esi_table_op *op, es_term key)
{
    if (op->kind != ES_TABLE_SET) {
        op->search.key = key;
        op->key_words = esi_table_op_measure(op, key);
        return;
    }
    if (esi_is_box(key.w, ESI_BIN_SEGMENTS) && esi_box(key.w)[1] % 8 == 0 &&
        esi_binary_size(key.w) <= ESI_BIN_INLINE_MAX) {
        uint8_t joined[ESI_BIN_INLINE_MAX];
        esi_binary_read(key.w, 0, joined, esi_binary_size(key.w));
        esi_table_op_hash_key(op, key, ESI_KEY_BYTES, es_bytes(joined, esi_binary_size(key.w)));
        op->search.bytes.data = NULL;
        return;
    }
    es_bin bytes = {0};
    const enum esi_key_form form = esi_key_form(key, &bytes);
    esi_table_op_hash_key(op, key, form, bytes);
}
