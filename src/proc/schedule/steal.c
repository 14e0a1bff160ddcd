/* steal.c - takes processes from other schedulers, as far as placement.h allows it. */
#include "proc/schedule/steal.h"

#include "base/assert.h"
#include "base/probe.h"
#include "platform/clock.h"
#include "platform/platform.h"
#include "proc/schedule/placement.h"
#include "proc/schedule/poll.h"
#include "proc/schedule/scheduler.h"

/* A sender that waits for its answer does so within PAUSE_NS. */
enum { STEAL_MAX = 64, PAUSE_NS = 1000 };
/* After a read of the poller that has brought nothing. A node whose sockets are silent then hardly pays for them. */
enum { POLL_PAUSE_NS = 20000 };

/* Leaves the cache lines of the other schedulers alone for a moment. Returns the time. */
static uint64_t steal_pause(uint64_t now_ns)
{
    for (const uint64_t end_ns = now_ns + PAUSE_NS; now_ns < end_ns; now_ns = esi_clock_now_ns())
        esi_platform_relax();
    return now_ns;
}

/* Is the only process that waits on `victim` not about to run there? relaxed: a hint. */
static bool steal_may_take_last(struct esi_scheduler *victim, uint64_t now_ns)
{
    if (esi_scheduler_starves(victim))
        return true;
    if (!esi_node.may_spin || !esi_placement_is_warm() || esi_placement_state(victim) == ESI_PLACEMENT_KEEPS)
        return false;
    const uint32_t picks = atomic_load_explicit(&victim->picks, memory_order_relaxed);
    steal_pause(now_ns);
    return picks == atomic_load_explicit(&victim->picks, memory_order_relaxed) ||
           atomic_load_explicit(&victim->runq.length, memory_order_relaxed);
}

static struct esi_process *steal_from(struct esi_scheduler *s, struct esi_scheduler *victim)
{
    const int32_t waiting = esi_scheduler_waiting(victim);
    if (!waiting)
        return NULL;
    const uint64_t now_ns = esi_clock_now_ns();
    if ((waiting == 1 && !steal_may_take_last(victim, now_ns)) || !esi_placement_may_steal(s, victim, now_ns))
        return NULL;
    struct esi_list loot;
    esi_list_init(&loot);
    int count = 1;
    struct esi_process *first = NULL;
    if (!atomic_load_explicit(&victim->runq.length, memory_order_relaxed))
        first = esi_shared_next_take(victim);
    else if ((count = esi_runq_steal(&victim->runq, &loot, STEAL_MAX)))
        first = ESI_CONTAINER_OF(esi_list_pop_front(&loot), struct esi_process, in_queue);
    if (!first)
        return NULL;
    esi_probe(STEAL, s->index, victim->index, count);
    esi_placement_stole(s, victim, now_ns);
    s->lives_on_others = true;
    esi_runq_push_all(s, &loot);
    esi_rouse_for_waiting(); /* S3 */
    return first;
}

static struct esi_process *steal_from_any(struct esi_scheduler *s)
{
    const int count = esi_node.scheduler_count;
    const int start = count > 1 ? (int)esi_random_below(&s->random, (uint64_t)count) : 0;
    for (int i = 0; i < count; i++) {
        struct esi_scheduler *victim = &esi_node.schedulers[(start + i) % count];
        struct esi_process *p = victim == s ? NULL : steal_from(s, victim);
        if (p)
            return p;
    }
    return NULL;
}

/* relaxed: hints. */
static struct esi_process *search_poller(struct esi_scheduler *s)
{
    /* The last scheduler that is awake finds nothing to steal, and reads the poller when it goes to sleep. */
    if (atomic_load_explicit(&esi_node.idle_count, memory_order_relaxed) + 1 >= esi_node.scheduler_count ||
        !atomic_load_explicit(&esi_node.polled, memory_order_relaxed))
        return NULL;
    const uint64_t now_ns = esi_clock_now_ns();
    if (now_ns < s->poll_after_ns)
        return NULL;
    if (esi_poll_now(s) == 0)
        s->poll_after_ns = now_ns + POLL_PAUSE_NS;
    bool goes_on = false;
    return esi_runq_take(&s->runq, &goes_on);
}

struct esi_process *esi_search(struct esi_scheduler *s)
{
    if (esi_node.scheduler_count == 1)
        return NULL;
    struct esi_process *p = search_poller(s);
    return p ? p : steal_from_any(s);
}

/* Another scheduler must have work, and a core. relaxed: the worker checks again before it sleeps. */
static bool search_may_go_on(struct esi_worker *w)
{
    const int32_t idle = atomic_load_explicit(&esi_node.idle_count, memory_order_relaxed);
    const int32_t spinning = atomic_load_explicit(&esi_node.spinning, memory_order_relaxed);
    return idle >= esi_node.surplus_count && idle + spinning < esi_node.scheduler_count &&
           !esi_scheduler_waiting(w->scheduler) &&
           !atomic_load_explicit(&w->pinned_count, memory_order_relaxed);
}

/* S1. relaxed: a thread that misses the new count wakes a scheduler without need. */
static bool search_begin_spinning(void)
{
    const int32_t awake =
        esi_node.scheduler_count - atomic_load_explicit(&esi_node.idle_count, memory_order_relaxed);
    int32_t spinning = atomic_load_explicit(&esi_node.spinning, memory_order_relaxed);
    do {
        if (2 * spinning >= awake)
            return false;
    } while (!atomic_compare_exchange_weak_explicit(&esi_node.spinning, &spinning, spinning + 1,
                                                    memory_order_relaxed, memory_order_relaxed));
    return true;
}

/* S2. seq_cst: pairs with rouse_is_needed() in runnable.c. */
static void search_end_spinning(void)
{
    const int32_t before = atomic_fetch_sub_explicit(&esi_node.spinning, 1, memory_order_seq_cst);
    esi_assert(before > 0);
    esi_rouse_for_waiting();
}

struct esi_process *esi_search_patiently(struct esi_worker *w, uint64_t now_ns)
{
    struct esi_scheduler *s = w->scheduler;
    if (!s->lives_on_others || !esi_node.may_spin || esi_placement_state(s) != ESI_PLACEMENT_SHARES)
        return NULL;
    s->lives_on_others = false;
    if (!search_begin_spinning())
        return NULL;
    struct esi_process *p = NULL;
    for (const uint64_t end_ns = now_ns + ESI_WAKE_NS / 2; !p && now_ns < end_ns && search_may_go_on(w);) {
        now_ns = steal_pause(now_ns);
        p = esi_search(s);
    }
    search_end_spinning();
    if (p)
        s->lives_on_others = true;
    return p;
}
