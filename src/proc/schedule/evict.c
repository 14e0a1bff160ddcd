/* proc/schedule/evict.c - takes residents out of the queue of a worker, and lets another one terminate them. */
#include "proc/schedule/evict.h"

#include "proc/affinity/affinity.h"
#include "proc/process/end_change.h"
#include "proc/schedule/deferred_kill.h"
#include "proc/schedule/library_wait.h"
#include "proc/schedule/schedule.h"
#include "proc/schedule/stranded.h"

#define PROCESS_OF(node) ESI_CONTAINER_OF((node), struct esi_process, in_queue)

/* Under `pinned_lock`, so that the worker sees the release before it becomes idle. */
static void resident_take(struct esi_worker *w, struct esi_process *p, struct esi_list *taken)
{
    esi_list_remove(&p->in_queue);
    atomic_fetch_sub_explicit(&w->pinned_count, 1, memory_order_relaxed);
    esi_affinity_abandon(p);
    esi_list_push_back(taken, &p->in_queue);
}

void esi_evict_finish(struct esi_process *p)
{
    esi_libc_wait_abandon(p);
    esi_process_doom(p, es_from_atom(es_am_killed));
    esi_make_runnable(p, false);
}

void esi_evict_from_stranded(struct esi_worker *w)
{
    struct esi_list taken;
    esi_list_init(&taken);
    pthread_spin_lock(&w->pinned_lock);
    esi_stranded_begin(w); /* from now on esi_worker_resume_resident() evicts such processes */
    ESI_LIST_EACH_SAFE(node, &w->pinned)
    {
        if (PROCESS_OF(node)->affinity & ESI_AFFINITY_LASTING)
            resident_take(w, PROCESS_OF(node), &taken);
    }
    pthread_spin_unlock(&w->pinned_lock);
    while (!esi_list_is_empty(&taken))
        esi_evict_finish(PROCESS_OF(esi_list_pop_front(&taken)));
}

/* ---- killed residents ---- */

enum eviction {
    EVICTION_NONE,
    EVICTION_CONTINUES, /* it is exiting already, and only its destructors would rather have that thread */
    EVICTION_TERMINATES,
};

static enum eviction eviction_of(struct esi_process *p, bool is_stuck)
{
    if (p->affinity == ESI_AFFINITY_EXITING)
        return is_stuck ? EVICTION_CONTINUES : EVICTION_NONE;
    if (p->affinity & ESI_AFFINITY_LASTING)
        return EVICTION_NONE;
    if (esi_process_is_ending(p)) /* the frames of a destructor must continue */
        return EVICTION_NONE;
    /* The sender of a kill dooms a sleeping process itself. */
    if (!esi_process_has_exit_signal(p) && !esi_process_is_doomed(p))
        return EVICTION_NONE;
    const bool should_wait =
        (p->affinity & ESI_AFFINITY_LOCK) || esi_waits_in_library(p) || esi_is_preempted_below_library(p);
    if (should_wait && !is_stuck)
        return EVICTION_NONE;
    return esi_kill_is_pending(p) ? EVICTION_TERMINATES : EVICTION_NONE;
}

void esi_evict_killed(struct esi_worker *w, bool is_stuck)
{
    struct esi_list continuing, killed;
    esi_list_init(&continuing);
    esi_list_init(&killed);
    pthread_spin_lock(&w->pinned_lock);
    ESI_LIST_EACH_SAFE(node, &w->pinned)
    {
        struct esi_process *p = PROCESS_OF(node);
        const enum eviction eviction = eviction_of(p, is_stuck);
        if (eviction == EVICTION_NONE)
            continue;
        if (p->affinity & (ESI_AFFINITY_LOCK | ESI_AFFINITY_LIBRARY)) /* retire.h */
            atomic_store_explicit(&w->is_retiring, true, memory_order_relaxed);
        resident_take(w, p, eviction == EVICTION_CONTINUES ? &continuing : &killed);
    }
    pthread_spin_unlock(&w->pinned_lock);
    while (!esi_list_is_empty(&continuing))
        esi_make_runnable(PROCESS_OF(esi_list_pop_front(&continuing)), false);
    while (!esi_list_is_empty(&killed)) {
        struct esi_process *p = PROCESS_OF(esi_list_pop_front(&killed));
        while (!esi_process_is_doomed(p) && !esi_signals_take(p, ESI_BUDGET))
            continue;
        esi_end_stop_defers(p);
        esi_evict_finish(p);
    }
}
