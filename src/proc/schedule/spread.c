/* spread.c - see spread.h. All relaxed accesses are hints: a holder runs its processes in any case. */
#include "proc/schedule/spread.h"

#include "proc/schedule/placement.h"
#include "proc/schedule/scheduler.h"

/* The schedulers for the second check, and the budgets of their processes at the tick. */
static struct suspect {
    struct esi_scheduler *scheduler;
    int32_t budget;
} suspects[ESI_SCHEDULERS_MAX];
static int suspect_count;

/* The process may write the field now, or end. Workers and control blocks stay as long as the node runs. */
static __attribute__((noinline, no_sanitize("thread", "address"))) int32_t
spread_budget_of(struct esi_scheduler *s)
{
    const struct esi_worker *w = atomic_load_explicit(&s->holder, memory_order_acquire);
    const volatile struct esi_process *p = w ? atomic_load_explicit(&w->current, memory_order_relaxed) : NULL;
    return p ? p->budget : 0;
}

/* `s` has picked since the last tick, and processes wait there. */
static void spread_from_busy(struct esi_scheduler *s, bool has_slept)
{
    if (!esi_rouse_is_useful())
        return;
    /* A scheduler that has had time to sleep needs no help, unless its work has changed. */
    if (!has_slept && esi_placement_state(s) == ESI_PLACEMENT_SHARES)
        esi_rouse_one();
    if (atomic_load_explicit(&s->placement.wake_mask, memory_order_relaxed))
        suspects[suspect_count++] = (struct suspect){s, spread_budget_of(s)};
}

bool esi_spread_at_tick(void)
{
    bool has_work = false;
    suspect_count = 0;
    for (int i = 0; i < esi_node.scheduler_count; i++) {
        struct esi_scheduler *s = &esi_node.schedulers[i];
        atomic_store_explicit(&s->ticked, 1, memory_order_relaxed);
        const uint32_t picks = atomic_load_explicit(&s->picks, memory_order_relaxed);
        const uint32_t before = atomic_exchange_explicit(&s->seen_picks, picks, memory_order_relaxed);
        /* seq_cst: see esi_scheduler_starves(). */
        atomic_store_explicit(&s->is_starving, picks == before, memory_order_seq_cst);
        const bool has_slept = atomic_load_explicit(&s->has_slept, memory_order_relaxed) &&
                               atomic_exchange_explicit(&s->has_slept, false, memory_order_relaxed);
        if (!esi_scheduler_waiting(s))
            continue;
        has_work = true;
        if (picks != before)
            spread_from_busy(s, has_slept);
        else if (esi_scheduler_has_backlog(s))
            esi_rouse_one();
    }
    return has_work;
}

bool esi_spread_wants_second_check(void)
{
    return suspect_count > 0;
}

static bool spread_stands_still(const struct suspect *suspect)
{
    struct esi_scheduler *s = suspect->scheduler;
    const uint32_t picks = atomic_load_explicit(&s->picks, memory_order_relaxed);
    return picks == atomic_load_explicit(&s->seen_picks, memory_order_relaxed) &&
           spread_budget_of(s) == suspect->budget;
}

/* An offer waits for this check. Its thief would take half of a burst, and keep that for another tick. */
void esi_spread_check_again(bool has_waited)
{
    for (; suspect_count > 0; suspect_count--) {
        const struct suspect *suspect = &suspects[suspect_count - 1];
        struct esi_scheduler *s = suspect->scheduler;
        const bool starves = has_waited && spread_stands_still(suspect);
        if (starves)
            atomic_store_explicit(&s->is_starving, 1, memory_order_seq_cst);
        if (!starves && esi_placement_state(s) != ESI_PLACEMENT_OFFERS)
            continue;
        if (esi_scheduler_waiting(s) && esi_rouse_is_useful())
            esi_rouse_one();
    }
}
