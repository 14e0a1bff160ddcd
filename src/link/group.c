/* group.c - local process groups: memberships in two partitioned maps, by group and by process.
 *
 * I1  A membership enters and leaves both maps with both locks held. That of the group is taken first, and
 *     guards `times`. No other lock of link/ is taken under them.
 * I2  The lock of the process is the one that link/known.h speaks of.
 *
 * Source: OTP pg, the half that knows this node only. */

#include <engset/link.h>
#include <pthread.h>
#include "base/alloc.h"
#include "base/list.h"
#include "link/group.h"
#include "link/known.h"
#include "link/partition.h"
#include "link/step.h"
#include "proc/node/outside.h"
#include "proc/process/charge.h"
#include "proc/schedule/schedule.h"

/* One process in one group. */
struct membership {
    struct esi_map_node in_groups;    /* under {group, process} */
    struct esi_map_node in_processes; /* under {process, group} */
    int64_t times;                    /* how often it joined, at least 1 */
};

struct partition {
    _Alignas(64) pthread_mutex_t lock;
    struct esi_map memberships;
};
static struct partition by_group[ESI_PARTITIONS], by_process[ESI_PARTITIONS];

/* False: no process has ever joined. seq_cst: as KNOWN in link/known.h. */
static _Atomic(bool) is_used;

static struct partition *partition_lock(struct partition *table, uint64_t number)
{
    struct partition *partition = &table[esi_partition_of(number)];
    pthread_mutex_lock(&partition->lock);
    return partition;
}

static void partition_unlock(struct partition *partition)
{
    pthread_mutex_unlock(&partition->lock);
}

/* ---- with the lock of `groups` ---- */

static struct membership *membership_find(const struct partition *groups, es_atom group, uint64_t id)
{
    struct esi_map_node *node = esi_map_find(&groups->memberships, (struct esi_key){group.w, id});
    return node ? ESI_CONTAINER_OF(node, struct membership, in_groups) : NULL;
}

static void membership_remove(struct partition *groups, struct membership *m)
{
    const uint64_t id = m->in_processes.key.a;
    esi_memory_credit(id, ESI_CHARGE_GROUPS, sizeof *m);
    esi_map_remove(&groups->memberships, &m->in_groups);
    struct partition *processes = partition_lock(by_process, id);
    esi_map_remove(&processes->memberships, &m->in_processes);
    partition_unlock(processes);
    esi_free(m);
}

/* With the lock of `processes` too. */
static es_err membership_add(struct partition *groups, struct partition *processes, es_atom group,
                             uint64_t id)
{
    if (!is_used)
        is_used = true;
    if (!esi_known_alive(id))
        return ES_ENOPROC;
    struct membership *m = membership_find(groups, group, id);
    if (m) {
        m->times++;
        return ES_OK;
    }
    m = esi_alloc(sizeof *m);
    if (!m)
        return ES_ENOMEM;
    m->times = 1;
    esi_memory_charge(id, ESI_CHARGE_GROUPS, sizeof *m);
    esi_map_insert(&groups->memberships, &m->in_groups, (struct esi_key){group.w, id});
    esi_map_insert(&processes->memberships, &m->in_processes, (struct esi_key){id, group.w});
    return ES_OK;
}

/* ---- without a lock ---- */

es_err es_join(es_atom group, es_pid pid)
{
    struct esi_process *self = esi_enter();
    es_err error = ES_EINVAL;
    if (!self && !esi_outside_enter())
        return ES_ECLOSED;
    if (esi_tag(group.w) == ESI_TAG_ATOM && !pid.node) {
        struct partition *groups = partition_lock(by_group, group.w);
        struct partition *processes = partition_lock(by_process, pid.id);
        error = membership_add(groups, processes, group, pid.id);
        partition_unlock(processes);
        partition_unlock(groups);
    }
    if (self) {
        esi_memory_enforce(self);
        esi_leave();
    } else {
        esi_outside_leave();
    }
    return error;
}

es_err es_leave(es_atom group, es_pid pid)
{
    struct esi_process *self = esi_enter();
    es_err error = ES_ENOTFOUND;
    struct partition *groups = partition_lock(by_group, group.w);
    struct membership *m = pid.node ? NULL : membership_find(groups, group, pid.id);
    if (m) {
        error = ES_OK;
        if (--m->times == 0)
            membership_remove(groups, m);
    }
    partition_unlock(groups);
    if (self)
        esi_leave();
    return error;
}

int64_t es_members(es_atom group, es_pid *pids, int64_t max)
{
    struct esi_process *self = esi_enter();
    int64_t count = 0, visited = 0;
    struct partition *groups = partition_lock(by_group, group.w);
    struct esi_key key = {group.w, 0};
    for (struct esi_map_node *node;
         (node = esi_map_next_after(&groups->memberships, key)) && node->key.a == group.w;) {
        const struct membership *m = ESI_CONTAINER_OF(node, struct membership, in_groups);
        esi_assert(m->times > 0);
        key = node->key;
        /* A process that ends leaves its groups in steps. */
        const int64_t times = esi_known_is_alive(key.b) ? m->times : 0;
        for (int64_t i = count; i < count + times && i < max; i++)
            pids[i] = (es_pid){.id = key.b};
        count += times;
        if (++visited % ESI_STEP_ENTRIES == 0) {
            partition_unlock(groups);
            esi_step_done(self);
            partition_lock(by_group, group.w);
        }
    }
    partition_unlock(groups);
    if (self)
        esi_leave();
    return count;
}

/* Removes the process `id` from one of its groups. False: it is in none. */
static bool group_forget_one(uint64_t id)
{
    struct partition *processes = partition_lock(by_process, id);
    const struct esi_map_node *node = esi_map_next_after(&processes->memberships, (struct esi_key){id, 0});
    const struct esi_key key = node ? node->key : (struct esi_key){0, 0};
    partition_unlock(processes);
    if (key.a != id)
        return false;
    const es_atom group = {key.b};
    struct partition *groups = partition_lock(by_group, group.w);
    struct membership *m =
        membership_find(groups, group, id); /* NULL: an es_leave() came between the locks */
    if (m)
        membership_remove(groups, m);
    partition_unlock(groups);
    return true;
}

void esi_groups_forget(struct esi_process *self)
{
    if (!is_used)
        return;
    for (int64_t count = 1; group_forget_one(self->id); count++)
        if (count % ESI_STEP_ENTRIES == 0)
            esi_step_done(self);
}
