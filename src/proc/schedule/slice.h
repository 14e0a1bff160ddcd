/* proc/schedule/slice.h - what a worker records when a process begins and ends its turn. Inline, because it
 * runs for each message. */
#ifndef PROC_SCHEDULE_SLICE_H
#define PROC_SCHEDULE_SLICE_H

#include "base/probe.h"
#include "proc/node/node.h"
#include "proc/schedule/worker.h"

/* Publishes the state of `p` for threads that do not run it. Call from: the worker that holds it. */
static inline void esi_show(struct esi_process *p, es_state state)
{
    esi_process_show(p, state);
    atomic_store_explicit(&p->since, esi_since_now(), memory_order_relaxed);
}

/* From now on `w` runs `p`. Call from: the worker. */
static inline __attribute__((always_inline)) void esi_slice_begin(struct esi_worker *w, struct esi_process *p)
{
    /* relaxed: the watchdog reads both as hints and decides under barriers. */
    atomic_store_explicit(&w->current, p, memory_order_relaxed);
    atomic_store_explicit(&w->slice, w->slice + 1, memory_order_relaxed);
    p->last_worker = w;
    __builtin_memset(&w->use, 0, sizeof w->use);
    esi_show(p, ES_STATE_RUNNING);
    /* From now on the process checks what it waits for. An earlier wake-up is used up; a later one keeps the
     * process from its next sleep. seq_cst: the process sees what the waking thread wrote before it set the
     * flag. */
    if (atomic_load_explicit(&p->flags, memory_order_relaxed) & ESI_FLAG_WOKEN)
        atomic_fetch_and_explicit(&p->flags, ~(uint32_t)ESI_FLAG_WOKEN, memory_order_seq_cst);
    w->budget_given = p->budget;
    if (esi_node.is_sim)
        esi_trace_mix(esi_process_place(p->id) << 8 | p->request);
    esi_probe(SCHEDULE, p->id, w->index, 0);
}

/* `w` no longer runs `p`, which is about to leave its stack. Call from: the worker. */
static inline void esi_slice_end(struct esi_worker *w, struct esi_process *p)
{
    esi_check(atomic_load_explicit(&w->in_runtime, memory_order_relaxed));
    esi_check(!w->leaving); /* the last one that left has got what it asked for */
    esi_check(!w->scheduler || !w->scheduler->is_gathering);
    w->leaving = p;
    const int32_t used = w->budget_given - p->budget;
    if (w->scheduler) {
        w->scheduler->slice_budget = p->budget;
        w->scheduler->placement.reductions += (uint32_t)used;
    }
    atomic_store_explicit(&p->reductions, p->reductions + (used > 0 ? used : 1), memory_order_relaxed);
}

#endif
