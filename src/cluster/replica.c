/* replica.c - maps terms to processes, in shards with the lock of the tables (table/shard.h): a reader on a
 * scheduler writes no shared memory.
 *
 * I1  Only the owner changes a replica, with the shard's lock. So it reads without the lock.
 * I2  A replica stays in `replicas`, with its name, until no process exists. Its next owner reuses it. */
#include "cluster/replica.h"

#include <engset/memory.h>
#include <engset/process.h>
#include "base/alloc.h"
#include "base/list.h"
#include "base/map.h"
#include "proc/node/hooks.h"
#include "proc/node/outside.h"
#include "proc/process/exited.h"
#include "proc/process/memory.h"
#include "proc/process/misuse.h"
#include "proc/process/own.h"
#include "proc/schedule/enter.h"
#include "proc/schedule/schedule.h"
#include "table/shard.h"
#include "term/tag.h"
#include "term/term_map.h"

enum { SHARDS = 16, CONS_WORDS = 2, WORDS_PER_REDUCTION = 16 };

struct member {
    struct esi_map_node node;
    es_pid pid;
    size_t count;
};

struct row {
    struct esi_term_entry entry;
    struct esi_map members; /* by node, then by id; never empty */
    size_t list_words;      /* of the list of all members */
};

struct shard {
    struct esi_shard lock; /* guards the rest; its own contents are not used */
    struct esi_map rows;
    bool is_open;
};

struct esi_replica {
    struct shard shards[SHARDS];
    struct esi_replica *next;
    es_term name;
    void *memory; /* of esi_alloc(), which does not align the shards */
};

static _Atomic(struct esi_replica *) replicas;

static struct esi_replica *replica_find(es_term name)
{
    /* acquire: pairs with the release in replica_new(). */
    struct esi_replica *replica = atomic_load_explicit(&replicas, memory_order_acquire);
    while (replica && replica->name.w != name.w)
        replica = replica->next;
    return replica;
}

/* ---- rows ---- */

static struct member *member_of(struct esi_map_node *node)
{
    return node ? ESI_CONTAINER_OF(node, struct member, node) : NULL;
}

static struct esi_key member_key(es_pid pid)
{
    return (struct esi_key){(uint64_t)pid.node << 32 | pid.creation, pid.id};
}

static size_t member_words(es_pid pid)
{
    return pid.node ? CONS_WORDS + ESI_PID_WORDS : CONS_WORDS;
}

/* Writes NULL if there is no such row. ES_ENOMEM: a deep key could not be compared. */
static es_err row_find(const struct shard *shard, es_term key, uint64_t digest, struct row **out)
{
    struct esi_term_entry *entry;
    const es_err error = esi_term_map_search(&shard->rows, key, digest, &entry);
    *out = entry ? ESI_CONTAINER_OF(entry, struct row, entry) : NULL;
    return error;
}

static struct row *row_new(es_term key)
{
    struct row *row = esi_alloc_zeroed(1, sizeof *row);
    if (row && esi_keep_outside(key, &row->entry.key) != ES_OK) {
        esi_free(row);
        return NULL;
    }
    return row;
}

static void row_free(struct row *row)
{
    for (struct esi_map_node *node; (node = esi_map_first(&row->members));) {
        esi_map_remove(&row->members, node);
        esi_free(member_of(node));
    }
    esi_drop_outside(row->entry.key);
    esi_free(row);
}

/* ---- the owner ---- */

static struct esi_replica *replica_new(es_term name)
{
    const size_t alignment = _Alignof(struct esi_replica);
    char *memory = esi_alloc_zeroed(1, sizeof(struct esi_replica) + alignment);
    if (!memory)
        return NULL;
    struct esi_replica *replica = (void *)(memory + alignment - (uintptr_t)memory % alignment);
    replica->memory = memory;
    replica->name = name;
    for (int i = 0; i < SHARDS; i++)
        esi_spin_init(&replica->shards[i].lock.lock);
    /* relaxed: `next` is not read through here. release: pairs with the acquire in replica_find(). */
    replica->next = atomic_load_explicit(&replicas, memory_order_relaxed);
    while (!atomic_compare_exchange_weak_explicit(&replicas, &replica->next, replica, memory_order_release,
                                                  memory_order_relaxed)) {
    }
    return replica;
}

static void replica_clear(struct esi_replica *replica)
{
    for (struct shard *shard = replica->shards; shard < replica->shards + SHARDS; shard++) {
        esi_shard_lock(&shard->lock, 0);
        struct esi_map rows = shard->rows;
        esi_map_init(&shard->rows);
        shard->is_open = false;
        esi_shard_unlock(&shard->lock);
        for (struct esi_map_node *node; (node = esi_map_first(&rows));) {
            esi_map_remove(&rows, node);
            row_free(ESI_CONTAINER_OF(node, struct row, entry.node));
        }
    }
}

static void replica_release(void *replica)
{
    esi_enter();
    replica_clear(replica);
    esi_leave();
}

struct esi_replica *esi_replica_claim(es_term name)
{
    esi_enter();
    struct esi_replica *replica = replica_find(name);
    if (!replica)
        replica = replica_new(name);
    esi_leave();
    if (!replica || esi_own_private(replica, replica_release) != ES_OK)
        es_exit(es_am_system_limit);
    return replica;
}

void esi_replica_open(struct esi_replica *replica)
{
    esi_enter();
    for (struct shard *shard = replica->shards; shard < replica->shards + SHARDS; shard++) {
        esi_shard_lock(&shard->lock, 0);
        shard->is_open = true;
        esi_shard_unlock(&shard->lock);
    }
    esi_leave();
}

/* `row` is that of `key`, or NULL. */
static es_err shard_add(struct shard *shard, struct row *row, es_term key, uint64_t digest, es_pid pid)
{
    const bool is_new_row = !row;
    if (is_new_row)
        row = row_new(key);
    if (!row)
        return ES_ENOMEM;
    struct member *member = member_of(esi_map_find(&row->members, member_key(pid)));
    if (!member)
        member = esi_alloc_zeroed(1, sizeof *member);
    if (!member) {
        if (is_new_row)
            row_free(row);
        return ES_ENOMEM;
    }
    esi_shard_lock(&shard->lock, 0);
    if (is_new_row)
        esi_term_map_insert(&shard->rows, &row->entry, row->entry.key, digest,
                            esi_term_map_front_rank(&shard->rows, digest));
    if (member->count == 0) {
        member->pid = pid;
        esi_map_insert(&row->members, &member->node, member_key(pid));
    }
    member->count++;
    row->list_words += member_words(pid);
    esi_shard_unlock(&shard->lock);
    return ES_OK;
}

static void shard_remove(struct shard *shard, struct row *row, es_pid pid)
{
    esi_assert(row);
    struct member *member = member_of(esi_map_find(&row->members, member_key(pid)));
    esi_assert(member);
    esi_shard_lock(&shard->lock, 0);
    member->count--;
    row->list_words -= member_words(pid);
    if (member->count == 0)
        esi_map_remove(&row->members, &member->node);
    if (row->list_words == 0)
        esi_term_map_remove(&shard->rows, &row->entry);
    esi_shard_unlock(&shard->lock);
    if (member->count == 0)
        esi_free(member);
    if (row->list_words == 0)
        row_free(row);
}

static void replica_change(struct esi_replica *replica, es_term key, es_pid pid, bool is_addition)
{
    uint64_t digest = 0;
    struct row *row = NULL;
    es_err error = esi_term_map_digest(key, &digest);
    struct shard *shard = &replica->shards[digest % SHARDS];
    esi_enter();
    if (error == ES_OK)
        error = row_find(shard, key, digest, &row);
    if (error == ES_OK && is_addition)
        error = shard_add(shard, row, key, digest, pid);
    else if (error == ES_OK)
        shard_remove(shard, row, pid);
    esi_leave();
    if (error != ES_OK)
        es_exit(es_am_system_limit);
}

void esi_replica_add(struct esi_replica *replica, es_term key, es_pid pid)
{
    replica_change(replica, key, pid, true);
}

void esi_replica_remove(struct esi_replica *replica, es_term key, es_pid pid)
{
    replica_change(replica, key, pid, false);
}

/* ---- readers ---- */

struct reader {
    bool is_local, wants_list;
    es_pid first;
    es_term list;
    struct esi_message *block; /* the memory of `list`, or NULL */
    uint64_t *free, *end;      /* its unused words */
    uint64_t *tail;            /* the [] at the end of `list` */
};

static inline void reader_append(struct reader *r, es_pid pid)
{
    uint64_t *cell = r->free;
    r->free = cell + CONS_WORDS;
    *r->tail = esi_word_of_cons(cell);
    r->tail = &cell[1];
    cell[0] = pid.node ? esi_put_pid(&r->free, pid).w : esi_from_local_pid(pid.id).w;
    cell[1] = ESI_NIL_WORD;
}

/* Visits the members in their order. The depth is logarithmic. */
static void reader_visit(struct reader *r, struct esi_map_node *node)
{
    for (; node; node = node->right) {
        const struct member *member = member_of(node);
        if (node->left)
            reader_visit(r, node->left);
        const es_pid pid = member->pid;
        if (pid.node && r->is_local)
            return;
        if (!pid.node && esi_process_has_exited(pid.id))
            continue;
        if (r->wants_list) {
            for (size_t i = member->count; i > 0; i--)
                reader_append(r, pid);
        } else if (es_pid_is_none(r->first)) {
            r->first = pid;
        }
    }
}

/* The caller has the shard's lock. */
static es_err reader_take(struct reader *r, const struct shard *shard, es_term key, uint64_t digest)
{
    struct row *row;
    if (!shard->is_open)
        return ES_ECLOSED;
    const es_err error = row_find(shard, key, digest, &row);
    if (!row)
        return error;
    if (r->wants_list) {
        r->block = esi_message_new_for_terms(row->list_words * sizeof(uint64_t));
        if (!r->block)
            return ES_ENOMEM;
        r->free = r->block->words;
        r->end = r->free + row->list_words;
        r->tail = &r->list.w;
    }
    reader_visit(r, row->members.root);
    return ES_OK;
}

/* Gives the list to the caller. A process gets the block itself, unless omitted members leave words unused. */
static es_err reader_keep(struct reader *r, struct esi_process *self)
{
    if (self && r->free == r->end) {
        r->block->term = r->list;
        r->block->tag = esi_term_tag(r->list);
        esi_memory_hang(self, r->block);
        return ES_OK;
    }
    const es_err error = esi_keep_begin(self, r->list, &r->list);
    esi_message_free(r->block);
    return error;
}

/* In the runtime, or after esi_outside_enter() with `self` NULL. */
static es_err reader_run(struct reader *r, struct esi_process *self, es_term name, es_term key,
                         uint64_t digest)
{
    struct esi_replica *replica = replica_find(name);
    if (!replica)
        return ES_ECLOSED;
    const int index = self ? esi_scheduler_index_here() : ESI_NO_SCHEDULER;
    struct shard *shard = &replica->shards[digest % SHARDS];
    esi_shard_read_lock(&shard->lock, index);
    es_err error = reader_take(r, shard, key, digest);
    esi_shard_read_unlock(index);
    const size_t words = r->block ? (size_t)(r->free - r->block->words) : 0;
    if (r->block)
        error = reader_keep(r, self);
    if (error == ES_OK)
        esi_keep_finish(self, r->list);
    if (self)
        esi_charge(self, 1 + (int)(words / WORDS_PER_REDUCTION));
    return error;
}

static es_err replica_read(struct reader *r, es_term name, es_term key, const char *function)
{
    uint64_t digest = 0;
    es_err error = esi_term_map_digest(key, &digest); /* outside the runtime: see term/scan.h */
    struct esi_process *self = esi_enter();
    if (self && error == ES_EINVAL)
        esi_badarg(self, function);
    if (!self && !esi_outside_enter())
        return ES_ECLOSED;
    if (error == ES_OK)
        error = reader_run(r, self, name, key, digest);
    if (self)
        esi_leave();
    else
        esi_outside_leave();
    return error;
}

es_err esi_replica_list(es_term name, es_term key, bool is_local, const char *function, es_term *out)
{
    struct reader r = {.is_local = is_local, .wants_list = true, .list = es_nil()};
    const es_err error = replica_read(&r, name, key, function);
    if (error == ES_OK)
        *out = r.list;
    return error;
}

es_pid esi_replica_first(es_term name, es_term key, const char *function)
{
    struct reader r = {.list = es_nil()};
    return replica_read(&r, name, key, function) == ES_OK ? r.first : ES_NO_PID;
}

/* ---- the node ---- */

static void replicas_free(void)
{
    struct esi_replica *replica = atomic_exchange(&replicas, NULL);
    while (replica) {
        struct esi_replica *next = replica->next;
        replica_clear(replica);
        esi_free(replica->memory);
        replica = next;
    }
}

static struct esi_node_hooks hooks = {.without_processes = replicas_free};

__attribute__((constructor(150))) static void replica_register(void)
{
    esi_node_hooks_add(&hooks);
}
