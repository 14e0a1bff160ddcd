/* view.c - derives contacts, owners and holders from the rows and the statuses that a member has. */
#include "cluster/elastic/rules/view.h"

#include <sys/param.h>
#include "platform/clock.h"

/* ---- the store ---- */

int64_t esi_view_wait_ns(int64_t lease_ns)
{
    return lease_ns + lease_ns / 2;
}

bool esi_view_has_lease(const struct esi_member *m, int64_t now_ns)
{
    return m->phase == ESI_MEMBER_SEATED && now_ns < m->expires_ns - m->lease_ns / ESI_BEATS;
}

int64_t esi_view_longest_lease_ns(const struct esi_member *m)
{
    int64_t lease_ns = m->lease_ns;
    for (const struct esi_member_peer *peer = m->peers; peer < m->peers + ESI_SEATS; peer++)
        if (peer->seat.state == ESI_SEAT_TAKEN)
            lease_ns = MAX(lease_ns, peer->seat.lease_ms * ESI_NS_PER_MS);
    return lease_ns;
}

int64_t esi_view_settled_ns(const struct esi_member *m)
{
    if (m->map.timeline == m->timeline)
        return 0;
    const int64_t longest_ns = esi_view_longest_lease_ns(m);
    return m->waiting_since_ns + esi_view_wait_ns(MAX(m->former_lease_ns, longest_ns));
}

bool esi_view_is_settled(const struct esi_member *m, int64_t now_ns)
{
    return m->is_connected && now_ns >= esi_view_settled_ns(m);
}

int esi_view_owner(const struct esi_member *m, int shard)
{
    const int owner = (int)m->map.owners[shard];
    return owner == ESI_NO_SEAT || esi_set_has(m->gone, owner) ? ESI_NO_SEAT : owner;
}

bool esi_view_owns(const struct esi_member *m, int shard)
{
    return m->self != ESI_NO_SEAT && esi_view_owner(m, shard) == m->self && m->map.ids[m->self] == m->id;
}

/* ---- the other members ---- */

/* A member sends at its own beat, and a client asks at its own. So the longer lease counts. */
static bool view_has_status_within(const struct esi_member *m, int seat, int beats, int64_t now_ns)
{
    const struct esi_member_peer *peer = &m->peers[seat];
    if (seat == m->self || !peer->received_ns)
        return false;
    const int64_t lease_ns = MAX(m->lease_ns, peer->status.lease_ms * ESI_NS_PER_MS);
    return now_ns - peer->received_ns < beats * (lease_ns / ESI_BEATS);
}

bool esi_view_has_contact(const struct esi_member *m, int seat, int64_t now_ns)
{
    return view_has_status_within(m, seat, ESI_BEATS, now_ns);
}

bool esi_view_receives(const struct esi_member *m, int seat, int64_t now_ns)
{
    return view_has_status_within(m, seat, ESI_BEATS / 2, now_ns) &&
           !(m->peers[seat].status.flags & ESI_MEMBER_LEFT);
}

bool esi_view_hears(const struct esi_member *m, int seat, int64_t now_ns)
{
    if (!esi_view_receives(m, seat, now_ns))
        return false;
    return m->self == ESI_NO_SEAT || esi_set_has(m->peers[seat].status.heard, m->self);
}

int esi_view_heard_count(const struct esi_member *m, int64_t now_ns)
{
    int count = 0;
    for (int seat = 0; seat < ESI_SEATS; seat++)
        if (esi_view_hears(m, seat, now_ns))
            count++;
    return count;
}

bool esi_view_is_unheard(const struct esi_member *m, int seat, int64_t now_ns)
{
    const struct esi_member_peer *peer = &m->peers[seat];
    if (seat == m->self || peer->seat.state != ESI_SEAT_TAKEN)
        return false;
    return !esi_view_hears(m, seat, now_ns) || peer->status.id != peer->seat.id;
}

/* ---- the shards ---- */

/* A late status may still show a shard that another member serves. That one knows a higher number. */
static void view_add_holder(struct esi_member *m, int seat)
{
    const struct esi_member_status *status = &m->peers[seat].status;
    for (int first = 0; first < m->shard_count; first += 8) {
        for (unsigned bits = status->served[first / 8]; bits; bits &= bits - 1) {
            const int shard = first + __builtin_ctz(bits);
            if (shard >= m->shard_count)
                return;
            const int other = m->shards[shard].holder;
            if (other == ESI_NO_SEAT || m->peers[other].status.latest < status->latest)
                m->shards[shard].holder = seat;
        }
    }
}

void esi_view_update_shards(struct esi_member *m, int64_t now_ns)
{
    for (int shard = 0; shard < m->shard_count; shard++)
        m->shards[shard].holder = ESI_NO_SEAT;
    for (int seat = 0; seat < ESI_SEATS; seat++)
        if (esi_view_has_contact(m, seat, now_ns))
            view_add_holder(m, seat);
    m->held_count = m->unheld_count = 0;
    for (int index = 0; index < m->shard_count; index++) {
        struct esi_member_shard *shard = &m->shards[index];
        if (shard->phase == ESI_SHARD_OPEN)
            shard->holder = m->self;
        if (shard->phase != ESI_SHARD_CLOSED)
            m->held_count++;
        if (shard->holder == ESI_NO_SEAT)
            m->unheld_count++;
        const bool is_free = shard->holder == ESI_NO_SEAT && esi_view_owner(m, index) == ESI_NO_SEAT;
        if (!is_free || !m->is_connected)
            shard->free_since_ns = 0;
        else if (!shard->free_since_ns)
            shard->free_since_ns = now_ns;
    }
    if (m->unheld_count == 0)
        m->has_been_complete = true;
}
