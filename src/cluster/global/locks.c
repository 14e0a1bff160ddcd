/* locks.c - the locks of the cluster that are set at this node. */
#include "cluster/global/locks.h"

#include <engset/link.h>
#include <engset/match.h>
#include <engset/memory.h>
#include "base/assert.h"
#include "base/list.h"

struct holder {
    struct esi_map_node monitor_node;
    struct holder *next; /* of the same lock */
    struct lock *lock;
    es_pid pid;
    es_ref monitor;
};

struct lock {
    struct esi_term_entry resource;
    es_term requester;
    struct holder *holders;
};
_Static_assert(offsetof(struct lock, resource) == 0, "an entry is cast to its lock");

static struct lock *lock_of(const struct esi_locks *locks, es_term resource)
{
    return (struct lock *)(void *)esi_term_map_find(&locks->by_resource, resource);
}

bool esi_locks_admit(const struct esi_locks *locks, es_term id)
{
    es_term resource, requester;
    if (!es_match(id, ES_TUPLE(&resource, &requester)))
        return false;
    const struct lock *lock = lock_of(locks, resource);
    esi_assert(!lock || lock->holders);
    return !lock || es_equal(lock->requester, requester);
}

static struct holder **holder_slot(struct lock *lock, es_pid pid)
{
    struct holder **at = &lock->holders;
    while (*at && !es_pid_equal((*at)->pid, pid))
        at = &(*at)->next;
    return at;
}

bool esi_locks_set(struct esi_locks *locks, es_term id, es_pid pid)
{
    if (!esi_locks_admit(locks, id))
        return false;
    struct lock *lock = lock_of(locks, es_tuple_get(id, 0));
    if (!lock) {
        lock = es_alloc(sizeof *lock);
        lock->requester = es_keep(es_tuple_get(id, 1));
        esi_term_map_add(&locks->by_resource, &lock->resource, es_keep(es_tuple_get(id, 0)));
    }
    if (*holder_slot(lock, pid))
        return true;
    struct holder *holder = es_alloc(sizeof *holder);
    *holder = (struct holder){.next = lock->holders, .lock = lock, .pid = pid, .monitor = es_monitor(pid)};
    lock->holders = holder;
    esi_map_insert(&locks->by_monitor, &holder->monitor_node,
                   (struct esi_key){holder->monitor.id, holder->monitor.pid});
    return true;
}

bool esi_locks_has(const struct esi_locks *locks, es_term resource, es_pid pid)
{
    struct lock *lock = lock_of(locks, resource);
    return lock && *holder_slot(lock, pid);
}

bool esi_locks_is_set(const struct esi_locks *locks, es_term id)
{
    return es_tuple_size(id) == 2 && lock_of(locks, es_tuple_get(id, 0)) && esi_locks_admit(locks, id);
}

static void holder_remove(struct esi_locks *locks, struct holder **at)
{
    struct holder *holder = *at;
    struct lock *lock = holder->lock;
    *at = holder->next;
    es_demonitor(holder->monitor, ES_DEMONITOR_FLUSH);
    esi_map_remove(&locks->by_monitor, &holder->monitor_node);
    es_free(holder);
    if (lock->holders)
        return;
    esi_term_map_remove(&locks->by_resource, &lock->resource);
    es_drop(lock->resource.key);
    es_drop(lock->requester);
    es_free(lock);
}

void esi_locks_release(struct esi_locks *locks, es_term id, es_pid pid)
{
    if (!esi_locks_admit(locks, id))
        return;
    struct lock *lock = lock_of(locks, es_tuple_get(id, 0));
    struct holder **at = lock ? holder_slot(lock, pid) : NULL;
    if (at && *at)
        holder_remove(locks, at);
}

void esi_locks_down(struct esi_locks *locks, es_ref monitor)
{
    struct esi_map_node *node = esi_map_find(&locks->by_monitor, (struct esi_key){monitor.id, monitor.pid});
    if (!node)
        return;
    struct holder *holder = ESI_CONTAINER_OF(node, struct holder, monitor_node);
    struct holder **at = holder_slot(holder->lock, holder->pid);
    esi_assert(*at == holder);
    holder_remove(locks, at);
}
