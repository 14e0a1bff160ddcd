/* owner.c - what concerns a whole table: its creation, its change of owner, and its end. */
#include "table/owner.h"

#include <sched.h>
#include "link/known.h"
#include "proc/mailbox/send.h"
#include "proc/node/hooks.h"
#include "table/operation.h"
#include "term/tag.h"

ES_ATOMS(table_transfer);

enum { DRAIN_REDUCTIONS = 128 };

static void shards_lock(struct esi_term_table *table)
{
    for (int i = 0; i < ESI_SHARDS; i++)
        esi_shard_lock(&table->shards[i], 0);
}

static void shards_unlock(struct esi_term_table *table)
{
    for (int i = 0; i < ESI_SHARDS; i++)
        esi_shard_unlock(&table->shards[i]);
}

/* ---- garbage: entries that no table has any more. It is an attachment of the process that frees it, so that the
 * work goes on in turns when that process ends, after its links and monitors were told ---- */

static void garbage_ended(struct esi_process *self, struct esi_attachment *attachment, es_term reason);

static void garbage_attach(struct esi_process *self, struct esi_term_table *table)
{
    static const struct esi_attachment_kind kind = {"table_garbage", ESI_ATTACHMENT_TABLE_GARBAGE,
                                                    garbage_ended};
    esi_attachment_insert(self, &table->garbage, &kind, table->last_id);
}

/* Frees a part, and attaches the rest again. False: nothing was left. */
static bool garbage_step(struct esi_process *self, struct esi_term_table *table)
{
    esi_assert(!table->id);
    for (int i = 0; i < ESI_SHARDS; i++) {
        struct esi_shard_contents *contents = &table->shards[i].contents;
        if (table->kind == ES_TABLE_SET ? esi_hash_drain(&contents->set) : esi_tree_drain(&contents->tree)) {
            self->budget -= DRAIN_REDUCTIONS;
            garbage_attach(self, table);
            return true;
        }
        memset(contents, 0, sizeof *contents);
        table->shards[i].counted_bytes = 0;
    }
    pthread_mutex_lock(&esi_catalog_lock);
    esi_catalog_give(table);
    pthread_mutex_unlock(&esi_catalog_lock);
    return false;
}

static void garbage_ended(struct esi_process *self, struct esi_attachment *attachment, es_term reason)
{
    (void)reason;
    garbage_step(self, ESI_CONTAINER_OF(attachment, struct esi_term_table, garbage));
}

static void garbage_free(struct esi_process *self, struct esi_term_table *table)
{
    while (garbage_step(self, table)) {
        esi_charge(self, 1);
        esi_attachment_remove(self, &table->garbage);
    }
}

/* ---- with esi_catalog_lock held ---- */

/* The process that gets a table now, or got the last one. It spares the lock to the many processes that
 * end without one. As in link/known.h, either the process sees this or its bytes, or the holder sees it closed. */
static _Atomic(uint64_t) next_owner;

/* Is the process alive? Then it finds at its end the table that it gets before the next call. */
static bool owner_admit(uint64_t id)
{
    atomic_store(&next_owner, id);
    return esi_known_alive(id);
}

/* If the owner of `table` has exited, lets it take the lock, and returns true: the caller looks again. The
 * owner is running on another thread, and owner_ends() is its next step. `table` may be NULL. */
static bool table_yield_to_exited_owner(const struct esi_term_table *table)
{
    if (!table || !table->owner || !esi_process_has_exited(table->owner))
        return false;
    pthread_mutex_unlock(&esi_catalog_lock);
    sched_yield();
    pthread_mutex_lock(&esi_catalog_lock);
    return true;
}

/* Returns the table, whose owner has not exited, or NULL. May release the lock meanwhile. */
static struct esi_term_table *table_find(es_table handle)
{
    uint64_t id;
    struct esi_term_table *table = esi_catalog_find(handle, &id);
    while (table_yield_to_exited_owner(table))
        table = esi_catalog_find(handle, &id);
    return table;
}

/* Returns the message for the next owner, which table_move() completes; NULL: no memory. */
static struct esi_message *transfer_new(void)
{
    struct esi_message *message;
    return esi_message_copy(es_lend(ES_TUPLE(table_transfer, 0, 0)), &message) == ES_OK ? message : NULL;
}

/* `transfer` may be NULL. */
static void table_move(struct esi_term_table *table, uint64_t to, struct esi_message *transfer)
{
    const uint64_t from = table->owner;
    esi_assert(from != to);
    shards_lock(table);
    esi_catalog_set_owner(table, to);
    shards_unlock(table);
    esi_catalog_check_limit(to);
    if (!transfer)
        return;
    transfer->words[2] = table->handle;
    transfer->words[3] = esi_from_local_pid(from).w;
    transfer->tag = esi_term_tag(transfer->term);
    esi_send_uncounted(to, transfer);
}

/* False: no memory, and nothing has changed. */
static bool table_set_heir(struct esi_term_table *table, uint64_t heir, bool survives_restart)
{
    struct esi_message *transfer = NULL;
    if (heir && !esi_catalog_reserve(heir, (es_atom){0}))
        return false;
    if (heir && !survives_restart) {
        transfer = transfer_new();
        if (!transfer)
            return false;
    }
    if (table->transfer)
        esi_message_free(table->transfer);
    table->transfer = transfer;
    table->heir = heir;
    table->survives_restart = survives_restart;
    return true;
}

/* Afterwards `table` is garbage. */
static void table_end(struct esi_term_table *table)
{
    table_set_heir(table, 0, false);
    shards_lock(table);
    esi_catalog_set_owner(table, 0);
    esi_catalog_withdraw(table);
    shards_unlock(table);
}

static es_err table_create(struct esi_process *self, const es_table_options *options,
                           struct esi_term_table **out)
{
    struct esi_term_table *table;
    const es_err error = esi_catalog_take(&table);
    if (error == ES_ELIMIT)
        return esi_fail(self, error, "the node has %d tables, which is the limit", ESI_TABLES_MAX);
    if (error != ES_OK)
        return error;
    if (!table_set_heir(table, options->survives_restart ? self->parent : options->heir.id,
                        options->survives_restart)) {
        esi_catalog_give(table);
        return ES_ENOMEM;
    }
    shards_lock(table);
    table->kind = options->kind;
    table->access = options->access;
    esi_catalog_publish(table, options->name);
    esi_catalog_set_owner(table, self->id);
    shards_unlock(table);
    esi_catalog_check_limit(self->id);
    *out = table;
    return ES_OK;
}

static es_err table_take_back(struct esi_process *self, const es_table_options *options,
                              struct esi_term_table *table)
{
    const char *name = es_atom_text(options->name);
    const es_pid owner = {.id = table->owner};
    if (!options->survives_restart || !table->survives_restart || table->heir != owner.id ||
        owner.id != self->parent)
        return esi_fail(self, ES_ETAKEN, "the table %s exists; its owner is <0.%u.%llu>", name,
                        esi_pid_number(owner), (unsigned long long)esi_pid_serial(owner));
    if (table->kind != options->kind)
        return esi_fail(self, ES_EINVAL,
                        "the table %s has survived with a different .kind; choose another name", name);
    shards_lock(table);
    table->access = options->access;
    shards_unlock(table);
    table_move(table, self->id, NULL);
    return ES_OK;
}

static es_err table_give_away(struct esi_term_table *table, es_pid to)
{
    if (to.node || to.id == table->owner)
        return ES_EINVAL;
    if (!owner_admit(to.id))
        return ES_ENOPROC;
    /* If the owner has inherited the table, the heir's message is used up. */
    if (!esi_catalog_reserve(to.id, (es_atom){0}) ||
        !table_set_heir(table, table->heir, table->survives_restart))
        return ES_ENOMEM;
    struct esi_message *transfer = transfer_new();
    if (!transfer)
        return ES_ENOMEM;
    table_move(table, to.id, transfer);
    return ES_OK;
}

static es_table_info table_describe(struct esi_term_table *table)
{
    es_table_info info = {.table = {table->handle},
                          .kind = table->kind,
                          .access = table->access,
                          .owner = {.id = table->owner},
                          .heir = {.id = table->heir},
                          .memory_bytes = sizeof *table};
    for (int i = 0; i < ESI_SHARDS; i++) {
        esi_spin_lock(&table->shards[i].lock); /* readers may go on */
        info.size += table->shards[i].contents.size;
        info.memory_bytes += table->shards[i].contents.bytes;
    }
    shards_unlock(table);
    return info;
}

/* ---- the public functions ---- */

static struct esi_process *catalog_enter(const char *function)
{
    struct esi_process *self = esi_enter();
    if (!self)
        esi_needs_process(function);
    pthread_mutex_lock(&esi_catalog_lock);
    return self;
}

/* `garbage` may be NULL. */
static void catalog_leave(struct esi_process *self, struct esi_term_table *garbage)
{
    pthread_mutex_unlock(&esi_catalog_lock);
    if (garbage)
        garbage_free(self, garbage);
    esi_charge(self, ESI_SHARDS);
    esi_leave();
}

enum right { MAY_WRITE, OWNS };

/* As catalog_enter(), and returns the table. Ends a caller that lacks the right. */
static struct esi_term_table *table_enter(const char *function, es_table handle, enum right right,
                                          struct esi_process **self)
{
    *self = catalog_enter(function);
    struct esi_term_table *table = table_find(handle);
    const char *refusal = table ? esi_table_refusal(table, (*self)->id, true) : ESI_TABLE_IS_MISSING;
    if (table && right == OWNS && table->owner != (*self)->id)
        refusal = "has another owner";
    if (!refusal)
        return table;
    pthread_mutex_unlock(&esi_catalog_lock);
    esi_table_refuse(function, handle, refusal);
}

static const char *options_refusal(const es_table_options *options, bool has_out, bool has_parent)
{
    if ((unsigned)options->kind > ES_TABLE_BAG || (unsigned)options->access > ES_TABLE_PRIVATE)
        return ".kind or .access is not a valid constant";
    if (options->name.w && !es_is_atom(es_from_atom(options->name)))
        return ".name is not an atom";
    if (options->heir.node)
        return ".heir must be a process of this node";
    if (options->survives_restart && (!options->name.w || options->heir.id || !has_parent))
        return ".survives_restart needs a .name and a caller that has a parent, and excludes .heir";
    return options->name.w || has_out ? NULL : "a table without a .name needs `out`";
}

static es_err table_open(struct esi_process *self, const es_table_options *options, es_table *out)
{
    struct esi_term_table *table = options->name.w ? table_find(es_from_atom(options->name)) : NULL;
    if (!owner_admit(self->id) || !esi_catalog_reserve(self->id, options->name))
        return ES_ENOMEM;
    const es_err error = table ? table_take_back(self, options, table) : table_create(self, options, &table);
    if (table)
        out->w = table->handle;
    return error;
}

es_err es_table_new(const es_table_options *options, es_table *out)
{
    const es_table_options copy = options ? *options : (es_table_options){0};
    es_table table = es_none();
    struct esi_process *self = catalog_enter("es_table_new");
    const char *refusal = options_refusal(&copy, out, self->parent);
    const es_err error = refusal ? esi_fail(self, ES_EINVAL, "%s", refusal) : table_open(self, &copy, &table);
    if (error == ES_ENOMEM)
        esi_fail(self, error, "no memory for a table");
    catalog_leave(self, NULL);
    if (error == ES_OK && out)
        *out = table;
    return error;
}

void esi_table_free(es_table table)
{
    struct esi_process *self;
    struct esi_term_table *found = table_enter("es_table_free", table, MAY_WRITE, &self);
    table_end(found);
    catalog_leave(self, found);
}

void esi_table_clear(es_table table)
{
    struct esi_process *self;
    struct esi_term_table *found = table_enter("es_table_clear", table, MAY_WRITE, &self), *garbage;
    if (esi_catalog_take(&garbage) != ES_OK) {
        pthread_mutex_unlock(&esi_catalog_lock);
        esi_table_no_memory("es_table_clear");
    }
    garbage->kind = found->kind;
    shards_lock(found);
    for (int i = 0; i < ESI_SHARDS; i++) {
        struct esi_shard *shard = &found->shards[i];
        garbage->shards[i].contents = shard->contents;
        memset(&shard->contents, 0, sizeof shard->contents);
        if (found->kind == ES_TABLE_ORDERED_SET) /* no finger stays valid: tree.h */
            shard->contents.tree.sequence = garbage->shards[i].contents.tree.sequence + 1;
        esi_catalog_count(found, shard);
    }
    shards_unlock(found);
    catalog_leave(self, garbage);
}

es_err esi_table_give_away(es_table table, es_pid to)
{
    struct esi_process *self;
    const es_err error = table_give_away(table_enter("es_table_give_away", table, OWNS, &self), to);
    catalog_leave(self, NULL);
    return error;
}

es_err esi_table_set_heir(es_table table, es_pid heir)
{
    struct esi_process *self;
    struct esi_term_table *found = table_enter("es_table_set_heir", table, OWNS, &self);
    const es_err error = heir.node ? ES_EINVAL : table_set_heir(found, heir.id, false) ? ES_OK : ES_ENOMEM;
    catalog_leave(self, NULL);
    return error;
}

bool esi_table_info_get(es_table table, es_table_info *out)
{
    struct esi_process *self = catalog_enter("es_table_info_get");
    struct esi_term_table *found = table_find(table);
    const es_table_info info = found ? table_describe(found) : (es_table_info){0};
    catalog_leave(self, NULL);
    if (found)
        *out = info;
    return found;
}

int64_t esi_table_size(es_table table)
{
    es_table_info info;
    if (!esi_table_info_get(table, &info))
        esi_table_refuse("es_table_size", table, ESI_TABLE_IS_MISSING);
    return info.size;
}

/* Returns whether the catalog reaches to `index`. `out->table` is es_none() if no table is there. */
static bool catalog_describe(uint64_t index, es_table_info *out)
{
    struct esi_process *self = esi_enter();
    pthread_mutex_lock(&esi_catalog_lock);
    struct esi_term_table *table = (void *)(uintptr_t)esi_sparse_get(esi_catalog, index);
    while (table_yield_to_exited_owner(table))
        table = (void *)(uintptr_t)esi_sparse_get(esi_catalog, index);
    const es_table_info info = table && table->id ? table_describe(table) : (es_table_info){0};
    if (self)
        catalog_leave(self, NULL);
    else
        pthread_mutex_unlock(&esi_catalog_lock);
    *out = info;
    return table;
}

int64_t es_tables(es_table_info *tables, int64_t max)
{
    int64_t count = 0;
    es_table_info info;
    for (uint64_t index = 0; index < ESI_TABLES_MAX && catalog_describe(index, &info); index++) {
        if (es_is_none(info.table))
            continue;
        if (count < max)
            tables[count] = info;
        count++;
    }
    return count;
}

size_t esi_tables_of(es_pid owner, es_table_info *out, size_t max)
{
    size_t count = 0;
    pthread_mutex_lock(&esi_catalog_lock);
    for (struct esi_term_table *table = NULL; (table = esi_catalog_next_owned(owner.id, table)); count++)
        if (count < max)
            out[count] = table_describe(table);
    pthread_mutex_unlock(&esi_catalog_lock);
    return count;
}

static void owner_ends(struct esi_process *self)
{
    if (atomic_load(&next_owner) != self->id && !esi_owned_table_bytes(self->id))
        return;
    pthread_mutex_lock(&esi_catalog_lock);
    for (struct esi_term_table *table; (table = esi_catalog_next_owned(self->id, NULL));) {
        if (owner_admit(table->heir)) {
            table_move(table, table->heir, table->transfer);
            table->transfer = NULL;
        } else {
            table_end(table);
            garbage_attach(self, table);
        }
    }
    pthread_mutex_unlock(&esi_catalog_lock);
}

__attribute__((constructor(150))) static void owner_register(void)
{
    esi_table_hooks.process_ends = owner_ends;
}
