/* traversal.c - finds the entries that match two patterns, in steps of bounded work. */
#include "table/traversal.h"

#include "proc/mailbox/block.h"

/* The work for the slots of a segment, also if they are free. */
enum { SEGMENT_WORK = 8 };

void esi_traversal_init(struct esi_traversal *t, const struct esi_table_op *op, uint64_t sequence,
                        es_term key, bool is_key_term, es_term value)
{
    /* A loop comes here for each entry, so what a step writes first is not cleared. */
    t->op = *op;
    t->sequence = sequence;
    t->to = t->kept = es_none();
    t->is_backward = t->will_write = t->removes = t->is_lookup = false;
    esi_filter_init(&t->filter, key, is_key_term, value);
    if (t->filter.has_failed)
        esi_table_no_memory(op->function);
    t->is_done = t->filter.matches_nothing;
    if (t->is_done || !t->filter.is_key_bound || op->kind == ES_TABLE_ORDERED_SET)
        return;
    if (op->kind == ES_TABLE_BAG && !t->filter.is_value_bound)
        return;
    if (es_is_none(op->search.key)) {
        esi_table_op_set_key(&t->op, key);
        esi_table_op_require_memory(&t->op);
        t->sequence = ESI_BEFORE_KEY;
        t->is_lookup = true;
    } else if (es_equal(op->search.key, key)) {
        t->is_lookup = true;
        t->is_done = op->kind == ES_TABLE_SET;
    }
}

static bool traversal_has_failed(const struct esi_traversal *t)
{
    return t->op.search.has_failed || t->filter.has_failed;
}

static bool traversal_step_is_full(const struct esi_traversal *t)
{
    return t->filter.work >= ESI_STEP_WORK || t->matches >= ESI_STEP_MATCHES;
}

/* ---- sets ---- */

static void set_note_match(struct esi_traversal *t, struct esi_hash_slot *slot)
{
    t->slot = slot;
    t->entry = esi_hash_slot_entry(slot);
    t->key = esi_hash_slot_key(slot);
    t->value = *esi_hash_slot_value(slot);
}

static bool set_lookup_match(struct esi_traversal *t)
{
    struct esi_hash_slot *slot = esi_hash_find(&t->op.shard->contents.set, &t->op.search);
    if (!slot)
        return false;
    set_note_match(t, slot);
    return esi_filter_accepts(&t->filter, t->key, t->value);
}

static struct esi_shard *set_shard(const struct esi_traversal *t)
{
    return &t->op.table->shards[t->op.search.hash >> (64 - ESI_SHARD_BITS)];
}

/* Returns whether the step may go on at the position. A reader that has no match yet moves to the next shard with
 * entries. */
static bool set_follow_position(struct esi_traversal *t)
{
    struct esi_table_op *op = &t->op;
    if (set_shard(t) == op->shard)
        return true;
    if (t->is_done || t->removes || t->matches > 0)
        return false;
    do {
        esi_shard_read_unlock(op->scheduler);
        op->shard++;
        esi_table_op_read_lock(op, t->will_write);
    } while (op->shard->contents.size == 0 && op->shard < &op->table->shards[ESI_SHARDS - 1]);
    op->search.hash = (uint64_t)(op->shard - op->table->shards) << (64 - ESI_SHARD_BITS);
    return true;
}

static bool set_next_match(struct esi_traversal *t)
{
    struct esi_search *search = &t->op.search;
    do {
        const struct esi_hash *set = &t->op.shard->contents.set;
        struct esi_hash_slot *slot = esi_hash_next(set, search, &t->filter);
        if (slot) {
            const uint64_t hash = esi_hash_of(search, slot->word);
            esi_assert(hash >= search->hash);
            /* The next step finds this match again, and needs no key for that if it is the first of its hash. */
            const bool is_over = t->matches > 0 && traversal_step_is_full(t);
            set_note_match(t, slot);
            if (!is_over)
                search->key = t->key;
            else if (hash != search->hash)
                search->key = es_none();
            search->hash = hash;
            return !is_over;
        }
        search->key = es_none();
        search->hash = esi_hash_segment_end(set, search->hash);
        t->filter.work += set->directory ? SEGMENT_WORK : 0;
        t->is_done = search->hash == 0;
    } while (!traversal_step_is_full(t) && set_follow_position(t));
    return false;
}

/* ---- ordered sets and bags ---- */

static void tree_note_match(struct esi_traversal *t, struct esi_entry *entry)
{
    t->entry = entry;
    t->key = entry->key;
    t->value = entry->value;
}

static bool bag_lookup_match(struct esi_traversal *t)
{
    esi_assert(t->op.kind == ES_TABLE_BAG);
    struct esi_entry *entry = esi_tree_find(&t->op.shard->contents.tree, &t->op.search, t->filter.value);
    if (!entry || esi_tree_sequence(entry) <= t->sequence)
        return false;
    tree_note_match(t, entry);
    return true;
}

/* As esi_filter_compare_front(), in the direction of the traversal. */
static int tree_compare_front(struct esi_traversal *t, const struct esi_entry *entry)
{
    if (!t->filter.has_front)
        return 0;
    const int order = esi_filter_compare_front(&t->filter, entry->key, t->op.kind == ES_TABLE_BAG);
    const int sign = (order > 0) - (order < 0);
    return t->is_backward ? -sign : sign;
}

/* Returns the first entry that is after the position, and not before the front. */
static struct esi_entry *tree_resume(struct esi_traversal *t)
{
    const struct esi_tree *tree = &t->op.shard->contents.tree;
    if (!es_is_none(t->op.search.key)) {
        struct esi_entry *entry = esi_tree_seek(tree, &t->op.search, t->sequence, !t->is_backward);
        if (!entry || tree_compare_front(t, entry) >= 0)
            return entry;
    }
    return esi_tree_seek_front(tree, &t->filter, !t->is_backward);
}

static void tree_set_position_before(struct esi_traversal *t, const struct esi_entry *entry)
{
    t->op.search.key = entry->key;
    t->sequence = t->is_backward ? ESI_AFTER_KEY : esi_tree_sequence(entry) - 1;
}

static bool tree_next_match(struct esi_traversal *t)
{
    while (t->next) {
        struct esi_entry *entry = t->next;
        if (!es_is_none(t->to) && esi_search_compare(&t->op.search, entry->key, t->to, false) >= 0)
            break;
        if (traversal_step_is_full(t)) {
            tree_set_position_before(t, entry);
            return false;
        }
        t->next = esi_tree_next(entry, !t->is_backward);
        if (esi_filter_accepts(&t->filter, entry->key, entry->value)) {
            tree_note_match(t, entry);
            return true;
        }
        if (tree_compare_front(t, entry) > 0)
            break;
    }
    t->is_done = true;
    return false;
}

/* ---- steps ---- */

void esi_traversal_lock(struct esi_traversal *t)
{
    esi_assert(!t->is_backward || t->op.kind == ES_TABLE_ORDERED_SET);
    t->filter.work = 0;
    t->matches = 0;
    if (t->op.kind == ES_TABLE_SET)
        t->op.shard = set_shard(t);
    esi_table_op_enter(&t->op);
    if (t->removes)
        esi_table_op_lock(&t->op, NULL);
    else
        esi_table_op_read_lock(&t->op, t->will_write);
    if (t->op.kind != ES_TABLE_SET && !t->is_lookup && !t->is_done)
        t->next = tree_resume(t);
}

bool esi_traversal_next(struct esi_traversal *t)
{
    const bool is_set = t->op.kind == ES_TABLE_SET;
    bool is_found;
    if (t->is_done)
        return false;
    if (t->is_lookup) {
        is_found = is_set ? set_lookup_match(t) : bag_lookup_match(t);
        t->is_done = true;
    } else {
        is_found = is_set ? set_next_match(t) : tree_next_match(t);
    }
    if (!is_found || traversal_has_failed(t))
        return false;
    t->matches++;
    if (t->entry)
        t->filter.work += (size_t)t->entry->block_bytes / ESI_WORK_BYTES;
    return true;
}

void esi_traversal_remove(struct esi_traversal *t)
{
    struct esi_shard_contents *contents = &t->op.shard->contents;
    esi_assert(t->removes);
    if (t->op.kind == ES_TABLE_SET) {
        esi_hash_remove(&contents->set, &t->op.search, t->slot, &contents->bytes);
        t->op.search.key = es_none(); /* it is freed, and the hash is enough */
    } else {
        esi_tree_remove(&contents->tree, t->entry);
    }
    esi_shard_drop_entry(contents, t->entry);
}

/* Replaces `*term` by a copy, and returns its block. NULL: it needs none, or there is no memory. */
static struct esi_message *traversal_copy(struct esi_traversal *t, es_term *term)
{
    struct esi_message *copy;
    if (es_is_none(*term) || esi_term_is_word(*term) || traversal_has_failed(t))
        return NULL;
    if (esi_message_copy_here(*term, &copy) != ES_OK) {
        t->op.search.has_failed = true;
        return NULL;
    }
    *term = copy->term;
    return copy;
}

bool esi_traversal_unlock(struct esi_traversal *t, es_term *result)
{
    struct esi_table_op *op = &t->op;
    struct esi_message *position = t->is_done ? NULL : traversal_copy(t, &op->search.key);
    struct esi_message *copy = result ? traversal_copy(t, result) : NULL;
    if (t->removes)
        esi_table_op_unlock(op);
    else
        esi_shard_read_unlock(op->scheduler);
    if (position)
        esi_memory_hang(op->self, position);
    if (copy)
        esi_memory_hang(op->self, copy);
    if (traversal_has_failed(t))
        esi_table_no_memory(op->function);
    if (position || copy)
        esi_keep_finish(op->self, position ? position->term : copy->term);
    const es_term former = esi_traversal_stop(t);
    t->kept = position ? position->term : es_none();
    esi_table_op_leave(op);
    es_drop(former);
    return !t->is_done;
}

es_term esi_traversal_stop(struct esi_traversal *t)
{
    t->op.self->budget -= t->filter.work < ESI_BUDGET ? (int)t->filter.work : ESI_BUDGET;
    return t->kept;
}
