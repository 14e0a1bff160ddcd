/* placement.c - decides who is eligible, what its share is, and which shards it claims and releases. The
 * rules P1 to P8 are in placement.h. A mistake here cannot give a shard two holders, but it can leave calls
 * without a response.
 *
 * Leases come from the database, and calls go from node to node. A member can therefore hold shards that the
 * others cannot reach. One side of a cut link must yield, and both sides must choose the same one without
 * talking. So they compare their seats: who hears more, and then who is older (P3). A dead member is unheard
 * too, and its seat may rank well. Only a seat that is still renewed proves a cut link. A drained member
 * attracts no shards, so it must not win such a comparison (P5).
 *
 * New nodes may reach the database but not the cluster, for example with a wrong cookie. They hear each other,
 * and may outnumber the old ones. If only numbers counted, the old ones would yield a service that works. So a
 * joiner must first hear all that serve (P6). It cannot wait for a dead one forever, since it evicts that one.
 * At a first start no seat is eligible, and no joiner waits.
 *
 * Entities may use a part of their application that starts after their service. A joiner that took shards
 * immediately would crash calls that the old holder could have served (P7). Without another holder it must
 * take them, since the rest of its start may call an entity.
 *
 * A shard serves nobody between its stop and the next claim. So shards move four at a time, and only to a
 * member that asks for them (P2). After a restart of the database nobody may claim for 1.5 leases. A member
 * learns of that restart only at its next request, so it renews once more before it stops its shards (P8). */
#include "cluster/elastic/rules/placement.h"

#include <string.h>
#include <sys/param.h>
#include "base/assert.h"
#include "platform/clock.h"

enum { MOVES_MAX = 4, IMPAIRED_MS = 4000 };

/* Members that join at the same time may get one order. */
static bool age_precedes(int64_t order, int64_t id, int64_t other_order, int64_t other_id)
{
    return order != other_order ? order < other_order : id < other_id;
}

static bool status_is_older(const struct esi_member *m, const struct esi_member_status *status)
{
    return age_precedes(status->order, status->id, m->order, m->id);
}

/* ---- the other members ---- */

/* A swap by this member settles all others on its timeline. */
bool esi_placement_is_able(const struct esi_member *m, int seat, int64_t now_ns)
{
    const struct esi_member_status *status = &m->peers[seat].status;
    if (!esi_view_hears(m, seat, now_ns) || !(status->flags & ESI_MEMBER_ELIGIBLE))
        return false;
    return (status->flags & ESI_MEMBER_SETTLED) || status->timeline == m->timeline;
}

/* Returns whether an able member has the flags `set`, and lacks those of `clear`. */
static bool placement_has_able(const struct esi_member *m, int64_t set, int64_t clear, int64_t now_ns)
{
    for (int seat = 0; seat < ESI_SEATS; seat++)
        if (esi_placement_is_able(m, seat, now_ns) && (m->peers[seat].status.flags & (set | clear)) == set)
            return true;
    return false;
}

int esi_placement_successor(const struct esi_member *m, int64_t now_ns)
{
    const struct esi_member_status *oldest = NULL;
    for (int seat = 0; seat < ESI_SEATS; seat++) {
        const struct esi_member_status *status = &m->peers[seat].status;
        if (!esi_placement_is_able(m, seat, now_ns))
            continue;
        esi_assert(status->seat == seat); /* a status is stored at the seat that it names */
        if (!oldest || age_precedes(status->order, status->id, oldest->order, oldest->id))
            oldest = status;
    }
    return oldest ? (int)oldest->seat : ESI_NO_SEAT;
}

/* ---- yielding ---- */

/* When the store returns for all, some writers connect later than others. So the time counts only under a
 * lease. */
static void placement_watch_writers(struct esi_member *m, int64_t now_ns)
{
    if (!m->intent.is_impaired || !m->is_connected || !esi_view_has_lease(m, now_ns))
        m->impaired_since_ns = 0;
    else if (!m->impaired_since_ns)
        m->impaired_since_ns = now_ns;
}

static bool placement_yields_to_healthy(const struct esi_member *m, int64_t now_ns)
{
    if (!m->impaired_since_ns || now_ns - m->impaired_since_ns < IMPAIRED_MS * ESI_NS_PER_MS)
        return false;
    return placement_has_able(m, 0, ESI_MEMBER_IMPAIRED, now_ns);
}

static bool placement_rests(const struct esi_member *m)
{
    return m->intent.is_resting || m->intent.must_leave;
}

/* Returns whether this member is ineligible whatever its rank. */
static bool placement_abstains(const struct esi_member *m, int64_t now_ns)
{
    return m->intent.is_drained || placement_rests(m) || placement_yields_to_healthy(m, now_ns);
}

static bool seat_outranks(const struct esi_member *m, int index, int heard_count, int64_t now_ns)
{
    const struct esi_seat *seat = &m->peers[index].seat;
    if (!seat->is_eligible || !esi_view_is_unheard(m, index, now_ns))
        return false;
    if (!m->is_admitted || placement_abstains(m, now_ns)) /* no member yields to this one */
        return true;
    if (seat->heard_count != heard_count)
        return seat->heard_count > heard_count;
    return age_precedes(seat->order, seat->id, m->order, m->id);
}

void esi_placement_on_renewal(struct esi_member *m, int seat, int64_t now_ns)
{
    struct esi_member_peer *peer = &m->peers[seat];
    if (esi_view_is_unheard(m, seat, now_ns) && peer->unheard_renewals < ESI_UNHEARD_RENEWALS)
        peer->unheard_renewals++;
}

static void placement_reset_renewals(struct esi_member *m, int64_t now_ns)
{
    const int heard_count = esi_view_heard_count(m, now_ns);
    for (int seat = 0; seat < ESI_SEATS; seat++)
        if (!seat_outranks(m, seat, heard_count, now_ns))
            m->peers[seat].unheard_renewals = 0;
}

/* The renewals tell a member that is cut off from one that has died, and give both sides time to count
 * anew. */
int esi_placement_superior(const struct esi_member *m, int64_t now_ns)
{
    const int heard_count = esi_view_heard_count(m, now_ns);
    const bool needs_proof = m->is_admitted && !m->is_outranked;
    for (int seat = 0; seat < ESI_SEATS; seat++) {
        const bool is_proven = !needs_proof || m->peers[seat].unheard_renewals == ESI_UNHEARD_RENEWALS;
        if (is_proven && seat_outranks(m, seat, heard_count, now_ns))
            return seat;
    }
    return ESI_NO_SEAT;
}

static bool placement_awaits_application(const struct esi_member *m, int64_t now_ns)
{
    if (!m->intent.is_starting || m->has_been_eligible)
        return false;
    for (int seat = 0; seat < ESI_SEATS; seat++)
        if (esi_view_hears(m, seat, now_ns) && (m->peers[seat].status.flags & ESI_MEMBER_ELIGIBLE))
            return true;
    return false;
}

static void placement_decide_eligibility(struct esi_member *m, int64_t now_ns)
{
    if (m->phase != ESI_MEMBER_SEATED || !m->has_surveyed) {
        m->is_outranked = true;
        m->is_eligible = m->is_admitted = false;
        return;
    }
    placement_watch_writers(m, now_ns);
    placement_reset_renewals(m, now_ns);
    m->is_outranked = esi_placement_superior(m, now_ns) != ESI_NO_SEAT;
    if (m->intent.is_prepared && !m->is_outranked)
        m->is_admitted = true;
    const bool is_willing = !placement_abstains(m, now_ns) && !placement_awaits_application(m, now_ns);
    m->is_eligible = m->is_admitted && !m->is_outranked && is_willing;
    if (m->is_eligible)
        m->has_been_eligible = true;
}

/* ---- staying ---- */

static bool placement_has_open_shard(const struct esi_member *m)
{
    for (int shard = 0; shard < m->shard_count; shard++)
        if (m->shards[shard].phase == ESI_SHARD_OPEN)
            return true;
    return false;
}

/* A member without a lease shows no eligibility, but may have it again when the store returns. */
static bool placement_may_have_successor(const struct esi_member *m, int64_t now_ns)
{
    for (int seat = 0; seat < ESI_SEATS; seat++) {
        const int64_t flags = m->peers[seat].status.flags;
        if (esi_view_hears(m, seat, now_ns) &&
            ((flags & ESI_MEMBER_ELIGIBLE) || !(flags & ESI_MEMBER_LEASED)))
            return true;
    }
    return false;
}

static bool placement_has_renewed_at_rest(const struct esi_member *m)
{
    const int64_t sent_ns = m->expires_ns - m->lease_ns;
    return sent_ns >= m->resting_since_ns;
}

bool esi_placement_awaits_renewal(const struct esi_member *m)
{
    return m->is_staying && !placement_has_renewed_at_rest(m);
}

/* Half of the lease is left for a hand-over. The others have the store, so their claims do not wait for this member. */
static bool placement_lacks_store_alone(const struct esi_member *m, int64_t now_ns)
{
    return now_ns >= m->expires_ns - m->lease_ns / 2 && placement_has_able(m, ESI_MEMBER_SETTLED, 0, now_ns);
}

static bool placement_must_stay(const struct esi_member *m, int64_t now_ns)
{
    if (!placement_rests(m) || now_ns >= m->intent.stay_until_ns || !placement_has_open_shard(m))
        return false;
    if (placement_has_renewed_at_rest(m) && esi_view_is_settled(m, now_ns))
        return false;
    return placement_may_have_successor(m, now_ns) && !placement_lacks_store_alone(m, now_ns);
}

static void placement_decide_stay(struct esi_member *m, int64_t now_ns)
{
    if (!placement_rests(m))
        m->resting_since_ns = 0;
    else if (!m->resting_since_ns)
        m->resting_since_ns = now_ns;
    m->is_staying = placement_must_stay(m, now_ns);
}

/* ---- shares ---- */

static int placement_share(const struct esi_member *m, int64_t now_ns)
{
    int able_count = 1, older_count = 0;
    if (!m->is_eligible)
        return 0;
    for (int seat = 0; seat < ESI_SEATS; seat++) {
        if (!esi_placement_is_able(m, seat, now_ns))
            continue;
        able_count++;
        if (status_is_older(m, &m->peers[seat].status))
            older_count++;
    }
    const bool gets_remainder = older_count < m->shard_count % able_count;
    return m->shard_count / able_count + (gets_remainder ? 1 : 0);
}

/* Counts also those that it will open again, after a lapse of its lease. */
static int placement_kept_count(const struct esi_member *m)
{
    int count = 0;
    for (int shard = 0; shard < m->shard_count; shard++)
        if (esi_view_owns(m, shard) && !m->shards[shard].is_surplus)
            count++;
    return count;
}

bool esi_placement_is_short(const struct esi_member *m)
{
    return placement_kept_count(m) < m->share;
}

/* Returns whether a shard that this member has given away is still on its way. */
static bool placement_follow_moves(struct esi_member *m)
{
    bool is_moving = false;
    for (int index = 0; index < m->shard_count; index++) {
        struct esi_member_shard *shard = &m->shards[index];
        if (!esi_view_owns(m, index) && !shard->free_since_ns)
            shard->is_surplus = false;
        if (shard->is_surplus)
            is_moving = true;
    }
    return is_moving;
}

static void placement_stop_surplus(struct esi_member *m)
{
    int count = MIN(placement_kept_count(m) - m->share, MOVES_MAX);
    for (int index = m->shard_count - 1; index >= 0 && count > 0; index--) {
        struct esi_member_shard *shard = &m->shards[index];
        if (shard->phase != ESI_SHARD_OPEN)
            continue;
        shard->phase = ESI_SHARD_STOPPING;
        shard->is_surplus = true;
        count--;
    }
}

static void placement_stop_all(struct esi_member *m)
{
    for (struct esi_member_shard *shard = m->shards; shard < m->shards + m->shard_count; shard++)
        if (shard->phase == ESI_SHARD_OPEN)
            shard->phase = ESI_SHARD_STOPPING;
}

static void placement_check(const struct esi_member *m) /* after each decision */
{
    esi_assert(m->share <= m->shard_count);
    if (m->is_eligible)
        esi_assert(m->phase == ESI_MEMBER_SEATED);
    else
        esi_assert(m->share == 0);
    for (const struct esi_member_shard *shard = m->shards; shard < m->shards + m->shard_count; shard++) {
        if (m->is_singleton)
            esi_assert(!shard->is_surplus); /* P2 */
        if (shard->phase != ESI_SHARD_OPEN)
            continue;
        esi_assert(!shard->is_surplus);
        esi_assert(!placement_rests(m) || m->is_staying);
    }
}

/* A shard that cannot be released yet serves better where it is. */
static void placement_give_up_shards(struct esi_member *m, bool is_moving, int64_t now_ns)
{
    const bool may_release = esi_view_is_settled(m, now_ns);
    if (placement_rests(m) || (may_release && !m->is_eligible))
        placement_stop_all(m);
    else if (may_release && !is_moving && !m->is_singleton &&
             placement_has_able(m, ESI_MEMBER_SHORT, 0, now_ns))
        placement_stop_surplus(m);
}

void esi_placement_decide(struct esi_member *m, int64_t now_ns)
{
    placement_decide_eligibility(m, now_ns);
    placement_decide_stay(m, now_ns);
    m->share = placement_share(m, now_ns);
    const bool is_moving = placement_follow_moves(m);
    if (!m->is_staying)
        placement_give_up_shards(m, is_moving, now_ns);
    placement_check(m);
}

/* ---- the map ---- */

/* Returns how many free shards this member claims without a wait. The state of a singleton goes before the
 * shares. */
static int placement_quota(const struct esi_member *m, int64_t now_ns)
{
    if (m->intent.state && m->intent.state == m->map.last)
        return 1;
    for (int seat = 0; seat < ESI_SEATS; seat++) {
        const int64_t state = m->peers[seat].status.state;
        if (state && state == m->map.last && esi_placement_is_able(m, seat, now_ns))
            return 0;
    }
    return m->share - placement_kept_count(m);
}

bool esi_placement_draft(const struct esi_member *m, int64_t now_ns, struct esi_shard_map *map,
                         uint8_t claimed[ESI_MAP_SHARDS_MAX / 8])
{
    esi_assert(m->phase == ESI_MEMBER_SEATED);
    int quota = placement_quota(m, now_ns);
    bool has_changes = false;
    *map = m->map;
    map->ids[m->self] = m->id;
    memset(claimed, 0, ESI_MAP_SHARDS_MAX / 8);
    for (int index = 0; index < m->shard_count; index++) {
        const struct esi_member_shard *shard = &m->shards[index];
        map->owners[index] = (int8_t)esi_view_owner(m, index);
        if (shard->phase != ESI_SHARD_CLOSED)
            continue;
        const bool is_own = esi_view_owns(m, index);
        const bool is_free = shard->free_since_ns != 0;
        if (is_free)
            esi_assert(map->owners[index] == ESI_NO_SEAT); /* I3 of member.h */
        const bool is_overdue = is_free && now_ns - shard->free_since_ns >= m->lease_ns / ESI_BEATS;
        const bool is_wanted = is_own ? !shard->is_surplus : is_overdue || (is_free && quota > 0);
        if (is_wanted && m->is_eligible) {
            map->owners[index] = (int8_t)m->self;
            esi_set_add(claimed, index);
            quota -= is_own ? 0 : 1;
            has_changes = true;
        } else if (is_own) {
            map->owners[index] = ESI_NO_SEAT;
            has_changes = true;
        }
    }
    return has_changes;
}

bool esi_placement_must_undo_drain(const struct esi_member *m, int64_t now_ns)
{
    if (!m->intent.is_drained || placement_rests(m) || m->is_outranked || !esi_view_has_lease(m, now_ns))
        return false;
    for (int seat = 0; seat < ESI_SEATS; seat++) {
        const struct esi_member_status *status = &m->peers[seat].status;
        if (!esi_view_hears(m, seat, now_ns))
            continue;
        if ((status->flags & ESI_MEMBER_ELIGIBLE) ||
            ((status->flags & ESI_MEMBER_DRAINED) && status_is_older(m, status)))
            return false;
    }
    for (const struct esi_member_shard *shard = m->shards; shard < m->shards + m->shard_count; shard++)
        if (shard->free_since_ns && now_ns - shard->free_since_ns >= m->lease_ns)
            return true;
    return false;
}
