/* placement.c - see placement.h. */
#include "proc/schedule/placement.h"

/* Two cores halve the work for a message, and add the time of its cache lines: 250 ns on a good machine, and
 * four times that on a bad one. So two cores may be slower than one below MESSAGE_NS a message. */
enum { MESSAGE_NS = 1000, JUDGE_NS = 200000, OFFER_NS = 20000000, ONE_GROUP_NS = 500000000 };

/* A stolen process moves some tens of cache lines. So it must give the thief work for WORTH_NS, on average of
 * at least STOLEN_LEAST. A turn of more than LONG_TURN_NS is worth moving, whatever a thief has found before. */
enum { WORTH_NS = 2000, STOLEN_LEAST = 32, LONG_TURN_NS = 10000 };

static void placement_set(struct esi_scheduler *s, enum esi_placement_state state)
{
    /* relaxed: see esi_placement_keeps(). Other cores read this line, so it is written only for a change. */
    if (atomic_load_explicit(&s->placement.state, memory_order_relaxed) != state)
        atomic_store_explicit(&s->placement.state, state, memory_order_relaxed);
}

static void placement_share(struct esi_scheduler *s)
{
    placement_set(s, ESI_PLACEMENT_SHARES);
    s->placement.offer_ns = 0;
    s->placement.giver = NULL;
}

/* Rule 3. Any thread. relaxed: as above. */
static void placement_presume_talkative(struct esi_scheduler *s)
{
    uint32_t state = ESI_PLACEMENT_SHARES;
    if (atomic_load_explicit(&s->placement.state, memory_order_relaxed) == state)
        atomic_compare_exchange_strong_explicit(&s->placement.state, &state, ESI_PLACEMENT_KEEPS,
                                                memory_order_relaxed, memory_order_relaxed);
}

static void placement_count_anew(struct esi_scheduler *s, uint64_t now_ns)
{
    s->placement.messages = s->placement.taken = 0;
    s->placement.picks = atomic_load_explicit(&s->picks, memory_order_relaxed);
    s->placement.since_ns = now_ns;
}

static bool placement_is_talkative(struct esi_scheduler *s, uint64_t now_ns)
{
    struct esi_placement *p = &s->placement;
    const uint64_t time_ns = now_ns - p->since_ns;
    /* relaxed: the holder's own count, and a hint. */
    const uint32_t picks = atomic_load_explicit(&s->picks, memory_order_relaxed) - p->picks;
    /* On one core both counts are of the same messages. */
    const uint32_t messages = p->messages > p->taken ? p->messages : p->taken;
    return time_ns <= (uint64_t)messages * MESSAGE_NS ||
           (now_ns < atomic_load_explicit(&p->no_gain_ns, memory_order_relaxed) &&
            time_ns <= (uint64_t)picks * LONG_TURN_NS);
}

/* Has the offer that this scheduler took brought all the work of its giver? relaxed: a hint. */
static bool placement_got_all(struct esi_scheduler *s)
{
    struct esi_scheduler *giver = s->placement.giver;
    s->placement.giver = NULL;
    return giver && atomic_load_explicit(&giver->is_idle, memory_order_relaxed);
}

void esi_placement_judge(struct esi_scheduler *s, uint64_t now_ns)
{
    struct esi_placement *p = &s->placement;
    if (now_ns - p->since_ns < JUDGE_NS)
        return;
    if (esi_node.spreads || !placement_is_talkative(s, now_ns)) {
        placement_share(s);
    } else if (now_ns >= p->offer_ns) {
        const bool is_one_group = p->offer_ns && placement_got_all(s);
        placement_set(s, p->offer_ns && !is_one_group ? ESI_PLACEMENT_OFFERS : ESI_PLACEMENT_KEEPS);
        p->offer_ns = now_ns + (is_one_group ? ONE_GROUP_NS : OFFER_NS);
    }
    placement_count_anew(s, now_ns);
}

void esi_placement_rest(struct esi_scheduler *s, uint64_t now_ns)
{
    placement_share(s);
    placement_count_anew(s, now_ns);
}

void esi_placement_stole(struct esi_scheduler *s, struct esi_scheduler *victim, int count, uint64_t now_ns)
{
    s->placement.victim = victim;
    s->placement.stolen += (uint64_t)count;
    s->placement.steal_ns = now_ns;
    if (esi_placement_keeps(victim) && !esi_scheduler_starves(victim)) { /* the loot was an offer */
        s->placement.giver = victim;
        s->placement.offer_ns = 0;
        placement_presume_talkative(s);
        placement_count_anew(s, now_ns);
    }
}

void esi_placement_ran_out(struct esi_scheduler *s, uint64_t now_ns)
{
    struct esi_placement *p = &s->placement;
    struct esi_scheduler *victim = p->victim;
    p->victim = NULL;
    p->busy_ns += now_ns - p->steal_ns;
    const bool has_gained = p->busy_ns >= (p->stolen > STOLEN_LEAST ? p->stolen : STOLEN_LEAST) * WORTH_NS;
    if (!has_gained && p->stolen < STOLEN_LEAST)
        return;
    p->busy_ns = p->stolen = 0;
    /* Of several victims the last one is told: mostly the one that is robbed most. relaxed: a hint. */
    if (!has_gained)
        atomic_store_explicit(&victim->placement.no_gain_ns, now_ns + OFFER_NS, memory_order_relaxed);
}

int esi_placement_take_offer(struct esi_scheduler *s, int most)
{
    uint32_t state = ESI_PLACEMENT_OFFERS;
    /* relaxed, here and below: the queue has a lock of its own. */
    if (atomic_load_explicit(&s->placement.state, memory_order_relaxed) == ESI_PLACEMENT_SHARES ||
        esi_scheduler_starves(s))
        return most;
    return atomic_compare_exchange_strong_explicit(&s->placement.state, &state, ESI_PLACEMENT_KEEPS,
                                                   memory_order_relaxed, memory_order_relaxed);
}

/* A hint: another thread may write the field now. A worker's memory stays as long as the node runs. */
static __attribute__((noinline, no_sanitize("thread"))) struct esi_worker *
placement_worker_of(const struct esi_process *p)
{
    return ((const volatile struct esi_process *)p)->last_worker;
}

struct esi_scheduler *esi_placement_of_sender(struct esi_scheduler *s)
{
    struct esi_process *receiver = s->placement.receiver;
    s->placement.receiver = NULL;
    if (!receiver || atomic_load_explicit(&s->placement.state, memory_order_relaxed) == ESI_PLACEMENT_SHARES)
        return s;
    struct esi_worker *worker = placement_worker_of(receiver);
    struct esi_scheduler *other = worker ? atomic_load_explicit(&worker->holds, memory_order_relaxed) : NULL;
    /* From a holder that does not come back the process would be stolen again at once. */
    if (!other || other == s || esi_scheduler_starves(other))
        return s;
    placement_presume_talkative(other);
    return other;
}
