/* lease.c - decides which node runs a service: see lease.h. */
#include "cluster/service/lease.h"

#include "base/assert.h"

static int64_t max_of(int64_t a, int64_t b)
{
    return a > b ? a : b;
}

/* The half lease beyond the holder's is for clocks that drift, and for a kill that is late. */
static int64_t vote_duration_ns(int64_t lease_ns)
{
    return lease_ns + lease_ns / 2;
}

static bool lease_is_held(const struct esi_lease *l)
{
    return l->phase >= ESI_LEASE_RUNNING;
}

static void lease_go(struct esi_lease *l, enum esi_lease_phase phase)
{
    static const bool may[ESI_LEASE_PHASES][ESI_LEASE_PHASES] = {
        [ESI_LEASE_IDLE] = {[ESI_LEASE_CLAIMING] = true},
        [ESI_LEASE_CLAIMING] = {[ESI_LEASE_IDLE] = true, [ESI_LEASE_RUNNING] = true},
        [ESI_LEASE_RUNNING] = {[ESI_LEASE_IDLE] = true, [ESI_LEASE_STOPPING] = true},
        [ESI_LEASE_STOPPING] = {[ESI_LEASE_IDLE] = true, [ESI_LEASE_OFFERING] = true},
        [ESI_LEASE_OFFERING] = {[ESI_LEASE_IDLE] = true},
    };
    esi_assert(may[l->phase][phase]);
    l->phase = phase;
    l->beat_ns = 0;
}

void esi_lease_init(struct esi_lease *l, bool is_alone, int64_t now_ns)
{
    esi_assert(l->count <= ESI_LEASE_NODES_MAX);
    esi_assert(l->self >= 0 && l->self < l->count);
    l->seen = l->highest;
    l->successor = l->vote.node = ESI_LEASE_NO_NODE;
    l->vote.until_ns = l->new_until_ns = is_alone ? 0 : now_ns + vote_duration_ns(l->lease_ns);
}

static bool vote_is_free(const struct esi_lease *l, int64_t now_ns)
{
    return now_ns >= l->vote.until_ns && now_ns >= l->abstain_until_ns;
}

static int64_t lease_flags(const struct esi_lease *l, int64_t now_ns)
{
    return (lease_is_held(l) ? ESI_STATUS_HOLDS : 0) | (vote_is_free(l, now_ns) ? ESI_STATUS_FREE : 0) |
           (l->is_eligible ? ESI_STATUS_ELIGIBLE : 0) |
           (l->steady_ns && now_ns >= l->steady_ns ? ESI_STATUS_STEADY : 0) |
           (now_ns >= l->new_until_ns && now_ns >= l->abstain_until_ns ? ESI_STATUS_VOTES : 0);
}

/* ---- the nodes ---- */

/* Returns whether `node` is this one or in contact with it, and has all `flags`. */
static bool node_has(const struct esi_lease *l, int node, int64_t flags, int64_t now_ns)
{
    if (node == l->self)
        return (lease_flags(l, now_ns) & flags) == flags;
    return now_ns < l->peers[node].contact_until_ns && (l->peers[node].status.flags & flags) == flags;
}

static bool majority_has(const struct esi_lease *l, int64_t flags, int64_t now_ns)
{
    int count = 0;
    for (int node = 0; node < l->count; node++)
        count += node_has(l, node, flags, now_ns);
    return count > l->count / 2;
}

/* Returns the eligible node that has the last copy's state; or else the first steady one; or else the first
 * eligible one. So a node that restarts all the time holds up no other. */
static int lease_preferred(const struct esi_lease *l, int64_t now_ns)
{
    int best = ESI_LEASE_NO_NODE, best_rank = 0;
    for (int node = 0; node < l->count; node++) {
        const int64_t state = node == l->self ? l->state : l->peers[node].status.state;
        const int rank = state && state == l->latest ? 3 : 1 + node_has(l, node, ESI_STATUS_STEADY, now_ns);
        if (rank > best_rank && node_has(l, node, ESI_STATUS_ELIGIBLE, now_ns)) {
            best = node;
            best_rank = rank;
        }
    }
    return best;
}

int esi_lease_holder(const struct esi_lease *l, int64_t now_ns)
{
    if (lease_is_held(l) && now_ns < l->expires_ns)
        return l->self;
    for (int node = 0; node < l->count; node++)
        if (node != l->self && node_has(l, node, ESI_STATUS_HOLDS, now_ns) &&
            l->peers[node].status.claim == l->latest)
            return node;
    return ESI_LEASE_NO_NODE;
}

/* ---- the voter ---- */

/* Handles the claim in a status of `from`, or its withdrawal. Returns whether the claim gets the vote. */
static bool vote_on(struct esi_lease *l, int from, const struct esi_lease_status *s, int64_t now_ns)
{
    const bool is_same_node = l->vote.node == from && l->vote.incarnation == s->incarnation;
    const bool is_same_claim = is_same_node && l->vote.number == s->claim;
    if (is_same_node && s->stamp_ns <= l->vote.stamp_ns)
        return false;
    if (is_same_node && !is_same_claim)
        l->vote = (struct esi_lease_vote){.node = ESI_LEASE_NO_NODE};
    if (!s->claim || now_ns < l->abstain_until_ns || !node_has(l, from, 0, now_ns))
        return false;
    /* A holder needs no new number: by I2 no other copy has run since it got its own. */
    const bool is_current = s->flags & ESI_STATUS_HOLDS ? s->claim >= l->latest : s->claim > l->highest;
    if (!is_same_claim && !(vote_is_free(l, now_ns) && is_current))
        return false;
    l->vote = (struct esi_lease_vote){from, s->incarnation, s->claim, s->stamp_ns,
                                      now_ns + vote_duration_ns(l->lease_ns)};
    l->highest = max_of(l->highest, s->claim);
    return true;
}

/* ---- the state of a copy ----
 *
 * Only the copy directly after its own may get a state. If another one has run in between, the two majorities
 * have a voter in common. That voter has seen the other copy's release, and reports it as `latest`. Or it is
 * still bound: a claim lasts half a lease, so a vote outlasts the start of the copy by a whole lease. Hence a
 * state is good for half a lease from a moment at which the lease of its copy still lasted. */

static void state_release(struct esi_lease *l, int64_t held_ns)
{
    l->is_state_released = true;
    l->state_until_ns = held_ns + l->lease_ns / 2;
}

bool esi_lease_on_state(struct esi_lease *l, int64_t number, int64_t now_ns)
{
    if (lease_is_held(l) || number < l->latest)
        return false;
    l->state = l->latest = number;
    l->is_state_released = false;
    l->state_until_ns = now_ns + l->lease_ns;
    l->beat_ns = 0;
    return true;
}

/* ---- the claim ---- */

static void claim_withdraw(struct esi_lease *l, int64_t next_claim_ns)
{
    lease_go(l, ESI_LEASE_IDLE);
    l->claim = l->expires_ns = 0;
    l->successor = ESI_LEASE_NO_NODE;
    l->wait_until_ns = next_claim_ns;
    for (int node = 0; node < l->count; node++)
        l->peers[node].vote_ns = 0;
}

/* Returns the end of the lease that the votes give; 0: they are no majority. */
static int64_t claim_expiry_ns(const struct esi_lease *l)
{
    int64_t stamp_ns = 0;
    for (int i = 0; i < l->count; i++) {
        int votes = 0;
        for (int k = 0; k < l->count; k++)
            votes += l->peers[k].vote_ns >= l->peers[i].vote_ns;
        if (votes > l->count / 2)
            stamp_ns = max_of(stamp_ns, l->peers[i].vote_ns);
    }
    return stamp_ns ? stamp_ns + l->lease_ns : 0;
}

/* ---- events ---- */

void esi_lease_on_status(struct esi_lease *l, int from, const struct esi_lease_status *status, int64_t now_ns)
{
    esi_assert(from >= 0 && from < l->count && from != l->self);
    struct esi_lease_peer *peer = &l->peers[from];
    if (status->incarnation == peer->status.incarnation && status->stamp_ns <= peer->status.stamp_ns)
        return;
    peer->status = *status;
    l->latest = max_of(l->latest, status->latest);
    l->seen = max_of(l->seen, max_of(status->highest, status->latest));
    if (status->echo_incarnation == l->incarnation) {
        peer->contact_until_ns = status->echo_ns + l->lease_ns;
        if (l->claim && status->vote == l->claim)
            peer->vote_ns = max_of(peer->vote_ns, status->vote_ns);
        if (l->state && status->released == l->state)
            state_release(l, status->echo_ns);
    }
    if (vote_on(l, from, status, now_ns) && !(status->flags & ESI_STATUS_REPLY))
        l->replies |= 1U << from;
}

/* Two lists may each have a majority. So this node does not vote while the other list has one. */
void esi_lease_on_mismatch(struct esi_lease *l, const struct esi_lease_status *status, int64_t lease_ns,
                           int64_t now_ns)
{
    l->seen = max_of(l->seen, max_of(status->highest, status->latest));
    if (status->flags & (ESI_STATUS_HOLDS | ESI_STATUS_ELIGIBLE))
        l->abstain_until_ns =
            max_of(l->abstain_until_ns, now_ns + vote_duration_ns(max_of(lease_ns, l->lease_ns)));
}

void esi_lease_on_stopped(struct esi_lease *l, bool has_state, int64_t now_ns)
{
    esi_assert(l->phase == ESI_LEASE_RUNNING || l->phase == ESI_LEASE_STOPPING);
    l->state = has_state && l->successor != ESI_LEASE_NO_NODE ? l->claim : 0;
    if (l->state) {
        lease_go(l, ESI_LEASE_OFFERING);
        l->wait_until_ns = now_ns + l->hand_over_ns;
    } else {
        claim_withdraw(l, now_ns);
    }
}

void esi_lease_rest(struct esi_lease *l, int64_t until_ns)
{
    l->rest_until_ns = max_of(l->rest_until_ns, until_ns);
}

/* ---- decisions ---- */

static int64_t lease_stop_ns(const struct esi_lease *l)
{
    return l->expires_ns - l->lease_ns / 4;
}

/* A claim that cannot win would only bind votes, so a node first waits until a majority is free. */
static void decide_idle(struct esi_lease *l, int64_t now_ns, int64_t floor)
{
    if (now_ns < l->wait_until_ns || now_ns < l->abstain_until_ns ||
        !majority_has(l, ESI_STATUS_FREE, now_ns) || lease_preferred(l, now_ns) != l->self ||
        esi_lease_holder(l, now_ns) != ESI_LEASE_NO_NODE)
        return;
    lease_go(l, ESI_LEASE_CLAIMING);
    l->claim = l->seen = max_of(l->seen + 1, floor);
    l->wait_until_ns = now_ns + l->lease_ns / 2;
}

/* Two nodes that do not reach each other may split the votes. Each pauses for another time then. */
static void decide_claiming(struct esi_lease *l, int64_t now_ns)
{
    if (now_ns >= l->wait_until_ns || !l->is_eligible || l->latest >= l->claim) {
        claim_withdraw(l, now_ns + (l->self + 1) * (l->lease_ns / 8));
    } else if (claim_expiry_ns(l)) {
        lease_go(l, ESI_LEASE_RUNNING);
        l->expires_ns = claim_expiry_ns(l);
        l->latest = l->claim;
        if (!l->is_state_released)
            l->state = 0;
    }
}

static void decide_running(struct esi_lease *l, int64_t now_ns)
{
    const int preferred = lease_preferred(l, now_ns);
    if (now_ns >= lease_stop_ns(l) || now_ns < l->rest_until_ns) {
        lease_go(l, ESI_LEASE_STOPPING);
    } else if (preferred >= 0 && preferred < l->self && node_has(l, preferred, ESI_STATUS_STEADY, now_ns)) {
        lease_go(l, ESI_LEASE_STOPPING);
        l->successor = preferred;
    }
}

/* If the successor does not confirm the state, this node keeps it for a copy of its own. */
static void decide_offering(struct esi_lease *l, int64_t now_ns)
{
    const bool is_confirmed = l->peers[l->successor].status.state == l->claim;
    const bool has_expired = now_ns >= l->expires_ns;
    if (!is_confirmed && !has_expired && now_ns < l->wait_until_ns)
        return;
    l->released = has_expired ? 0 : l->claim;
    if (is_confirmed || has_expired) {
        l->state = 0;
    } else {
        state_release(l, now_ns);
        l->peers[l->successor].contact_until_ns = 0;
    }
    claim_withdraw(l, now_ns);
}

static void decide_phase(struct esi_lease *l, int64_t now_ns, int64_t floor)
{
    l->is_eligible = now_ns >= l->rest_until_ns && majority_has(l, 0, now_ns);
    if (!l->is_eligible || now_ns < l->abstain_until_ns || !majority_has(l, ESI_STATUS_VOTES, now_ns))
        l->steady_ns = 0;
    else if (!l->steady_ns)
        l->steady_ns = now_ns + vote_duration_ns(l->lease_ns);
    if (!lease_is_held(l) && (now_ns >= l->state_until_ns || l->state != l->latest))
        l->state = 0;
    if (lease_is_held(l) && now_ns < l->expires_ns) /* a later copy: this machine's clock has stood still */
        l->expires_ns = l->latest > l->claim ? now_ns : claim_expiry_ns(l);
    if (l->phase == ESI_LEASE_IDLE)
        decide_idle(l, now_ns, floor);
    else if (l->phase == ESI_LEASE_CLAIMING)
        decide_claiming(l, now_ns);
    else if (l->phase == ESI_LEASE_RUNNING)
        decide_running(l, now_ns);
    else if (l->phase == ESI_LEASE_OFFERING)
        decide_offering(l, now_ns);
}

static int64_t lease_next_ns(const struct esi_lease *l, int64_t now_ns)
{
    const int64_t times_ns[] = {l->vote.until_ns, l->wait_until_ns, lease_stop_ns(l)};
    int64_t next_ns = l->beat_ns;
    for (unsigned i = 0; i < sizeof times_ns / sizeof *times_ns; i++)
        if (times_ns[i] > now_ns && times_ns[i] < next_ns)
            next_ns = times_ns[i];
    return next_ns;
}

struct esi_lease_plan esi_lease_decide(struct esi_lease *l, int64_t now_ns, int64_t floor)
{
    struct esi_lease_plan plan = {.receivers = l->replies, .is_reply = true};
    l->replies = 0;
    l->released = 0;
    l->stamp_ns = max_of(l->stamp_ns + 1, now_ns);
    decide_phase(l, now_ns, floor);
    while (now_ns >= l->beat_ns || lease_flags(l, now_ns) != l->sent_flags) { /* its own vote may decide */
        const struct esi_lease_status own = {.flags = lease_flags(l, now_ns),
                                             .incarnation = l->incarnation,
                                             .stamp_ns = ++l->stamp_ns,
                                             .claim = l->claim};
        if (vote_on(l, l->self, &own, now_ns))
            l->peers[l->self].vote_ns = own.stamp_ns;
        plan = (struct esi_lease_plan){.receivers = ((1U << l->count) - 1) & ~(1U << l->self)};
        l->beat_ns = now_ns + l->lease_ns / 4;
        l->sent_flags = lease_flags(l, now_ns);
        decide_phase(l, now_ns, floor);
    }
    plan.next_ns = lease_next_ns(l, now_ns);
    return plan;
}

struct esi_lease_status esi_lease_status_for(const struct esi_lease *l, const struct esi_lease_plan *plan,
                                             int to)
{
    struct esi_lease_status s = {.flags = l->sent_flags | (plan->is_reply ? ESI_STATUS_REPLY : 0),
                                 .incarnation = l->incarnation,
                                 .stamp_ns = l->stamp_ns,
                                 .claim = l->claim,
                                 .highest = l->highest,
                                 .latest = l->latest,
                                 .state = l->state,
                                 .released = l->released};
    if (to == ESI_LEASE_NO_NODE)
        return s;
    s.echo_incarnation = l->peers[to].status.incarnation;
    s.echo_ns = l->peers[to].status.stamp_ns;
    if (l->vote.node == to && l->vote.incarnation == s.echo_incarnation) {
        s.vote = l->vote.number;
        s.vote_ns = l->vote.stamp_ns;
    }
    return s;
}
