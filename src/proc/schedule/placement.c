/* placement.c - decides whether other cores may take a scheduler's processes. */
#include "proc/schedule/placement.h"

#include "proc/schedule/sharing_trial.h"

#define HINT_GET(field) atomic_load_explicit(&(field), memory_order_relaxed)
/* Other cores read these lines, so they are written only for a change. */
#define HINT_SET(field, value) \
    (HINT_GET(field) == (value) ? (void)0 : atomic_store_explicit(&(field), (value), memory_order_relaxed))

/* Sharing pays from SHARE_NS a reduction on, and is worth a trial from TRY_NS on. A process of the queue
 * may also be worth a steal if it brings a chain: CHAIN_PICKS processes in a row, which inherit its turn. */
enum { TRY_NS = 12, SHARE_NS = 200, CHAIN_PICKS = 16 };
/* A scheduler that only sends to another core stays below this, although its cache lines move. */
enum { FLOOD_NS = 40 };
/* So many measurements in a row must reach TRY_NS: a single one may see only a part of the program. They must also
 * reach TRY_PICK_NS between switches, since a shorter run costs less than the move of its process. */
enum { SLOW_COUNT = 4, TRY_PICK_NS = 500 };
enum { PAUSE_MAX_NS = 512 * ESI_TURN_NS, REDUCTIONS_A_SWITCH = 4, FIRST_WAKE_LENGTH = 16 };

/* The node's trial. Schedulers write here only if they propose one, or while one is under way. */
static struct {
    _Alignas(64) _Atomic(uint32_t) phase; /* a copy of that in `state`, as are the next two */
    _Atomic(uint32_t) sharing;
    _Atomic(uint64_t) until_ns;
    _Alignas(64) _Atomic(uint64_t) busy_ns; /* a sum of all schedulers, as is the next one */
    _Atomic(uint64_t) reductions;
    struct esi_spin lock; /* guards `state`; no thread waits for it */
    struct esi_sharing_trial state;
} trial;

static void placement_set_trial(struct esi_sharing_trial state)
{
    trial.state = state;
    HINT_SET(trial.phase, state.phase);
    HINT_SET(trial.sharing, state.sharing);
    HINT_SET(trial.until_ns, state.until_ns);
}

static void placement_measure_from(struct esi_scheduler *s, uint64_t now_ns)
{
    s->placement.reductions = 0;
    s->placement.penalties = 0;
    s->placement.turns = 0;
    s->placement.was_idle = false;
    s->placement.picks = HINT_GET(s->picks);
    s->placement.since_ns = now_ns;
}

void esi_placement_init(struct esi_scheduler *s, uint64_t now_ns)
{
    s->placement = (struct esi_placement){.wake_mask = FIRST_WAKE_LENGTH - 1, .split_ns = now_ns};
    placement_measure_from(s, now_ns);
    if (s->index == 0) {
        esi_spin_init(&trial.lock);
        placement_set_trial((struct esi_sharing_trial){0});
    }
}

/* Processes go from `from` to `to`. What is known about them goes along. */
static void placement_move(struct esi_placement *from, struct esi_placement *to, uint64_t now_ns)
{
    const uint32_t state =
        HINT_GET(from->state) == ESI_PLACEMENT_SHARES ? ESI_PLACEMENT_SHARES : ESI_PLACEMENT_KEEPS;
    HINT_SET(to->state, state);
    HINT_SET(to->pause_ns, HINT_GET(from->pause_ns));
    HINT_SET(to->split_ns, now_ns);
    HINT_SET(from->split_ns, now_ns);
}

static void placement_double_pause(struct esi_placement *p)
{
    const uint64_t doubled_ns = 2 * HINT_GET(p->pause_ns) + ESI_TURN_NS;
    HINT_SET(p->pause_ns, doubled_ns < PAUSE_MAX_NS ? doubled_ns : PAUSE_MAX_NS);
}

/* What a scheduler has done since its last decision. */
struct measurement {
    uint64_t busy_ns, picks, reduction_ns;
    bool has_chains;
};

static struct measurement placement_measure(struct esi_scheduler *s, uint64_t now_ns)
{
    const struct esi_placement *p = &s->placement;
    struct measurement m = {.busy_ns = now_ns - p->since_ns};
    m.picks = (uint32_t)(HINT_GET(s->picks) - p->picks);
    m.reduction_ns = m.busy_ns / (p->reductions + m.picks * REDUCTIONS_A_SWITCH + 1);
    m.has_chains = m.picks > (p->turns + UINT64_C(1)) * CHAIN_PICKS;
    return m;
}

/* Returns what is worth a trial. */
static enum esi_sharing placement_propose(struct esi_scheduler *s, const struct measurement *m)
{
    if (m->reduction_ns >= SHARE_NS || !s->placement.reductions || !esi_placement_is_warm())
        return ESI_SHARING_NONE;
    if (s->placement.was_idle || HINT_GET(esi_node.idle_count) <= esi_node.surplus_count)
        return ESI_SHARING_NONE;
    if (m->has_chains)
        return HINT_GET(s->runq.length) > 1 ? ESI_SHARING_QUEUE : ESI_SHARING_NONE;
    return s->placement.slow_count == SLOW_COUNT ? ESI_SHARING_ALL : ESI_SHARING_NONE;
}

/* Returns the reductions that count for a trial. A sender on a core of its own can outrun its receiver. It then
 * does more reductions than ever, but only fills a mailbox. */
static uint32_t placement_work(const struct esi_placement *p, const struct measurement *m)
{
    const bool floods = p->has_sent_away && !m->has_chains && m->reduction_ns < FLOOD_NS;
    /* A process that loses its scheduler leaves its penalties there, but not its reductions. */
    return floods || p->penalties > p->reductions ? 0 : p->reductions - p->penalties;
}

/* Adds a measurement to the sums, and advances the trial unless another scheduler is doing that. */
static void placement_report(const struct esi_placement *p, const struct measurement *m,
                             enum esi_sharing proposed, uint64_t now_ns)
{
    const bool may_begin = proposed != ESI_SHARING_NONE && now_ns >= HINT_GET(trial.until_ns);
    if (HINT_GET(trial.phase) == ESI_SHARING_PAUSES && !may_begin)
        return;
    atomic_fetch_add_explicit(&trial.busy_ns, m->busy_ns, memory_order_relaxed);
    atomic_fetch_add_explicit(&trial.reductions, placement_work(p, m), memory_order_relaxed);
    if (!esi_spin_try(&trial.lock))
        return;
    const struct esi_sharing_sample now = {now_ns, HINT_GET(trial.busy_ns), HINT_GET(trial.reductions)};
    placement_set_trial(esi_sharing_trial_next(trial.state, now, proposed));
    esi_spin_unlock(&trial.lock);
}

static enum esi_placement_state placement_decide(struct esi_placement *p, enum esi_sharing sharing,
                                                 enum esi_sharing proposed, uint64_t now_ns)
{
    if (sharing != ESI_SHARING_NONE)
        return ESI_PLACEMENT_SHARES;
    if (HINT_GET(trial.phase) == ESI_SHARING_MEASURES) /* a split would lower the baseline */
        return ESI_PLACEMENT_KEEPS;
    if (proposed != ESI_SHARING_NONE) /* the next trial takes the place of an offer */
        return ESI_PLACEMENT_KEEPS;
    const uint64_t offer_ns = HINT_GET(p->split_ns) + HINT_GET(p->pause_ns);
    return now_ns < offer_ns ? ESI_PLACEMENT_KEEPS : ESI_PLACEMENT_OFFERS;
}

void esi_placement_update(struct esi_scheduler *s, uint64_t now_ns)
{
    struct esi_placement *p = &s->placement;
    if (now_ns - p->since_ns < 2 * (uint64_t)ESI_WAKE_NS)
        return;
    const struct measurement m = placement_measure(s, now_ns);
    if (m.reduction_ns < TRY_NS || m.busy_ns < m.picks * TRY_PICK_NS)
        p->slow_count = 0;
    else if (p->slow_count < SLOW_COUNT)
        p->slow_count++;
    const enum esi_sharing proposed = placement_propose(s, &m);
    placement_report(p, &m, proposed, now_ns);
    const bool needs_no_trial = m.reduction_ns >= SHARE_NS || esi_node.spreads;
    const enum esi_sharing sharing = needs_no_trial ? ESI_SHARING_ALL : HINT_GET(trial.sharing);
    const uint32_t state = placement_decide(p, sharing, proposed, now_ns);
    p->keeps_next = sharing == ESI_SHARING_QUEUE;
    const uint64_t stealable = p->keeps_next ? p->turns : m.picks;
    uint32_t wake_mask = state == ESI_PLACEMENT_SHARES ? 0 : UINT32_MAX;
    while (!esi_node.spreads && wake_mask < stealable * ESI_WAKE_NS / m.busy_ns)
        wake_mask = 2 * wake_mask + 1;
    if (!esi_placement_is_warm()) {
        atomic_fetch_add_explicit(&esi_node.decisions, 1, memory_order_relaxed);
        wake_mask |= FIRST_WAKE_LENGTH - 1;
    }
    HINT_SET(p->state, state);
    HINT_SET(p->wake_mask, wake_mask);
    placement_measure_from(s, now_ns);
}

void esi_placement_was_idle(struct esi_scheduler *s, uint64_t from_ns, uint64_t until_ns)
{
    struct esi_placement *p = &s->placement;
    p->since_ns = p->since_ns > from_ns ? until_ns : p->since_ns + (until_ns - from_ns);
    p->was_idle = true;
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
    placement_move(p, &s->placement, now_ns);
    uint32_t wake_mask = HINT_GET(p->wake_mask);
    /* The victim's process runs for long, so its last decision is out of date. Those behind it may be alike. */
    if (esi_scheduler_starves(victim)) {
        HINT_SET(s->placement.state, ESI_PLACEMENT_SHARES);
        wake_mask = 0;
    }
    HINT_SET(s->placement.wake_mask, wake_mask);
}

/* A hint: other threads may write both fields now, and the worker may be new. Its memory stays as long as the node
 * runs. */
static __attribute__((noinline, no_sanitize("thread"))) struct esi_scheduler *
placement_scheduler_of(const struct esi_process *p)
{
    const struct esi_worker *worker = ((const volatile struct esi_process *)p)->last_worker;
    return worker ? *(struct esi_scheduler *const volatile *)(uintptr_t)&worker->holds : NULL;
}

struct esi_scheduler *esi_placement_of_sender(struct esi_scheduler *s, uint64_t now_ns)
{
    struct esi_process *receiver = s->placement.receiver;
    s->placement.receiver = NULL;
    s->placement.has_sent_away = false;
    if (!receiver)
        return s;
    struct esi_scheduler *other = placement_scheduler_of(receiver);
    if (!other || other == s)
        return s;
    if (esi_placement_state(s) == ESI_PLACEMENT_SHARES) {
        s->placement.has_sent_away = true;
        return s;
    }
    /* From a holder that does not come back the process would be stolen again at once. */
    if (esi_scheduler_starves(other))
        return s;
    placement_move(&s->placement, &other->placement, now_ns);
    return other;
}
