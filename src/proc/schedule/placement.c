/* placement.c - see placement.h. */
#include "proc/schedule/placement.h"

#define HINT_GET(field) atomic_load_explicit(&(field), memory_order_relaxed)
/* Other cores read these lines, so they are written only for a change. */
#define HINT_SET(field, value) \
    (HINT_GET(field) == (value) ? (void)0 : atomic_store_explicit(&(field), (value), memory_order_relaxed))

/* Sharing pays from SHARE_NS a reduction on. From TRY_NS on it may pay, by the program and the machine: a trial
 * compares the time with that on one core, which is measured anew after TRIAL_NS. */
enum { TRY_NS = 40, SHARE_NS = 200, TRIAL_NS = 32 * ESI_TURN_NS };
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

/* Processes go from `from` to `to`. What is known about them goes along. */
static void placement_move(struct esi_placement *from, struct esi_placement *to, uint64_t now_ns)
{
    const uint32_t state =
        HINT_GET(from->state) == ESI_PLACEMENT_SHARES ? ESI_PLACEMENT_SHARES : ESI_PLACEMENT_KEEPS;
    HINT_SET(to->state, state);
    HINT_SET(to->shares_until_ns, HINT_GET(from->shares_until_ns));
    HINT_SET(to->alone_ns, HINT_GET(from->alone_ns));
    HINT_SET(to->pause_ns, HINT_GET(from->pause_ns));
    HINT_SET(to->split_ns, now_ns);
    HINT_SET(from->split_ns, now_ns);
    HINT_SET(to->partner, from);
    HINT_SET(from->partner, to);
}

static void placement_double_pause(struct esi_placement *p)
{
    const uint64_t doubled_ns = 2 * HINT_GET(p->pause_ns) + ESI_TURN_NS;
    HINT_SET(p->pause_ns, doubled_ns < PAUSE_MAX_NS ? doubled_ns : PAUSE_MAX_NS);
}

/* Two cores are no faster than one: ends the trial on both. */
static void placement_fail_trial(struct esi_placement *p, uint64_t now_ns)
{
    HINT_SET(p->state, ESI_PLACEMENT_KEEPS);
    HINT_SET(p->shares_until_ns, 0);
    placement_double_pause(p);
    struct esi_placement *partner = HINT_GET(p->partner);
    if (partner && now_ns < HINT_GET(partner->shares_until_ns))
        placement_move(p, partner, now_ns);
}

static enum esi_placement_state placement_decide(struct esi_placement *p, uint64_t reduction_ns,
                                                 uint64_t now_ns)
{
    if (reduction_ns >= SHARE_NS || esi_node.spreads)
        return ESI_PLACEMENT_SHARES;
    const uint64_t pause_ns = HINT_GET(p->pause_ns), busy_ns = now_ns - p->since_ns;
    if (now_ns < HINT_GET(p->shares_until_ns)) {
        if (reduction_ns < TRY_NS || reduction_ns >= 2 * HINT_GET(p->alone_ns)) {
            placement_fail_trial(p, now_ns);
            return ESI_PLACEMENT_KEEPS;
        }
        HINT_SET(p->pause_ns, pause_ns > busy_ns ? pause_ns - busy_ns : 0);
        return ESI_PLACEMENT_SHARES;
    }
    if (now_ns < HINT_GET(p->split_ns) + pause_ns)
        return ESI_PLACEMENT_KEEPS;
    if (reduction_ns < TRY_NS)
        return ESI_PLACEMENT_OFFERS;
    if (!p->was_alone || HINT_GET(p->split_ns) > p->since_ns)
        return ESI_PLACEMENT_KEEPS;
    HINT_SET(p->alone_ns, reduction_ns);
    HINT_SET(p->shares_until_ns, now_ns + TRIAL_NS);
    return ESI_PLACEMENT_SHARES;
}

void esi_placement_update(struct esi_scheduler *s, uint64_t now_ns)
{
    struct esi_placement *p = &s->placement;
    const uint64_t busy_ns = now_ns - p->since_ns, picks = (uint32_t)(HINT_GET(s->picks) - p->picks);
    if (busy_ns < 2 * (uint64_t)ESI_WAKE_NS)
        return;
    const uint64_t reduction_ns = busy_ns / (p->reductions + picks * REDUCTIONS_A_SWITCH + 1);
    const uint32_t state = placement_decide(p, reduction_ns, now_ns);
    uint32_t wake_mask = state == ESI_PLACEMENT_SHARES ? 0 : UINT32_MAX;
    while (!esi_node.spreads && wake_mask < picks * ESI_WAKE_NS / busy_ns)
        wake_mask = 2 * wake_mask + 1;
    if (!esi_placement_is_warm()) {
        atomic_fetch_add_explicit(&esi_node.decisions, 1, memory_order_relaxed);
        wake_mask |= FIRST_WAKE_LENGTH - 1;
    }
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

void esi_placement_stole(struct esi_scheduler *s, struct esi_scheduler *victim, uint64_t now_ns)
{
    struct esi_placement *p = &victim->placement;
    if (esi_placement_state(victim) != ESI_PLACEMENT_SHARES) {
        placement_double_pause(p);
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
