/* inspect/running.c - walks the node's workers, under the lock that keeps their memory from being reused. */
#include "inspect/running.h"

#include "proc/fault/lock_wait.h"
#include "proc/node/outside.h"
#include "proc/schedule/blocked_calls.h"
#include "proc/schedule/scheduler.h"

int esi_running_slots(void)
{
    return esi_worker_slots();
}

int esi_running_next(int from, struct esi_running *out)
{
    int found = -1;
    if (!esi_outside_enter())
        return -1;
    pthread_rwlock_rdlock(&esi_workers_lock);
    for (int i = from; i < esi_worker_slots() && found < 0; i++) {
        const struct esi_worker *w = esi_node.workers[i];
        if (!w)
            continue;
        const struct esi_process *p = w->current;
        *out = (struct esi_running){w->tid, w->slice, p ? p->id : 0};
        found = i;
    }
    pthread_rwlock_unlock(&esi_workers_lock);
    esi_outside_leave();
    return found;
}

pid_t esi_running_thread(es_pid pid)
{
    struct esi_running running;
    for (int i = 0; (i = esi_running_next(i, &running)) >= 0; i++)
        if (running.id == pid.id)
            return running.tid;
    return 0;
}

/* NULL: the process does not run. */
static struct esi_worker *running_worker(uint64_t id)
{
    struct esi_running running;
    for (int i = 0; (i = esi_running_next(i, &running)) >= 0; i++)
        if (running.id == id)
            return esi_node.workers[i];
    return NULL;
}

bool esi_running_blocked_call(uint64_t id, struct esi_blocked_call *out)
{
    struct esi_worker *w = running_worker(id);
    return w && esi_blocked_call_read(w, out) && out->id == id;
}

int esi_running_count_sharers(uint64_t id, uint64_t *out_first)
{
    struct esi_worker *w = running_worker(id);
    if (!w)
        return 0;
    pthread_spin_lock(&w->pinned_lock);
    const int count = esi_list_is_empty(&w->pinned) ? 0 : w->pinned_count;
    if (count)
        *out_first = ESI_CONTAINER_OF(esi_list_first(&w->pinned), struct esi_process, in_queue)->id;
    pthread_spin_unlock(&w->pinned_lock);
    return count;
}

struct esi_lock_wait *esi_running_lock_waits(size_t *out_count)
{
    *out_count = 0;
    if (!esi_outside_enter())
        return NULL;
    pthread_rwlock_rdlock(&esi_workers_lock);
    struct esi_lock_wait *waits = esi_lock_waits_read(false, out_count);
    pthread_rwlock_unlock(&esi_workers_lock);
    esi_outside_leave();
    return waits;
}

/* relaxed: the fields are hints. */
void esi_dedicated_threads_visit(void (*visit)(const struct esi_dedication *, void *), void *context)
{
    if (!esi_outside_enter())
        return;
    pthread_rwlock_rdlock(&esi_workers_lock);
    for (int i = 0; i < esi_worker_slots(); i++) {
        const struct esi_worker *w = esi_node.workers[i];
        if (!w || !esi_worker_is_dedicated(w))
            continue;
        const struct esi_dedication thread = {
            .id = atomic_load_explicit(&w->resident.id, memory_order_relaxed),
            .function = atomic_load_explicit(&w->resident.function, memory_order_relaxed),
            .reasons = atomic_load_explicit(&w->resident.reasons, memory_order_relaxed),
        };
        visit(&thread, context);
    }
    pthread_rwlock_unlock(&esi_workers_lock);
    esi_outside_leave();
}
