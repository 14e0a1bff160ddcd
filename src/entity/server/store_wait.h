/* entity/server/store_wait.h - how long the processes of a key have waited for their store. By that, a caller whose time
 * is over tells a slow callback from a slow database. A message without a write costs no reading of the clock.
 *
 * The entity writes, and any thread reads. relaxed: a torn reading misjudges one timeout at most. */
#ifndef ENTITY_SERVER_STORE_WAIT_H
#define ENTITY_SERVER_STORE_WAIT_H

#include <stdatomic.h>
#include <stdbool.h>
#include <sys/param.h>
#include "platform/clock.h"

struct esi_store_wait {
    _Atomic(int64_t) started_ns; /* of the present process */
    _Atomic(int64_t) total_ns;   /* of the waits that have ended */
    _Atomic(int64_t) changed_ns; /* when the last wait began or ended */
    _Atomic(bool) is_waiting;
};

enum { ESI_STORE_TOTAL_UNKNOWN = -1 };

static inline void esi_store_wait_start_process(struct esi_store_wait *wait)
{
    atomic_store_explicit(&wait->started_ns, (int64_t)esi_clock_now_ns(), memory_order_relaxed);
    atomic_store_explicit(&wait->is_waiting, false, memory_order_relaxed);
}

static inline int64_t esi_store_wait_total_ns(const struct esi_store_wait *wait)
{
    return atomic_load_explicit(&wait->total_ns, memory_order_relaxed);
}

static inline void esi_store_wait_begin(struct esi_store_wait *wait, int64_t now_ns)
{
    atomic_store_explicit(&wait->changed_ns, now_ns, memory_order_relaxed);
    atomic_store_explicit(&wait->is_waiting, true, memory_order_relaxed);
}

static inline void esi_store_wait_end(struct esi_store_wait *wait, int64_t now_ns)
{
    const int64_t begun_ns = atomic_load_explicit(&wait->changed_ns, memory_order_relaxed);
    atomic_store_explicit(&wait->total_ns, esi_store_wait_total_ns(wait) + now_ns - begun_ns,
                          memory_order_relaxed);
    atomic_store_explicit(&wait->changed_ns, now_ns, memory_order_relaxed);
    atomic_store_explicit(&wait->is_waiting, false, memory_order_relaxed);
}

/* Have callbacks taken most of the time since `since_ns`, when the total was `total_before_ns`? An entity is not idle
 * while a request waits, so they have taken all that its start and its store have not. Without that total, only the
 * time after the last wait counts. */
static inline bool esi_store_wait_is_minor(const struct esi_store_wait *wait, int64_t since_ns,
                                           int64_t total_before_ns)
{
    const int64_t now_ns = (int64_t)esi_clock_now_ns();
    const int64_t begin_ns = MAX(since_ns, atomic_load_explicit(&wait->started_ns, memory_order_relaxed));
    const int64_t changed_ns = MAX(begin_ns, atomic_load_explicit(&wait->changed_ns, memory_order_relaxed));
    const bool is_waiting = atomic_load_explicit(&wait->is_waiting, memory_order_relaxed);
    const int64_t end_ns = is_waiting ? changed_ns : now_ns;
    int64_t callbacks_ns = end_ns - changed_ns;
    if (total_before_ns != ESI_STORE_TOTAL_UNKNOWN)
        callbacks_ns =
            MAX(callbacks_ns, end_ns - begin_ns - (esi_store_wait_total_ns(wait) - total_before_ns));
    return 2 * callbacks_ns > now_ns - since_ns;
}

#endif
