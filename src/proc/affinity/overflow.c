/* proc/affinity/overflow.c - compares the spares in use with their limit, and counts the threads that hang.
 *
 * relaxed throughout: a stale value moves one thread to the other count. */
#include "proc/affinity/overflow.h"

#include <sys/param.h>
#include "platform/clock.h"
#include "proc/affinity/dedicated.h"
#include "proc/process/handler.h"
#include "proc/schedule/watchdog/states.h"
#include "proc/schedule/worker_slots.h"

#define HANGS_AFTER_NS (4 * ESI_NS_PER_S) /* less than the default time limit of a call or a request */
#define RECOUNT_NS     (250 * ESI_NS_PER_MS)

static struct {
    bool do_hang;
    uint64_t until_ns;
} spares;

void esi_overflow_start(void)
{
    spares.until_ns = 0;
}

int esi_overflow_left(void)
{
    if (!esi_node_options.has_default_spare_limit)
        return 0;
    const int limit = esi_dedicated_limit();
    const int kept_count = howmany(limit, 4);
    return MAX(limit - kept_count - atomic_load_explicit(&esi_node.dedicated_count, memory_order_relaxed), 0);
}

/* ---- threads that hang ---- */

/* Those that have overflowed count too. Otherwise each call that reached its timeout would free a spare, and the next
 * hung call would stall the node for another four seconds. */
static bool worker_stands_for_spare(const struct esi_worker *w)
{
    if (atomic_load_explicit(&w->lost, memory_order_relaxed) != ESI_LOST_SCHEDULER)
        return false;
    if (!esi_worker_is_dedicated(w))
        return true;
    return esi_worker_has_overflowed(w) && !esi_handler_route(esi_worker_current_id(w));
}

static bool worker_has_run_long(const struct esi_worker *w, uint64_t lived_ns)
{
    return worker_stands_for_spare(w) && esi_watch_turn_age_ns(w, lived_ns) >= HANGS_AFTER_NS;
}

/* `reads_state` costs a file of /proc for each thread. */
static bool spares_have_run_long(uint64_t lived_ns, bool reads_state)
{
    int missing_count = esi_node_options.spare_thread_limit;
    for (const struct esi_worker *w = esi_worker_next_active(0); w;
         w = esi_worker_next_active(w->index + 1)) {
        if (!worker_has_run_long(w, lived_ns))
            continue;
        if (reads_state && esi_thread_state_of(w->tid) == ESI_THREAD_RUNNABLE)
            continue;
        if (--missing_count == 0)
            return true;
    }
    return false;
}

static bool spares_hang(uint64_t lived_ns)
{
    if (lived_ns >= spares.until_ns) {
        spares.do_hang = spares_have_run_long(lived_ns, false) && spares_have_run_long(lived_ns, true);
        spares.until_ns = lived_ns + RECOUNT_NS;
    }
    return spares.do_hang;
}

/* ---- one thread ---- */

static bool worker_may_overflow(const struct esi_worker *w)
{
    return !esi_worker_is_dedicated(w) && esi_overflow_left() > 0;
}

bool esi_overflow_is_due_for_handler(const struct esi_worker *w)
{
    if (esi_spares_in_use() < esi_node_options.spare_thread_limit / 2)
        return false;
    return worker_may_overflow(w) && esi_handler_route(esi_worker_current_id(w));
}

bool esi_overflow_is_due(const struct esi_worker *w, uint64_t lived_ns)
{
    if (esi_overflow_is_due_for_handler(w))
        return true;
    return esi_spares_are_at_limit() && worker_may_overflow(w) && spares_hang(lived_ns);
}

void esi_overflow_begin(struct esi_worker *w)
{
    struct esi_process *p = atomic_load_explicit(&w->current, memory_order_relaxed);
    if (!p || esi_worker_has_residents(w))
        return;
    esi_worker_show_resident(w, p, ESI_AFFINITY_OVERFLOW);
    esi_dedicated_begin(w); /* if that fails, the thread remains a spare */
}
