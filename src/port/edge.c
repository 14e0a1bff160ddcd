/* edge.c - see edge.h.
 *
 * Most descriptors have at most one process that waits for input and one that waits for room to write. So
 * each direction has a slot for one process. A process that finds the slot taken waits as for a descriptor
 * that is not tracked (fd.h), which makes the poller check the descriptor again. A process that is killed
 * while it waits leaves its pointer in the slot. The next event wakes the process that then uses this control
 * block, which checks its condition and sleeps again. So waiting needs no memory and no list.
 *
 * I1  A waiting process writes itself into the slot and then reads `edges`. An event raises `edges` and then
 *     takes the process from the slot (wake_slot() in descriptor.c). Both use seq_cst, so at least one of
 *     them sees the other.
 * I2  `d` is added to the poller at the first wait, after an attempt that failed. Adding it causes an event
 *     if it is ready by then. */
#include "port/edge.h"

#include "platform/clock.h"
#include "platform/poller.h"
#include "proc/schedule/schedule.h"
#include "proc/schedule/wait.h"
#include "proc/schedule/worker.h"

es_err esi_edge_watch_locked(struct esi_descriptor *d)
{
    if (atomic_load_explicit(&d->is_watched, memory_order_relaxed))
        return ES_OK;
    /* Set before the poller gets `d`, since its event reads this flag. */
    atomic_store_explicit(&d->is_watched, true, memory_order_relaxed);
    es_err error = esi_poller_add(esi_node.poller, d->fd, ESI_POLL_EDGE, esi_descriptor_tag(d));
    if (error == ES_EEXIST) /* the poller still has an entry for this number and file */
        error = esi_poller_modify(esi_node.poller, d->fd, ESI_POLL_EDGE, esi_descriptor_tag(d));
    if (error != ES_OK) {
        atomic_store_explicit(&d->is_watched, false, memory_order_relaxed);
        return error;
    }
    d->is_in_poller = true;
    /* relaxed: a hint that tells worker threads whether to check the poller. */
    atomic_fetch_add_explicit(&esi_node.polled, 1, memory_order_relaxed);
    return ES_OK;
}

es_err esi_edge_watch(struct esi_descriptor *d)
{
    /* relaxed: once the poller has `d`, only a close removes it. */
    if (atomic_load_explicit(&d->is_watched, memory_order_relaxed))
        return ES_OK;
    pthread_mutex_lock(&d->lock);
    es_err error = esi_edge_watch_locked(d);
    pthread_mutex_unlock(&d->lock);
    return error;
}

/* ---------------------------------------------------------------- waiting */

/* ES_EEXIST: no event has come yet. */
static es_err edge_look(struct esi_descriptor *d, enum esi_direction direction, struct esi_edge edge)
{
    if (atomic_load_explicit(&d->generation, memory_order_seq_cst) != edge.generation)
        return ES_ECLOSED;
    return atomic_load_explicit(&d->edges[direction], memory_order_seq_cst) != edge.seen ? ES_OK : ES_EEXIST;
}

/* Removes `self` from the slot, if it is still there. */
static void leave_place(struct esi_process *self, struct esi_descriptor *d, enum esi_direction direction)
{
    struct esi_process *expected = self;
    if (atomic_load_explicit(&d->waiter[direction], memory_order_relaxed) == self)
        atomic_compare_exchange_strong_explicit(&d->waiter[direction], &expected, NULL, memory_order_relaxed,
                                                memory_order_relaxed);
}

/* Puts `self` into the slot, if the slot is free. */
static bool enter_place(struct esi_process *self, struct esi_descriptor *d, enum esi_direction direction)
{
    struct esi_process *there = NULL;
    /* seq_cst: I1. */
    return atomic_compare_exchange_strong_explicit(&d->waiter[direction], &there, self, memory_order_seq_cst,
                                                   memory_order_seq_cst) ||
           there == self;
}

/* The poller takes all kinds of descriptors that this module opens. So it refuses only one
 * that was closed. */
static es_err closed_if_refused(es_err error)
{
    return error == ES_EINVAL ? ES_ECLOSED : error;
}

static es_err wait_in_list(struct esi_process *self, struct esi_descriptor *d, enum esi_direction direction,
                           struct esi_edge edge, int64_t deadline_ns)
{
    const uint32_t wanted = direction == ESI_IN ? ESI_POLL_IN : ESI_POLL_OUT;
    return closed_if_refused(esi_descriptor_wait(self, d, edge.generation, wanted, deadline_ns));
}

static inline __attribute__((always_inline)) es_err
edge_wait(struct esi_process *self, struct esi_descriptor *d, enum esi_direction direction,
          struct esi_edge edge, int64_t deadline_ns, bool needs_tracking)
{
    uint64_t until = esi_fd_until(deadline_ns);
    if (self->is_ending || (until != ESI_NO_DEADLINE && until <= esi_clock_now_ns()))
        return ES_ETIMEOUT;
    const uint8_t tracking = atomic_load_explicit(&d->tracking, memory_order_relaxed);
    if (needs_tracking && tracking != ESI_TRACKED)
        return tracking == ESI_TRACKING_LOST ? ES_ECLOSED
                                             : wait_in_list(self, d, direction, edge, deadline_ns);
    es_err state = closed_if_refused(esi_edge_watch(d));
    if (state != ES_OK)
        return state;
    const uint64_t since = esi_since_now();
    for (;;) {
        if (!enter_place(self, d, direction))
            return wait_in_list(self, d, direction, edge, deadline_ns);
        state = edge_look(d, direction, edge);
        if (state == ES_EEXIST && until != ESI_NO_DEADLINE && esi_clock_now_ns() >= until)
            state = ES_ETIMEOUT;
        if (state != ES_EEXIST) {
            leave_place(self, d, direction);
            return state;
        }
        esi_wait_since(self, until, since);
    }
}

es_err esi_edge_wait(struct esi_process *self, struct esi_descriptor *d, enum esi_direction direction,
                     struct esi_edge edge, int64_t deadline_ns)
{
    return edge_wait(self, d, direction, edge, deadline_ns, true);
}

es_err esi_edge_wait_untracked(struct esi_process *self, struct esi_descriptor *d, struct esi_edge edge,
                               int64_t deadline_ns)
{
    return edge_wait(self, d, ESI_IN, edge, deadline_ns, false);
}
