/* singleton.c - follows the one shard of a service, and offers and accepts the state of its copy. */
#include "cluster/elastic/rules/singleton.h"

#include <sys/param.h>
#include "base/assert.h"
#include "cluster/elastic/rules/placement.h"

enum { STATE_LEASES = 2, BACK_OFF_LEASES = 3, BACK_OFF_DOUBLINGS_MAX = 8 };

_Static_assert((int)ESI_NO_SEAT == (int)ESI_LEASE_NO_NODE,
               "a service names a seat as it names a listed node");

static void singleton_go(struct esi_singleton *o, enum esi_lease_phase phase)
{
    static const bool may[ESI_LEASE_PHASES][ESI_LEASE_PHASES] = {
        [ESI_LEASE_IDLE] = {[ESI_LEASE_RUNNING] = true},
        [ESI_LEASE_RUNNING] =
            {[ESI_LEASE_IDLE] = true, [ESI_LEASE_STOPPING] = true, [ESI_LEASE_OFFERING] = true},
        [ESI_LEASE_STOPPING] = {[ESI_LEASE_IDLE] = true, [ESI_LEASE_OFFERING] = true},
        [ESI_LEASE_OFFERING] = {[ESI_LEASE_IDLE] = true},
    };
    esi_assert(may[o->phase][phase]);
    o->phase = phase;
}

static void singleton_release(struct esi_singleton *o, struct esi_membership *s, int64_t now_ns)
{
    singleton_go(o, ESI_LEASE_IDLE);
    o->successor = ESI_NO_SEAT;
    o->claim = o->expires_ns = 0;
    o->until_ns = now_ns + STATE_LEASES * s->member.lease_ns;
    esi_membership_on_stopped(s, 0);
}

/* The next attempt to move waits twice as long as the last. */
static void singleton_fail_move(struct esi_singleton *o, const struct esi_member *m, int64_t now_ns)
{
    o->saving_until_ns = now_ns + (BACK_OFF_LEASES * m->lease_ns << o->failures);
    o->failures = MIN(o->failures + 1, BACK_OFF_DOUBLINGS_MAX);
    o->failed_moves++;
}

/* ---- events ---- */

void esi_singleton_drain(struct esi_singleton *o, bool is_drained)
{
    o->is_drained = is_drained;
    o->saving_until_ns = 0;
    o->failures = 0;
}

/* The members of a store without timelines cannot compare theirs. */
bool esi_singleton_on_state(struct esi_singleton *o, const struct esi_member *m, int64_t number,
                            int64_t timeline, int64_t now_ns)
{
    if (o->is_resting || m->shards[0].phase != ESI_SHARD_CLOSED || number < m->latest)
        return false;
    if (timeline != m->timeline && (timeline > 0 || m->timeline >= 0)) /* S2 */
        return false;
    o->state = number;
    o->state_timeline = m->timeline;
    o->until_ns = now_ns + o->hand_over_ns + STATE_LEASES * m->lease_ns;
    o->is_state_delivered = false;
    if (o->is_drained)
        singleton_fail_move(o, m, now_ns);
    return true;
}

void esi_singleton_on_stopped(struct esi_singleton *o, struct esi_membership *s, bool has_state,
                              int64_t now_ns)
{
    o->state = has_state && o->successor != ESI_NO_SEAT ? o->claim : 0;
    o->state_timeline = s->member.timeline;
    o->is_state_delivered = false;
    if (o->state) {
        singleton_go(o, ESI_LEASE_OFFERING);
        o->until_ns = now_ns + o->hand_over_ns;
    } else {
        singleton_release(o, s, now_ns);
    }
}

void esi_singleton_on_not_started(struct esi_singleton *o, struct esi_membership *s, int origin,
                                  int64_t now_ns)
{
    const struct esi_member *m = &s->member;
    const bool has_origin = origin != ESI_NO_SEAT && esi_view_hears(m, origin, now_ns);
    o->successor = esi_placement_successor(m, now_ns);
    if (has_origin && (o->successor == ESI_NO_SEAT || esi_placement_is_able(m, origin, now_ns)))
        o->successor = origin;
    esi_singleton_on_stopped(o, s, true, now_ns);
}

/* ---- decisions ---- */

/* If the successor does not confirm the state, this node keeps it for a copy of its own. */
static void singleton_decide_offering(struct esi_singleton *o, struct esi_membership *s, int64_t now_ns)
{
    const struct esi_member *m = &s->member;
    const bool is_confirmed = m->peers[o->successor].status.state == o->claim;
    if (!is_confirmed && now_ns < o->until_ns && now_ns < m->shards[0].expires_ns)
        return;
    o->is_state_delivered = is_confirmed;
    if (is_confirmed)
        o->state = 0;
    else
        singleton_fail_move(o, m, now_ns);
    singleton_release(o, s, now_ns);
}

void esi_singleton_prepare(struct esi_singleton *o, struct esi_membership *s, int64_t now_ns)
{
    struct esi_member *m = &s->member;
    if (o->phase == ESI_LEASE_OFFERING)
        singleton_decide_offering(o, s, now_ns);
    if (o->phase == ESI_LEASE_IDLE && o->state_timeline != m->timeline) /* S2 */
        o->state = 0;
    if (m->shards[0].phase == ESI_SHARD_CLOSED) {
        if (o->state < m->latest || now_ns >= o->until_ns)
            o->state = 0;
        if (!o->state)
            o->saving_until_ns = 0;
    }
    m->intent.is_drained = o->is_drained && now_ns >= o->saving_until_ns;
    m->intent.is_resting = o->is_resting;
    m->intent.state = m->shards[0].phase == ESI_SHARD_CLOSED ? o->state : 0;
}

void esi_singleton_follow(struct esi_singleton *o, const struct esi_member *m, int64_t now_ns)
{
    const struct esi_member_shard *shard = &m->shards[0];
    if (shard->phase == ESI_SHARD_CLOSED)
        return;
    if (o->phase == ESI_LEASE_IDLE) {
        singleton_go(o, ESI_LEASE_RUNNING);
        o->claim = shard->number;
        o->is_state_delivered = false;
        if (o->state != m->claimed_after) /* S1 */
            o->state = 0;
    }
    o->expires_ns = shard->expires_ns;
    if (o->phase != ESI_LEASE_RUNNING || shard->phase != ESI_SHARD_STOPPING)
        return;
    singleton_go(o, ESI_LEASE_STOPPING);
    const bool is_lapsing = now_ns >= shard->expires_ns - m->lease_ns / ESI_BEATS;
    if (!is_lapsing && (!o->is_resting || o->moves_at_rest))
        o->successor = esi_placement_successor(m, now_ns);
}
