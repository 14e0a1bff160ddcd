/* lease.c - decides which node runs a service: see lease.h. */
#include "cluster/service/lease.h"

#include "base/assert.h"

enum { TRIAL_LEASES = 12, BACK_OFF_LEASES = 3, BACK_OFF_DOUBLINGS_MAX = 8 };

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

static bool number_is_stored(const struct esi_lease *l, int64_t number)
{
    return !l->stored || number <= l->stored;
}

static int64_t lease_flags(const struct esi_lease *l, int64_t now_ns)
{
    int64_t flags = 0;
    if (lease_is_held(l))
        flags |= ESI_STATUS_HOLDS;
    if (vote_is_free(l, now_ns) && !l->awaits_disk)
        flags |= ESI_STATUS_FREE;
    if (l->is_eligible)
        flags |= ESI_STATUS_ELIGIBLE;
    if (l->steady_ns && now_ns >= l->steady_ns)
        flags |= ESI_STATUS_STEADY;
    if (now_ns >= l->new_until_ns && now_ns >= l->abstain_until_ns && !l->awaits_disk)
        flags |= ESI_STATUS_VOTES;
    if (l->is_starting)
        flags |= ESI_STATUS_STARTING;
    if (l->is_drained || l->is_leaving)
        flags |= ESI_STATUS_LEAVES;
    return flags;
}

/* ---- the nodes ---- */

bool esi_lease_node_has(const struct esi_lease *l, int node, int64_t flags, int64_t now_ns)
{
    if (node == l->self)
        return (lease_flags(l, now_ns) & flags) == flags;
    return now_ns < l->peers[node].contact_until_ns && (l->peers[node].status.flags & flags) == flags;
}

static bool majority_has(const struct esi_lease *l, int64_t flags, int64_t now_ns)
{
    int count = 0;
    for (int node = 0; node < l->count; node++)
        count += esi_lease_node_has(l, node, flags, now_ns);
    return count > l->count / 2;
}

static bool node_has_latest_state(const struct esi_lease *l, int node)
{
    const int64_t state = node == l->self ? l->state : l->peers[node].status.state;
    return state && state == l->latest;
}

/* Returns the eligible node that has the last copy's state; or else the first steady one; or else the first
 * eligible one. So a node that restarts all the time holds up no other. */
static int lease_preferred(const struct esi_lease *l, int64_t now_ns)
{
    int best = ESI_LEASE_NO_NODE, best_rank = 0;
    for (int node = 0; node < l->count; node++) {
        const bool is_steady = esi_lease_node_has(l, node, ESI_STATUS_STEADY, now_ns);
        const int rank = node_has_latest_state(l, node) ? 3 : 1 + is_steady;
        if (rank > best_rank && esi_lease_node_has(l, node, ESI_STATUS_ELIGIBLE, now_ns)) {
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
        if (node != l->self && esi_lease_node_has(l, node, ESI_STATUS_HOLDS, now_ns) &&
            l->peers[node].status.claim == l->latest)
            return node;
    return ESI_LEASE_NO_NODE;
}

/* ---- moves ----
 *
 * A move has failed if the service is back here before a later copy has run for TRIAL_LEASES. The successor is
 * then in a back-off, which doubles with each failure in a row. */

static bool node_is_in_back_off(const struct esi_lease *l, int node, int64_t now_ns)
{
    return now_ns < l->peers[node].back_off_until_ns;
}

int esi_lease_successor(const struct esi_lease *l, int64_t now_ns)
{
    int best = ESI_LEASE_NO_NODE, best_rank = 0;
    for (int node = 0; node < l->count; node++) {
        if (node == l->self || !esi_lease_node_has(l, node, ESI_STATUS_ELIGIBLE, now_ns))
            continue;
        const bool is_steady = esi_lease_node_has(l, node, ESI_STATUS_STEADY, now_ns);
        const int rank = node_is_in_back_off(l, node, now_ns) ? 1 : 2 + is_steady;
        if (rank > best_rank) {
            best = node;
            best_rank = rank;
        }
    }
    return best;
}

static bool move_is_due(const struct esi_lease *l, int to, int64_t now_ns)
{
    if (l->must_move)
        return true;
    if (node_is_in_back_off(l, to, now_ns) || now_ns < l->rest_until_ns)
        return false;
    return l->is_drained || (to < l->self && esi_lease_node_has(l, to, ESI_STATUS_STEADY, now_ns));
}

static void move_begin(struct esi_lease *l, int to)
{
    if (l->phase == ESI_LEASE_RUNNING)
        lease_go(l, ESI_LEASE_STOPPING);
    l->successor = to;
    l->must_move = false;
    l->move = (struct esi_lease_move){.node = to, .is_on_trial = true};
}

static void move_fail(struct esi_lease *l, int64_t now_ns)
{
    struct esi_lease_peer *peer = &l->peers[l->move.node];
    peer->back_off_until_ns = now_ns + (BACK_OFF_LEASES * l->lease_ns << peer->failures);
    if (peer->failures < BACK_OFF_DOUBLINGS_MAX)
        peer->failures++;
    l->failed_moves++;
    l->move.is_on_trial = false;
}

static void move_follow_trial(struct esi_lease *l, int64_t now_ns)
{
    const int holder = esi_lease_holder(l, now_ns);
    const bool is_elsewhere = holder != ESI_LEASE_NO_NODE && holder != l->self;
    if (esi_lease_node_has(l, l->move.node, ESI_STATUS_LEAVES, now_ns)) {
        l->move.is_on_trial = false;
    } else if (!is_elsewhere || esi_lease_node_has(l, holder, ESI_STATUS_STARTING, now_ns)) {
        l->move.good_ns = 0;
    } else if (!l->move.good_ns) {
        l->move.good_ns = now_ns + TRIAL_LEASES * l->lease_ns;
    } else if (now_ns >= l->move.good_ns) {
        l->move.is_on_trial = false;
        l->peers[holder].failures = 0;
    }
}

/* ---- the voter ---- */

/* The claimant may not hear the node that has the state, as when that state fills the link between them. */
static bool vote_would_lose_state(const struct esi_lease *l, int claimant, int64_t now_ns)
{
    const int preferred = lease_preferred(l, now_ns);
    if (preferred == ESI_LEASE_NO_NODE || node_has_latest_state(l, claimant))
        return false;
    return node_has_latest_state(l, preferred);
}

/* Handles the claim in a status of `from`, or its withdrawal. Returns whether the claim gets the vote. */
static bool vote_on(struct esi_lease *l, int from, const struct esi_lease_status *s, int64_t now_ns)
{
    const bool is_same_node = l->vote.node == from && l->vote.incarnation == s->incarnation;
    const bool is_same_claim = is_same_node && l->vote.number == s->claim;
    if (is_same_node && s->stamp_ns <= l->vote.stamp_ns)
        return false;
    if (is_same_node && !is_same_claim)
        l->vote = (struct esi_lease_vote){.node = ESI_LEASE_NO_NODE};
    if (!s->claim || now_ns < l->abstain_until_ns || !esi_lease_node_has(l, from, 0, now_ns))
        return false;
    if (!number_is_stored(l, s->claim))
        return false;
    /* A holder needs no new number: by I2 no other copy has run since it got its own. */
    const bool is_current = s->flags & ESI_STATUS_HOLDS ? s->claim >= l->latest : s->claim > l->highest;
    if (!is_same_claim && !(vote_is_free(l, now_ns) && is_current))
        return false;
    if (!is_same_claim && !(s->flags & ESI_STATUS_HOLDS) && vote_would_lose_state(l, from, now_ns))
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

/* Returns whether a node has withdrawn its offer of the state `number`, and keeps it for a copy of its own. */
static bool state_is_kept_elsewhere(const struct esi_lease *l, int64_t number)
{
    for (int node = 0; node < l->count; node++)
        if (l->peers[node].status.state == number && l->peers[node].status.claim != number)
            return true;
    return false;
}

static bool state_is_good(const struct esi_lease *l, int64_t now_ns)
{
    if (now_ns >= l->state_until_ns || l->state != l->latest)
        return false;
    return l->is_state_released || !state_is_kept_elsewhere(l, l->state);
}

/* Returns whether the state's sender may still hold the lease, unknown to this node. The state travels on
 * another connection than the statuses, so after a failed start it may overtake all that show its copy. A
 * claim could then win before the release arrives, and its copy would not get the state. */
static bool state_awaits_status(const struct esi_lease *l, int64_t now_ns)
{
    if (!l->state || l->is_state_released)
        return false;
    for (int node = 0; node < l->count; node++) {
        const bool is_in_contact = node != l->self && esi_lease_node_has(l, node, 0, now_ns);
        if (is_in_contact && l->peers[node].status.latest < l->state)
            return true;
    }
    return false;
}

bool esi_lease_on_state(struct esi_lease *l, int64_t number, int64_t now_ns)
{
    if (lease_is_held(l) || number < l->latest || state_is_kept_elsewhere(l, number))
        return false;
    l->state = l->latest = number;
    l->is_state_released = false;
    l->is_state_delivered = false;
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
    if (!number_is_stored(l, status->claim)) /* the caller stores a number above `seen` */
        l->seen = max_of(l->seen, status->claim);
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
    l->is_state_delivered = false;
    if (l->state) {
        l->move.state = l->state;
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

void esi_lease_drain(struct esi_lease *l, bool is_drained)
{
    if (is_drained != l->is_drained)
        l->must_move = is_drained;
    l->is_drained = is_drained;
}

bool esi_lease_must_undo_drain(const struct esi_lease *l, int64_t now_ns)
{
    if (!l->is_drained || l->is_leaving || !majority_has(l, ESI_STATUS_FREE, now_ns))
        return false;
    for (int node = 0; node < l->count; node++) {
        const bool is_in_contact = esi_lease_node_has(l, node, 0, now_ns);
        if (is_in_contact && (node < l->self || !esi_lease_node_has(l, node, ESI_STATUS_LEAVES, now_ns)))
            return false;
    }
    return lease_preferred(l, now_ns) ==
           ESI_LEASE_NO_NODE; /* a drained node may start a copy to save a state */
}

void esi_lease_leave(struct esi_lease *l)
{
    l->is_leaving = true;
    l->must_move = true;
    esi_lease_rest(l, INT64_MAX);
}

void esi_lease_on_not_started(struct esi_lease *l, int origin, int64_t now_ns)
{
    int to = esi_lease_successor(l, now_ns);
    if (origin != l->self &&
        (to == ESI_LEASE_NO_NODE || esi_lease_node_has(l, origin, ESI_STATUS_ELIGIBLE, now_ns)))
        to = origin;
    if (to != ESI_LEASE_NO_NODE)
        move_begin(l, to);
    esi_lease_on_stopped(l, true, now_ns);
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
    if (state_awaits_status(l, now_ns))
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
        if (l->move.is_on_trial)
            move_fail(l, now_ns);
    }
}

static void decide_running(struct esi_lease *l, int64_t now_ns)
{
    const int successor = esi_lease_successor(l, now_ns);
    const bool is_lapsing = now_ns >= lease_stop_ns(l);
    if (!is_lapsing && successor != ESI_LEASE_NO_NODE && move_is_due(l, successor, now_ns))
        move_begin(l, successor);
    else if (is_lapsing || now_ns < l->rest_until_ns)
        lease_go(l, ESI_LEASE_STOPPING);
}

/* If the successor does not confirm the state, this node keeps it for a copy of its own. */
static void decide_offering(struct esi_lease *l, int64_t now_ns)
{
    const struct esi_lease_status *successor = &l->peers[l->successor].status;
    const bool is_confirmed = successor->state == l->claim;
    const bool has_expired = now_ns >= l->expires_ns;
    if (!is_confirmed && !has_expired && now_ns < l->wait_until_ns)
        return;
    if (!has_expired)
        l->release = (struct esi_lease_release){.number = l->claim,
                                                .until_ns = now_ns + l->lease_ns / 8,
                                                .echo_incarnation = successor->incarnation,
                                                .echo_ns = successor->stamp_ns};
    l->is_state_delivered = is_confirmed && !has_expired;
    if (is_confirmed || has_expired)
        l->state = 0;
    else
        state_release(l, now_ns);
    claim_withdraw(l, now_ns);
}

static void decide_eligibility(struct esi_lease *l, int64_t now_ns, int64_t floor)
{
    const bool saves_state = l->state && !lease_is_held(l);
    const bool is_willing = now_ns >= l->rest_until_ns && (!l->is_drained || saves_state);
    l->awaits_disk = !number_is_stored(l, max_of(l->seen + 1, floor));
    l->is_eligible = is_willing && !l->awaits_disk && majority_has(l, 0, now_ns);
    if (!l->is_eligible || l->is_impaired || now_ns < l->abstain_until_ns ||
        !majority_has(l, ESI_STATUS_VOTES, now_ns))
        l->steady_ns = 0;
    else if (!l->steady_ns)
        l->steady_ns = now_ns + vote_duration_ns(l->lease_ns);
}

static void decide_phase(struct esi_lease *l, int64_t now_ns, int64_t floor)
{
    if (l->state && !lease_is_held(l) && !state_is_good(l, now_ns))
        l->state = 0;
    decide_eligibility(l, now_ns, floor);
    if (l->move.is_on_trial)
        move_follow_trial(l, now_ns);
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
    if (now_ns >= l->release.until_ns)
        l->release.number = 0;
    l->stamp_ns = max_of(l->stamp_ns + 1, now_ns);
    decide_phase(l, now_ns, floor);
    while (now_ns >= l->beat_ns || lease_flags(l, now_ns) != l->sent_flags) { /* its own vote may decide */
        const struct esi_lease_status own = {.flags = lease_flags(l, now_ns),
                                             .incarnation = l->incarnation,
                                             .stamp_ns = ++l->stamp_ns,
                                             .claim = l->claim};
        if (vote_on(l, l->self, &own, now_ns))
            l->peers[l->self].vote_ns = own.stamp_ns;
        const unsigned all_nodes = (1U << l->count) - 1;
        plan = (struct esi_lease_plan){.receivers = all_nodes & ~(1U << l->self)};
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
                                 .state = l->state};
    if (to == ESI_LEASE_NO_NODE)
        return s;
    s.echo_incarnation = l->peers[to].status.incarnation;
    s.echo_ns = l->peers[to].status.stamp_ns;
    if (l->release.number && to == l->move.node && l->release.echo_incarnation == s.echo_incarnation) {
        s.released = l->release.number;
        s.echo_ns = l->release.echo_ns;
    }
    if (l->vote.node == to && l->vote.incarnation == s.echo_incarnation) {
        s.vote = l->vote.number;
        s.vote_ns = l->vote.stamp_ns;
    }
    return s;
}
