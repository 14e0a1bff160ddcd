/* placement.c - see placement.h. */
#include "proc/schedule/placement.h"

#define HINT_GET(field) atomic_load_explicit(&(field), memory_order_relaxed)
/* Other cores read these lines, so they are written only for a change. */
#define HINT_SET(field, value) \
    (HINT_GET(field) == (value) ? (void)0 : atomic_store_explicit(&(field), (value), memory_order_relaxed))

/* Sharing pays from SHARE_NS a reduction on. But moved cache lines alone can make a reduction take up to MOVED_NS.
 * A time between the two counts only if it was measured on one core, and then for VALID_NS. */
enum { SHARE_NS = 40, MOVED_NS = 200, VALID_NS = 32 * ESI_TURN_NS };
enum { PAUSE_MAX_NS = 512 * ESI_TURN_NS, REDUCTIONS_A_SWITCH = 4, FIRST_WAKE_LENGTH = 16 };

static void placement_measure_from(struct esi_scheduler *s, uint64_t now_ns)
{
    s->placement.reductions = 0;
    s->placement.picks = HINT_GET(s->picks);
    s->placement.since_ns = now_ns;
}

void esi_placement_init(struct esi_scheduler *s, uint64_t now_ns)
{
    s->placement = (struct esi_placement){.wake_mask = FIRST_WAKE_LENGTH - 1, .split_ns = now_ns};
    placement_measure_from(s, now_ns);
}

static bool placement_should_share(struct esi_scheduler *s, uint64_t reduction_ns, uint64_t now_ns)
{
    struct esi_placement *p = &s->placement;
    if (reduction_ns < SHARE_NS || reduction_ns >= MOVED_NS)
        return reduction_ns >= SHARE_NS;
    if (esi_placement_state(s) != ESI_PLACEMENT_SHARES && p->was_alone && HINT_GET(p->split_ns) < p->since_ns)
        HINT_SET(p->shares_until_ns, now_ns + VALID_NS);
    return now_ns < HINT_GET(p->shares_until_ns);
}

void esi_placement_update(struct esi_scheduler *s, uint64_t now_ns)
{
    struct esi_placement *p = &s->placement;
    const uint64_t busy_ns = now_ns - p->since_ns, picks = (uint32_t)(HINT_GET(s->picks) - p->picks);
    if (busy_ns < 2 * (uint64_t)ESI_WAKE_NS)
        return;
    const uint64_t reduction_ns = busy_ns / (p->reductions + picks * REDUCTIONS_A_SWITCH + 1);
    uint32_t state = ESI_PLACEMENT_SHARES, wake_mask = 0;
    if (!esi_node.spreads && !placement_should_share(s, reduction_ns, now_ns)) {
        const bool is_due = now_ns >= HINT_GET(p->split_ns) + HINT_GET(p->pause_ns);
        state = is_due ? ESI_PLACEMENT_OFFERS : ESI_PLACEMENT_KEEPS;
        wake_mask = UINT32_MAX;
    }
    while (!esi_node.spreads && wake_mask < picks * ESI_WAKE_NS / busy_ns)
        wake_mask = 2 * wake_mask + 1;
    HINT_SET(p->state, state);
    HINT_SET(p->wake_mask, wake_mask);
    p->was_alone = HINT_GET(esi_node.idle_count) > esi_node.surplus_count;
    placement_measure_from(s, now_ns);
}

void esi_placement_was_idle(struct esi_scheduler *s, uint64_t from_ns, uint64_t until_ns)
{
    struct esi_placement *p = &s->placement;
    p->since_ns = p->since_ns > from_ns ? until_ns : p->since_ns + (until_ns - from_ns);
    HINT_SET(p->split_ns, until_ns);
    if (until_ns - from_ns >= HINT_GET(p->pause_ns)) /* what comes now is other work */
        HINT_SET(p->pause_ns, 0);
}

bool esi_placement_may_steal(struct esi_scheduler *s, struct esi_scheduler *victim, uint64_t now_ns)
{
    uint32_t state = esi_placement_state(victim);
    if (state == ESI_PLACEMENT_SHARES || esi_scheduler_starves(victim))
        return true;
    if (now_ns >= HINT_GET(s->placement.split_ns) + ESI_TURN_NS) { /* rule 3 */
        const uint64_t pause_ns = HINT_GET(victim->placement.pause_ns) / 4;
        HINT_SET(victim->placement.pause_ns, pause_ns);
        HINT_SET(victim->placement.state, ESI_PLACEMENT_KEEPS);
        return true;
    }
    return state == ESI_PLACEMENT_OFFERS &&
           atomic_compare_exchange_strong_explicit(&victim->placement.state, &state, ESI_PLACEMENT_KEEPS,
                                                   memory_order_relaxed, memory_order_relaxed);
}

/* Processes go from `from` to `to`. What is known about them goes along. */
static void placement_move(struct esi_placement *from, struct esi_placement *to, uint64_t now_ns)
{
    const uint32_t state =
        HINT_GET(from->state) == ESI_PLACEMENT_SHARES ? ESI_PLACEMENT_SHARES : ESI_PLACEMENT_KEEPS;
    HINT_SET(to->state, state);
    HINT_SET(to->shares_until_ns, HINT_GET(from->shares_until_ns));
    HINT_SET(to->pause_ns, HINT_GET(from->pause_ns));
    HINT_SET(to->split_ns, now_ns);
    HINT_SET(from->split_ns, now_ns);
}

void esi_placement_stole(struct esi_scheduler *s, struct esi_scheduler *victim, uint64_t now_ns)
{
    struct esi_placement *p = &victim->placement;
    if (esi_placement_state(victim) != ESI_PLACEMENT_SHARES) {
        const uint64_t doubled_ns = 2 * HINT_GET(p->pause_ns) + ESI_TURN_NS;
        HINT_SET(p->pause_ns, doubled_ns < PAUSE_MAX_NS ? doubled_ns : PAUSE_MAX_NS);
        placement_measure_from(s, now_ns);
    }
    s->placement.was_alone = false;
    placement_move(p, &s->placement, now_ns);
}

/* A hint: another thread may write the field now. A worker's memory stays as long as the node runs. */
static __attribute__((noinline, no_sanitize("thread"))) struct esi_worker *
placement_worker_of(const struct esi_process *p)
{
    return ((const volatile struct esi_process *)p)->last_worker;
}

struct esi_scheduler *esi_placement_of_sender(struct esi_scheduler *s, uint64_t now_ns)
{
    struct esi_process *receiver = s->placement.receiver;
    s->placement.receiver = NULL;
    if (!receiver || esi_placement_state(s) == ESI_PLACEMENT_SHARES)
        return s;
    struct esi_worker *worker = placement_worker_of(receiver);
    struct esi_scheduler *other = worker ? HINT_GET(worker->holds) : NULL;
    /* From a holder that does not come back the process would be stolen again at once. */
    if (!other || other == s || esi_scheduler_starves(other))
        return s;
    placement_move(&s->placement, &other->placement, now_ns);
    return other;
}
