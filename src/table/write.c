/* write.c - inserts, changes and removes entries. */
#include "table/write.h"

enum condition { ALWAYS, IF_MISSING, IF_EXPECTED };

static const uint8_t prefix_bytes[] = {[ES_TABLE_SET] = 0,
                                       [ES_TABLE_ORDERED_SET] = sizeof(struct esi_avl_node),
                                       [ES_TABLE_BAG] = sizeof(struct esi_bag_prefix)};

/* ---- with the lock held ---- */

static es_err condition_check(struct esi_table_op *op, enum condition condition, es_term expected)
{
    const es_term *value = esi_table_op_find(op);
    if (condition == IF_MISSING)
        return value ? ES_EEXIST : ES_OK;
    return value && esi_search_compare(&op->search, *value, expected, true) == 0 ? ES_OK : ES_ENOTFOUND;
}

/* Stores `entry`, or `value` if that is NULL. Returns the entry that is left over, as esi_tree_put(). */
ESI_INLINE struct esi_entry *set_put(struct esi_table_op *op, struct esi_entry *entry, es_term value)
{
    struct esi_shard_contents *contents = &op->shard->contents;
    struct esi_hash_slot *slot = esi_hash_find(&contents->set, &op->search);
    if (op->search.has_failed)
        return entry;
    if (!slot) {
        const struct esi_search search = op->search;
        slot = esi_hash_add(&contents->set, &search, &contents->bytes);
        op->search.has_failed = !slot;
        if (!slot)
            return entry;
        contents->size++;
    }
    struct esi_entry *old = esi_hash_slot_entry(slot);
    if (entry)
        slot->entry = entry;
    else
        slot->value = value;
    return old;
}

ESI_INLINE struct esi_entry *tree_put(struct esi_table_op *op, struct esi_entry *entry)
{
    struct esi_search search = {.key = op->search.key, .has_failed = op->search.has_failed};
    struct esi_entry *old = esi_tree_put(&op->shard->contents.tree, &search, entry);
    op->search.has_failed = search.has_failed;
    op->shard->contents.size += !old;
    return old;
}

ESI_INLINE struct esi_entry *contents_put(struct esi_table_op *op, struct esi_entry *entry, es_term value)
{
    struct esi_entry *left_over = op->kind == ES_TABLE_SET ? set_put(op, entry, value) : tree_put(op, entry);
    if (left_over != entry)
        op->shard->contents.bytes += esi_entry_bytes(entry) - esi_entry_bytes(left_over);
    return left_over;
}

/* A big integer needs a new entry. That keeps the stored key, which in an ordered set may be 1.0 for 1. */
static es_err counter_set(struct esi_table_op *op, es_term *counter, int64_t sum)
{
    if (esi_fits_small(sum)) {
        counter->w = esi_word_of_small(sum);
        return ES_OK;
    }
    const es_term key =
        op->kind == ES_TABLE_SET ? op->search.key : ESI_CONTAINER_OF(counter, struct esi_entry, value)->key;
    size_t key_words;
    if (esi_term_measure(key, &key_words) != ES_OK)
        return ES_ENOMEM;
    struct esi_entry *entry =
        esi_entry_new(prefix_bytes[op->kind], key, key_words, es_lend(sum), ESI_INTEGER_WORDS);
    if (!entry)
        return ES_ENOMEM;
    struct esi_entry *left_over = contents_put(op, entry, es_none());
    if (left_over)
        esi_entry_free(left_over);
    return op->search.has_failed ? ES_ENOMEM : ES_OK;
}

/* Finds the element `index` of the key's value, and the entry. */
static es_err field_find(struct esi_table_op *op, size_t index, struct esi_entry **entry, uint64_t **field)
{
    es_term *value = esi_table_op_find(op);
    if (op->search.has_failed)
        return ES_ENOMEM;
    if (!value)
        return ES_ENOTFOUND;
    if (!es_is_tuple(*value) || index >= es_tuple_size(*value))
        return ES_EINVAL;
    *entry = ESI_CONTAINER_OF(value, struct esi_entry, value);
    *field = (uint64_t *)(uintptr_t)value->w + 1 + index;
    return ES_OK;
}

/* NULL: no memory. */
static struct esi_entry *entry_copy(const struct esi_entry *entry)
{
    size_t key_words, value_words;
    if (esi_term_measure(entry->key, &key_words) != ES_OK ||
        esi_term_measure(entry->value, &value_words) != ES_OK)
        return NULL;
    return esi_entry_new(entry->prefix_bytes, entry->key, key_words, entry->value, value_words);
}

/* A word replaces a word in place. Otherwise the entry points to `value` only while it is copied. */
static es_err field_set(struct esi_table_op *op, struct esi_entry *entry, uint64_t *field, es_term value)
{
    const es_term former = {*field};
    *field = value.w;
    if (esi_term_is_word(former) && esi_term_is_word(value))
        return ES_OK;
    struct esi_entry *copy = entry_copy(entry);
    *field = former.w;
    if (!copy)
        return ES_ENOMEM;
    struct esi_entry *left_over = contents_put(op, copy, es_none());
    esi_assert(left_over == (op->search.has_failed ? copy : entry));
    esi_entry_free(left_over);
    return op->search.has_failed ? ES_ENOMEM : ES_OK;
}

static es_err counter_add(es_term counter, int64_t amount, int64_t *sum)
{
    int64_t before;
    if (!es_get_int64(counter, &before))
        return es_is_integer(counter) ? ES_ERANGE : ES_EINVAL;
    return __builtin_add_overflow(before, amount, sum) ? ES_ERANGE : ES_OK;
}

static bool value_is_wanted(struct esi_table_op *op, es_term stored, es_term wanted)
{
    return (es_is_none(wanted) || esi_search_compare(&op->search, stored, wanted, true) == 0) &&
           !op->search.has_failed;
}

static bool set_remove(struct esi_table_op *op, es_term value)
{
    struct esi_shard_contents *contents = &op->shard->contents;
    struct esi_hash_slot *slot = esi_hash_find(&contents->set, &op->search);
    if (!slot || !value_is_wanted(op, *esi_hash_slot_value(slot), value))
        return false;
    esi_shard_drop_entry(contents, esi_hash_slot_entry(slot));
    esi_hash_remove(&contents->set, &op->search, slot, &contents->bytes);
    return true;
}

static bool tree_remove(struct esi_table_op *op, es_term value)
{
    struct esi_shard_contents *contents = &op->shard->contents;
    struct esi_entry *entry = esi_tree_find(&contents->tree, &op->search, value);
    if (!entry)
        return false;
    const struct esi_entry *end = op->kind == ES_TABLE_BAG && es_is_none(value)
                                      ? esi_tree_seek(&contents->tree, &op->search, ESI_AFTER_KEY, true)
                                      : esi_tree_next(entry, true);
    if (!value_is_wanted(op, entry->value, value))
        return false;
    for (struct esi_entry *next; entry != end; entry = next) {
        next = esi_tree_next(entry, true);
        esi_tree_remove(&contents->tree, entry);
        esi_shard_drop_entry(contents, entry);
    }
    return true;
}

/* ---- outside the runtime ---- */

ESI_INLINE es_err write_put(struct esi_table_op *op, es_term value, enum condition condition,
                            es_term expected)
{
    const size_t value_words = esi_table_op_measure(op, value);
    if (op->search.has_failed)
        return ES_ENOMEM;
    esi_table_op_enter(op);
    struct esi_entry *entry = NULL;
    if (op->kind != ES_TABLE_SET || op->key_words || value_words) {
        entry = esi_entry_new(prefix_bytes[op->kind], op->search.key, op->key_words, value, value_words);
        if (!entry) {
            esi_table_op_leave(op);
            return ES_ENOMEM;
        }
    }
    struct esi_entry *left_over = entry;
    esi_table_op_lock(op, entry);
    const es_err error = condition == ALWAYS ? ES_OK : condition_check(op, condition, expected);
    if (error == ES_OK)
        left_over = contents_put(op, entry, value);
    esi_table_op_unlock(op);
    if (left_over)
        esi_entry_free(left_over);
    esi_table_op_leave(op);
    return op->search.has_failed ? ES_ENOMEM : error;
}

/* `expected` es_none(): the key must be missing. */
static es_err write_put_if(struct esi_table_op *op, es_term expected, es_term value)
{
    return write_put(op, value, es_is_none(expected) ? IF_MISSING : IF_EXPECTED, expected);
}

static void write_begin(struct esi_table_op *op, const char *function, es_table table, es_term key)
{
    esi_table_op_begin(op, function, table);
    esi_table_op_set_key(op, key);
}

static void write_refuse_bag(const struct esi_table_op *op)
{
    if (op->kind == ES_TABLE_BAG)
        esi_table_refuse(op->function, op->handle,
                         "is a bag, and this function needs one value for each key");
}

static __attribute__((noinline)) es_err insert_any(es_table table, es_term key, es_term value)
{
    struct esi_table_op op;
    write_begin(&op, "es_table_insert", table, key);
    return write_put(&op, value, ALWAYS, es_none());
}

es_err esi_table_insert(es_table table, es_term key, es_term value)
{
    if (!esi_term_is_word(key) || !esi_term_is_word(value))
        return insert_any(table, key, value);
    struct esi_table_op op;
    esi_table_op_begin(&op, "es_table_insert", table);
    if (op.kind != ES_TABLE_SET)
        return insert_any(table, key, value);
    esi_table_op_hash_key(&op, key, ESI_KEY_WORD, (es_bin){0});
    return write_put(&op, value, ALWAYS, es_none());
}

es_err esi_table_insert_new(es_table table, es_term key, es_term value)
{
    struct esi_table_op op;
    write_begin(&op, "es_table_insert_new", table, key);
    return write_put_if(&op, es_none(), value);
}

es_err esi_table_replace(es_table table, es_term key, es_term expected, es_term value)
{
    struct esi_table_op op;
    write_begin(&op, "es_table_replace", table, key);
    write_refuse_bag(&op);
    esi_table_op_measure(&op, expected);
    return write_put_if(&op, expected, value);
}

/* The entry of a new key is made without the lock: ES_EEXIST if another process was faster. */
static es_err write_increment(struct esi_table_op *op, int64_t amount, int64_t *sum)
{
    esi_table_op_enter(op);
    esi_table_op_lock(op, NULL);
    es_term *value = esi_table_op_find(op);
    es_err error =
        op->search.has_failed ? ES_ENOMEM : counter_add(value ? *value : esi_small_term(0), amount, sum);
    if (error == ES_OK && value)
        error = counter_set(op, value, *sum);
    esi_table_op_unlock(op);
    esi_table_op_leave(op);
    return error != ES_OK || value ? error : write_put_if(op, es_none(), es_lend(*sum));
}

static __attribute__((noinline)) es_err increment_any(es_table table, es_term key, int64_t amount,
                                                      int64_t *out)
{
    struct esi_table_op op;
    write_begin(&op, "es_table_increment", table, key);
    write_refuse_bag(&op);
    if (op.search.has_failed)
        return ES_ENOMEM;
    int64_t sum = 0;
    es_err error;
    do
        error = write_increment(&op, amount, &sum);
    while (error == ES_EEXIST);
    if (error == ES_OK && out)
        *out = sum;
    return error;
}

/* The key was missing just now. */
static __attribute__((noinline)) es_err increment_new(es_table table, es_term key, int64_t amount,
                                                      int64_t *out)
{
    struct esi_table_op op;
    write_begin(&op, "es_table_increment", table, key);
    write_refuse_bag(&op); /* another table may have got the name */
    const es_err error = write_put_if(&op, es_none(), es_lend(amount));
    if (error == ES_EEXIST)
        return increment_any(table, key, amount, out);
    if (error == ES_OK && out)
        *out = amount;
    return error;
}

/* The fast path: a set has a small counter under a word or a short binary, and the sum is small too. */
ESI_INLINE es_err increment_as(es_table table, es_term key, enum esi_key_form form, es_bin bytes,
                               int64_t amount, int64_t *out)
{
    struct esi_table_op op;
    esi_table_op_begin(&op, "es_table_increment", table);
    if (op.kind != ES_TABLE_SET)
        return increment_any(table, key, amount, out);
    esi_table_op_hash_key(&op, key, form, bytes);
    esi_table_op_enter(&op);
    esi_table_op_lock(&op, NULL);
    es_term *counter = esi_table_op_find(&op);
    const bool is_small = counter && esi_tag(counter->w) == ESI_TAG_INT && esi_fits_small(amount);
    const int64_t sum = is_small ? esi_small(counter->w) + amount : amount;
    const bool is_done = is_small && esi_fits_small(sum);
    if (is_done)
        counter->w = esi_word_of_small(sum);
    esi_table_op_unlock(&op);
    esi_table_op_leave(&op);
    if (!counter)
        return increment_new(table, key, amount, out);
    if (!is_done)
        return increment_any(table, key, amount, out);
    if (out)
        *out = sum;
    return ES_OK;
}

es_err esi_table_increment(es_table table, es_term key, int64_t amount, int64_t *out)
{
    es_bin bytes = {0};
    const enum esi_key_form form = esi_key_form(key, &bytes);
    if (form == ESI_KEY_WORD)
        return increment_as(table, key, ESI_KEY_WORD, bytes, amount, out);
    if (form == ESI_KEY_BYTES && bytes.data)
        return increment_as(table, key, ESI_KEY_BYTES, bytes, amount, out);
    return increment_any(table, key, amount, out);
}

/* Sets a field to `value`. If `number` is given, it adds that instead, and writes the sum there. */
static es_err write_field(struct esi_table_op *op, size_t index, es_term value, int64_t *number)
{
    struct esi_entry *entry = NULL;
    uint64_t *field = NULL;
    write_refuse_bag(op);
    if (op->search.has_failed)
        return ES_ENOMEM;
    esi_table_op_enter(op);
    esi_table_op_lock(op, NULL);
    es_err error = field_find(op, index, &entry, &field);
    if (error == ES_OK && number)
        error = counter_add((es_term){*field}, *number, number);
    if (error == ES_OK)
        error = field_set(op, entry, field, number ? es_lend(*number) : value);
    esi_table_op_unlock(op);
    esi_table_op_leave(op);
    if (error == ES_EINVAL)
        return es_fail(error, "%s: the value is not a tuple with %s at index %zu; the first index is 0",
                       op->function, number ? "an integer" : "an element", index);
    return error;
}

es_err esi_table_update_field(es_table table, es_term key, size_t index, es_term value)
{
    struct esi_table_op op;
    write_begin(&op, "es_table_update_field", table, key);
    esi_table_op_measure(&op, value);
    return write_field(&op, index, value, NULL);
}

es_err esi_table_increment_field(es_table table, es_term key, size_t index, int64_t amount, int64_t *out)
{
    struct esi_table_op op;
    int64_t number = amount;
    write_begin(&op, "es_table_increment_field", table, key);
    const es_err error = write_field(&op, index, es_none(), &number);
    if (error == ES_OK && out)
        *out = number;
    return error;
}

bool esi_table_remove(struct esi_table_op *op, es_term value)
{
    esi_table_op_enter(op);
    esi_table_op_lock(op, NULL);
    const bool was_there = op->kind == ES_TABLE_SET ? set_remove(op, value) : tree_remove(op, value);
    esi_table_op_unlock(op);
    esi_table_op_require_memory(op);
    esi_table_op_leave(op);
    return was_there;
}

bool esi_table_delete(es_table table, es_term key)
{
    struct esi_table_op op;
    write_begin(&op, "es_table_delete", table, key);
    esi_table_op_require_memory(&op);
    return esi_table_remove(&op, es_none());
}
