/* table/operation.h - the steps of each call that reads or writes entries.
 *
 *   begin, set_key, measure   outside the runtime: a fault ends only the caller
 *   enter                     from here on no kill takes effect
 *   lock ... unlock           the caller neither ends nor runs the program's code
 *   leave */
#ifndef TABLE_OPERATION_H
#define TABLE_OPERATION_H

#include <stdlib.h>
#include "proc/process/memory.h"
#include "proc/schedule/enter.h"
#include "proc/schedule/schedule.h"
#include "table/catalog.h"
#include "term/scan.h"

/* A shard changes by that much before its owner's count does, which all writers share. */
enum { ESI_SHARD_UNCOUNTED_BYTES = 1024 };

#define ESI_TABLE_IS_MISSING \
    "does not exist. A table is deleted when its owner exits, unless it has .heir or .survives_restart"

struct esi_table_op {
    const char *function; /* the public name */
    es_table handle;
    struct esi_term_table *table;
    uint64_t id;
    es_table_kind kind;
    struct esi_search search;
    size_t key_words;
    struct esi_shard *shard;
    struct esi_process *self;
    int scheduler;
};

/* Ends the caller, which holds no lock, with {badarg, Function}. Its report says "the table T `cause`". */
ES_NORETURN void esi_table_refuse(const char *function, es_table handle, const char *cause)
    __attribute__((cold));

/* Ends it with system_limit. */
ES_NORETURN void esi_table_no_memory(const char *function) __attribute__((cold));

/* Returns why the process `caller` may not use the table, or NULL. With one of the table's locks held. */
ESI_INLINE const char *esi_table_refusal(const struct esi_term_table *table, uint64_t caller, bool writes)
{
    if (table->access == ES_TABLE_PUBLIC || table->owner == caller)
        return NULL;
    if (table->access == ES_TABLE_PRIVATE)
        return "is private: only its owner may use it. See .access";
    return writes ? "is protected: only its owner may write. See ES_TABLE_PUBLIC" : NULL;
}

ESI_INLINE void esi_table_op_begin(struct esi_table_op *op, const char *function, es_table handle)
{
    op->function = function;
    op->handle = handle;
    op->table = esi_catalog_find(handle, &op->id);
    if (!op->table)
        esi_table_refuse(function, handle, ESI_TABLE_IS_MISSING);
    op->kind = atomic_load_explicit(&op->table->kind, memory_order_relaxed);
    op->shard = op->table->shards;
    op->search =
        (struct esi_search){.seed = {atomic_load_explicit(&op->table->secret[0], memory_order_relaxed),
                                     atomic_load_explicit(&op->table->secret[1], memory_order_relaxed)}};
}

ESI_INLINE void esi_table_op_check_scan(struct esi_table_op *op, es_err error)
{
    if (error == ES_EINVAL)
        esi_table_refuse(op->function, op->handle,
                         "takes no pattern, es_none(), infinity or NaN as a key or value. "
                         "Write a uint8_t buffer as es_bytes(data, size)");
    if (error != ES_OK)
        op->search.has_failed = true;
}

/* Checks `term`, and returns the words of a copy. Without memory the search has failed, and must not begin. */
ESI_INLINE size_t esi_table_op_measure(struct esi_table_op *op, es_term term)
{
    if (esi_term_is_word(term))
        return 0;
    size_t words;
    esi_table_op_check_scan(op, esi_scan(term, &words));
    return words;
}

/* The forms of a key of a set. The first two have fast paths. */
enum esi_key_form { ESI_KEY_WORD, ESI_KEY_BYTES, ESI_KEY_OTHER };

/* Writes `*bytes` for ESI_KEY_BYTES: a binary that is stored in its entry. */
ESI_INLINE enum esi_key_form esi_key_form(es_term key, es_bin *bytes)
{
    if (esi_term_is_word(key))
        return ESI_KEY_WORD;
    return es_get_bin(key, bytes) && bytes->size <= ESI_BIN_INLINE_MAX ? ESI_KEY_BYTES : ESI_KEY_OTHER;
}

ESI_INLINE void esi_table_op_hash_key(struct esi_table_op *op, es_term key, enum esi_key_form form,
                                      es_bin bytes)
{
    op->search.key = key;
    op->search.word = key.w;
    op->search.is_word = form == ESI_KEY_WORD;
    op->search.bytes = form == ESI_KEY_BYTES ? bytes : (es_bin){0};
    op->key_words = 0;
    if (form != ESI_KEY_WORD) {
        const uint64_t secret[2] = {atomic_load_explicit(&op->table->secret[2], memory_order_relaxed),
                                    atomic_load_explicit(&op->table->secret[3], memory_order_relaxed)};
        if (form == ESI_KEY_BYTES) {
            op->key_words = esi_bits_words(8 * bytes.size);
            op->search.word = esi_hash_bytes(bytes, secret) | ESI_TAG_HEADER;
        } else {
            size_t words;
            uint64_t digest;
            esi_table_op_check_scan(op, esi_scan_digest(key, secret, &words, &digest));
            op->key_words = words;
            op->search.word = digest | ESI_TAG_HEADER;
        }
    }
    op->search.hash = esi_hash_of(&op->search, op->search.word);
    op->shard = &op->table->shards[op->search.hash >> (64 - ESI_SHARD_BITS)];
}

/* Checks the key as esi_table_op_measure(), and chooses the shard. */
void esi_table_op_set_key(struct esi_table_op *op, es_term key);

/* For calls that return no error: ends the caller, which holds no lock, if the search has failed. */
ESI_INLINE void esi_table_op_require_memory(const struct esi_table_op *op)
{
    if (op->search.has_failed)
        esi_table_no_memory(op->function);
}

ESI_INLINE void esi_table_op_enter(struct esi_table_op *op)
{
    op->self = esi_enter_here();
    if (!op->self)
        esi_needs_process(op->function);
    op->scheduler = esi_scheduler_index_here();
}

ESI_INLINE void esi_table_op_leave(struct esi_table_op *op)
{
    esi_charge(op->self, 1);
    esi_leave_here();
}

/* relaxed: the shard's lock orders the table's id, and the other is the caller's own. */
ESI_INLINE const char *esi_table_op_refusal(const struct esi_table_op *op, bool writes)
{
    if (atomic_load_explicit(&op->table->id, memory_order_relaxed) != op->id)
        return ESI_TABLE_IS_MISSING;
    return esi_table_refusal(op->table, esi_process_pid(op->self).id, writes);
}

ESI_INLINE void esi_table_op_read_lock(struct esi_table_op *op, bool will_write)
{
    esi_shard_read_lock(op->shard, op->scheduler);
    const char *refusal = esi_table_op_refusal(op, will_write);
    if (refusal) {
        esi_shard_read_unlock(op->scheduler);
        esi_table_refuse(op->function, op->handle, refusal);
    }
}

/* `entry`, which may be NULL, is freed if the caller ends here. */
ESI_INLINE void esi_table_op_lock(struct esi_table_op *op, struct esi_entry *entry)
{
    esi_shard_lock(op->shard, op->scheduler == ESI_NO_SCHEDULER ? 0 : esi_shard_bit(op->scheduler));
    const char *refusal = esi_table_op_refusal(op, true);
    if (refusal) {
        esi_shard_unlock(op->shard);
        if (entry)
            esi_entry_free(entry);
        esi_table_refuse(op->function, op->handle, refusal);
    }
}

ESI_INLINE void esi_table_op_unlock(struct esi_table_op *op)
{
    if (labs(op->shard->contents.bytes - op->shard->counted_bytes) >= ESI_SHARD_UNCOUNTED_BYTES)
        esi_catalog_count(op->table, op->shard);
    esi_shard_unlock(op->shard);
}

/* Returns the address of the key's value, in a bag of the oldest; NULL: there is none. With the lock held. */
ESI_INLINE es_term *esi_table_op_find(struct esi_table_op *op)
{
    if (op->kind == ES_TABLE_SET) {
        struct esi_hash_slot *slot = esi_hash_find(&op->shard->contents.set, &op->search);
        return slot ? esi_hash_slot_value(slot) : NULL;
    }
    struct esi_entry *entry = esi_tree_find(&op->shard->contents.tree, &op->search, es_none());
    return entry ? &entry->value : NULL;
}

#endif
