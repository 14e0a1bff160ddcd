/* snapshot.c - lets other threads read the node's supervisors, their children and the last restarts.
 *
 * The order of locks: cursor_lock, table_lock, the lock of a list of children. */
#include "supervise/snapshot.h"

#include <stdio.h>
#include "base/uninterrupted.h"
#include "platform/clock.h"
#include "proc/node/hooks.h"
#include "proc/process/process.h"

enum { ROOT, ADOPTED };     /* the first word of a key; the second is the pid's id */
enum { BATCH_COUNT = 128 }; /* a supervisor waits at most for the copy of so many children */

/* relaxed: see ESI_CHILD_PUBLISH(). */
#define PUBLISHED(field) __atomic_load_n(&(field), __ATOMIC_RELAXED)

/* Its holder is the one reader that uses the cursors of the lists. */
static pthread_mutex_t cursor_lock = PTHREAD_MUTEX_INITIALIZER;

/* Guards the following, and the entries. */
static pthread_mutex_t table_lock = PTHREAD_MUTEX_INITIALIZER;
static struct esi_map supervisors;
static struct esi_restart_event restarts[ESI_RESTARTS_KEPT];
static int64_t restart_count;

void esi_sup_publish(struct esi_sup_entry *entry, struct esi_child_list *children,
                     const struct esi_sup_flags *flags)
{
    const es_pid self = es_self();
    const uint32_t before = esi_uninterrupted_lock(&table_lock);
    if (!entry->children) {
        esi_map_insert(&supervisors, &entry->in_table, (struct esi_key){ROOT, self.id});
        entry->children = children;
    }
    entry->flags = *flags;
    esi_uninterrupted_unlock(&table_lock, before);
}

void esi_sup_unpublish(struct esi_sup_entry *entry)
{
    pthread_mutex_lock(&table_lock);
    if (entry->children)
        esi_map_remove(&supervisors, &entry->in_table);
    pthread_mutex_unlock(&table_lock);
}

void esi_sup_adopt(es_pid child)
{
    const struct esi_process *p = esi_process_slot(child.id);
    if (!p || !(p->flags & ESI_FLAG_DECIDES))
        return;
    const uint32_t before = esi_uninterrupted_lock(&table_lock);
    struct esi_map_node *node = esi_map_find(&supervisors, (struct esi_key){ROOT, child.id});
    if (node) {
        esi_map_remove(&supervisors, node);
        esi_map_insert(&supervisors, node, (struct esi_key){ADOPTED, child.id});
    }
    esi_uninterrupted_unlock(&table_lock, before);
}

void esi_restart_history_add(const struct esi_sup_entry *entry, const struct esi_child *child, int64_t now_ns)
{
    const es_atom id = entry->flags.strategy == ES_SIMPLE_ONE_FOR_ONE
                           ? (es_atom){0}
                           : ESI_CONTAINER_OF(child, const struct esi_named_child, child)->id;
    const uint32_t before = esi_uninterrupted_lock(&table_lock);
    restarts[restart_count++ % ESI_RESTARTS_KEPT] =
        (struct esi_restart_event){{.id = entry->in_table.key.b}, child->pid, child->number, now_ns, id};
    esi_uninterrupted_unlock(&table_lock, before);
}

size_t esi_restart_history_read(struct esi_restart_event out[ESI_RESTARTS_KEPT], int64_t *total)
{
    int64_t count = 0;
    pthread_mutex_lock(&table_lock);
    for (; count < restart_count && count < ESI_RESTARTS_KEPT; count++)
        out[count] = restarts[(restart_count - 1 - count) % ESI_RESTARTS_KEPT];
    *total = restart_count;
    pthread_mutex_unlock(&table_lock);
    return (size_t)count;
}

int64_t esi_restart_history_total(void)
{
    pthread_mutex_lock(&table_lock);
    const int64_t total = restart_count;
    pthread_mutex_unlock(&table_lock);
    return total;
}

es_pid esi_sup_next_root(es_pid after)
{
    pthread_mutex_lock(&table_lock);
    const struct esi_map_node *node = esi_map_next_after(&supervisors, (struct esi_key){ROOT, after.id});
    const es_pid next = {.id = node && node->key.a == ROOT ? node->key.b : 0};
    pthread_mutex_unlock(&table_lock);
    return next;
}

static bool entry_is_unresponsive(const struct esi_sup_entry *entry)
{
    const struct esi_process *p = esi_process_slot(entry->in_table.key.b);
    if (p->state == ES_STATE_SUSPENDED)
        return true;
    return (p->flags & ESI_FLAG_TOLD) && entry->stopping == ESI_STOPPING_NONE;
}

static bool entry_is_unlimited(const struct esi_sup_entry *entry)
{
    return entry->stopping == ESI_STOPPING_UNLIMITED;
}

static es_pid entry_find(bool (*matches)(const struct esi_sup_entry *))
{
    const uint32_t before = esi_uninterrupted_lock(&table_lock);
    struct esi_map_node *node = esi_map_first(&supervisors);
    while (node && !matches(ESI_CONTAINER_OF(node, struct esi_sup_entry, in_table)))
        node = esi_map_next_after(&supervisors, node->key);
    const es_pid pid = {.id = node ? node->key.b : 0};
    esi_uninterrupted_unlock(&table_lock, before);
    return pid;
}

es_pid esi_sup_find_unresponsive(void)
{
    return entry_find(entry_is_unresponsive);
}

es_pid esi_sup_find_unlimited(void)
{
    return entry_find(entry_is_unlimited);
}

static uint64_t entry_stop_deadline_ns(es_pid supervisor, es_pid child)
{
    uint64_t deadline_ns = ESI_NO_DEADLINE;
    const uint32_t before = esi_uninterrupted_lock(&table_lock);
    const struct esi_map_node *node = esi_map_find(&supervisors, (struct esi_key){ADOPTED, supervisor.id});
    if (!node)
        node = esi_map_find(&supervisors, (struct esi_key){ROOT, supervisor.id});
    const struct esi_sup_entry *entry = node ? ESI_CONTAINER_OF(node, struct esi_sup_entry, in_table) : NULL;
    const bool is_stopping = entry && entry->stopping != ESI_STOPPING_NONE;
    if (is_stopping && (entry->stopping_pid == child.id || entry->stopping_pid == 0))
        deadline_ns = entry->stopping_deadline_ns;
    esi_uninterrupted_unlock(&table_lock, before);
    return deadline_ns;
}

uint64_t esi_sup_stop_deadline_ns(void)
{
    uint64_t earliest_ns = ESI_NO_DEADLINE;
    es_info info;
    for (es_pid child = es_self(); es_process_info(child, &info); child = info.parent) {
        const uint64_t deadline_ns = entry_stop_deadline_ns(info.parent, child);
        if (deadline_ns < earliest_ns)
            earliest_ns = deadline_ns;
    }
    return earliest_ns;
}

static bool entry_is_innermost_stopping(const struct esi_sup_entry *entry)
{
    if (entry->stopping == ESI_STOPPING_NONE)
        return false;
    const struct esi_map_node *below =
        esi_map_find(&supervisors, (struct esi_key){ADOPTED, entry->stopping_pid});
    return !below || ESI_CONTAINER_OF(below, struct esi_sup_entry, in_table)->stopping == ESI_STOPPING_NONE;
}

/* Finds a supervisor, and locks the table and its children. NULL: there is none, and nothing is locked. */
static struct esi_sup_entry *entry_lock(es_pid pid)
{
    pthread_mutex_lock(&table_lock);
    struct esi_map_node *node = esi_map_find(&supervisors, (struct esi_key){ADOPTED, pid.id});
    if (!node)
        node = esi_map_find(&supervisors, (struct esi_key){ROOT, pid.id});
    if (!node || pid.node) {
        pthread_mutex_unlock(&table_lock);
        return NULL;
    }
    struct esi_sup_entry *entry = ESI_CONTAINER_OF(node, struct esi_sup_entry, in_table);
    esi_spin_lock(&entry->children->lock);
    return entry;
}

static void entry_unlock(struct esi_sup_entry *entry)
{
    esi_spin_unlock(&entry->children->lock);
    pthread_mutex_unlock(&table_lock);
}

bool esi_sup_describe_stop(char *text, size_t size)
{
    struct esi_sup_entry *entry = entry_lock(entry_find(entry_is_innermost_stopping));
    if (!entry)
        return false;
    const struct esi_sup_flags flags = entry->flags;
    const uint64_t child = entry->stopping_pid;
    const es_atom id = {entry->stopping_id};
    entry_unlock(entry);

    char pid[48];
    es_print(pid, sizeof pid, esi_from_local_pid(child));
    if (child)
        snprintf(text, size, "the child %.80s %s of the supervisor %s",
                 id.w ? es_atom_text(id) : flags.child_name, pid, flags.name);
    else
        snprintf(text, size, "the children of the supervisor %s", flags.name);
    return true;
}

static struct esi_child_summary summary_read(const struct esi_child_summary *summary)
{
    return (struct esi_child_summary){.code = PUBLISHED(summary->code),
                                      .restarts = PUBLISHED(summary->restarts),
                                      .restarted_ns = PUBLISHED(summary->restarted_ns),
                                      .backoff_ms = PUBLISHED(summary->backoff_ms),
                                      .is_supervisor = PUBLISHED(summary->is_supervisor),
                                      .is_isolated = PUBLISHED(summary->is_isolated),
                                      .is_permanent = PUBLISHED(summary->is_permanent)};
}

bool esi_sup_read(es_pid pid, struct esi_sup_snapshot *out)
{
    struct esi_sup_entry *entry = entry_lock(pid);
    if (!entry)
        return false;
    const struct esi_child_list *list = entry->children;
    *out = (struct esi_sup_snapshot){.flags = entry->flags,
                                     .count = list->count,
                                     .up = PUBLISHED(list->up),
                                     .restarting = PUBLISHED(list->restarting),
                                     .is_starting = PUBLISHED(list->starting) != NULL,
                                     .unnamed = summary_read(&list->unnamed)};
    entry_unlock(entry);
    return true;
}

static void child_read(const struct esi_sup_entry *entry, struct esi_child *child,
                       struct esi_child_snapshot *out)
{
    const struct esi_child_list *list = entry->children;
    out->state = (enum esi_child_state)PUBLISHED(child->state);
    out->last_pid = (es_pid){.id = PUBLISHED(child->pid.id)};
    out->pid = out->state == ESI_CHILD_UP ? out->last_pid : ES_NO_PID;
    out->is_starting = PUBLISHED(list->starting) == child;
    if (entry->flags.strategy != ES_SIMPLE_ONE_FOR_ONE) {
        const struct esi_named_child *named = ESI_CONTAINER_OF(child, struct esi_named_child, child);
        out->id = named->id;
        out->summary = summary_read(&named->summary);
        return;
    }
    out->id = (es_atom){0};
    out->summary = summary_read(&list->unnamed);
    out->summary.restarts = PUBLISHED(child->restarts);
    if (PUBLISHED(list->last_restarted) != child->number)
        out->summary.restarted_ns = 0;
}

static bool entry_has_permanent_child(const struct esi_sup_entry *entry, es_pid pid)
{
    if (entry->flags.strategy == ES_SIMPLE_ONE_FOR_ONE)
        return PUBLISHED(entry->children->unnamed.is_permanent);
    ESI_LIST_EACH(it, &entry->children->order)
    {
        struct esi_child_snapshot child;
        child_read(entry, ESI_CHILD_OF(it), &child);
        if (child.last_pid.id == pid.id)
            return child.summary.is_permanent;
    }
    return false;
}

bool esi_sup_has_permanent_child(es_pid pid, es_pid child)
{
    struct esi_sup_entry *entry = entry_lock(pid);
    if (!entry)
        return false;
    const bool is_permanent = entry_has_permanent_child(entry, child);
    entry_unlock(entry);
    return is_permanent;
}

/* Copies the next children whose numbers are below `*end`. `*end` -1: begins with the first one. */
static int batch_read(es_pid pid, int64_t *end, struct esi_child_snapshot out[BATCH_COUNT])
{
    int count = 0;
    struct esi_sup_entry *entry = entry_lock(pid);
    if (!entry)
        return 0;
    struct esi_child_list *list = entry->children;
    if (*end < 0) {
        *end = list->next_number;
        list->cursor = list->order.next;
    }
    while (count < BATCH_COUNT && list->cursor != &list->order && ESI_CHILD_OF(list->cursor)->number < *end) {
        child_read(entry, ESI_CHILD_OF(list->cursor), &out[count++]);
        list->cursor = list->cursor->next;
    }
    entry_unlock(entry);
    return count;
}

void esi_sup_read_children(es_pid pid, bool (*visit)(const struct esi_child_snapshot *child, void *context),
                           void *context)
{
    struct esi_child_snapshot batch[BATCH_COUNT];
    int64_t end = -1;
    pthread_mutex_lock(&cursor_lock);
    for (int visited = BATCH_COUNT; visited == BATCH_COUNT;) {
        const int count = batch_read(pid, &end, batch);
        for (visited = 0; visited < count && visit(&batch[visited], context);)
            visited++;
    }
    pthread_mutex_unlock(&cursor_lock);
}

/* A stranded supervisor has not removed its entry. */
static void snapshot_clear(void)
{
    pthread_mutex_lock(&table_lock);
    esi_map_init(&supervisors);
    restart_count = 0;
    pthread_mutex_unlock(&table_lock);
}

__attribute__((constructor(150))) static void snapshot_register(void)
{
    static struct esi_node_hooks hooks = {.without_processes = snapshot_clear};
    esi_node_hooks_add(&hooks);
}
