/* member.c - joins, renews, evicts and swaps the map, by the rules I1 to I6 of member.h. They keep a shard
 * from having two holders, whatever pauses, fails or arrives late.
 *
 * A killed member looks like a paused one, which may wake up and still serve from memory. So each member
 * stops its own shards when its lease ends, and counts that lease from when it *sent* the renewal: the reply
 * may have been delayed for any time (I1). The others count from when they *saw* that renewal, which is
 * later, and wait half a lease more for drifting clocks. They evict by swapping the version that they have
 * watched, so a renewal in between defeats the eviction (I4). After an outage of the database all seats look
 * dead, and the first member to return would evict the others. So its watches start again.
 *
 * A swap that has failed may still commit later. If a member reopened a shard because the map still names it,
 * its own late release could then give that shard to another. So a shard opens only by a new swap, which
 * changes the version that the late one expects (I2). After an error the member cannot know what has
 * committed, or whether it was evicted, and loads everything first (I5).
 *
 * A load of several rows is not a snapshot. If the seats were read before the map, a member that joined and
 * claimed in between would look like a missing owner, and lose shards that it serves (I3).
 *
 * A promoted standby may lack the last claims, and show a shard as free that a member still serves. That
 * member cannot renew on the old server, so its lease runs out. Nobody swaps the map of a new server before
 * then (I6). A plain restart looks the same, which is why running shards continue during that wait. */
#include "cluster/elastic/rules/member.h"

#include <string.h>
#include <sys/param.h>
#include "base/assert.h"
#include "cluster/elastic/rules/placement.h"
#include "platform/clock.h"

enum { SURVEY_LEASES = 12, SPLIT_LEASES = 2, BACKOFF_MIN_MS = 25, BACKOFF_MAX_MS = 500, DOUBLINGS_MAX = 12 };

static int64_t member_beat_ns(const struct esi_member *m)
{
    return m->lease_ns / ESI_BEATS;
}

/* The finalizer of SplitMix64: it derives new ids and pauses from the first id. */
static uint64_t number_mix(uint64_t bits)
{
    bits = (bits ^ bits >> 30) * UINT64_C(0xbf58476d1ce4e5b9);
    bits = (bits ^ bits >> 27) * UINT64_C(0x94d049bb133111eb);
    return bits ^ bits >> 31;
}

static void member_go(struct esi_member *m, enum esi_member_phase phase)
{
    static const bool may[ESI_MEMBER_PHASES][ESI_MEMBER_PHASES] = {
        [ESI_MEMBER_OUTSIDE] = {[ESI_MEMBER_JOINING] = true},
        [ESI_MEMBER_JOINING] = {[ESI_MEMBER_OUTSIDE] = true, [ESI_MEMBER_SEATED] = true},
        [ESI_MEMBER_SEATED] = {[ESI_MEMBER_OUTSIDE] = true, [ESI_MEMBER_LEAVING] = true},
        [ESI_MEMBER_LEAVING] = {[ESI_MEMBER_OUTSIDE] = true},
    };
    esi_assert(may[m->phase][phase]);
    m->phase = phase;
}

void esi_membership_init(struct esi_membership *s)
{
    struct esi_member *m = &s->member;
    esi_assert(m->shard_count > 0 && m->shard_count <= ESI_MAP_SHARDS_MAX);
    esi_assert(m->id > 0);
    m->self = ESI_NO_SEAT;
    esi_shard_map_decode(0, (es_bin){0}, m->shard_count, &m->map);
    for (int shard = 0; shard < m->shard_count; shard++)
        m->shards[shard].holder = ESI_NO_SEAT;
}

/* ---- the shards ---- */

static void shard_kill(struct esi_member_shard *shard, int64_t now_ns)
{
    if (shard->phase == ESI_SHARD_CLOSED)
        return;
    shard->phase = ESI_SHARD_STOPPING;
    shard->expires_ns = MIN(shard->expires_ns, now_ns);
}

static void member_kill_shards(struct esi_member *m, int64_t now_ns)
{
    for (int shard = 0; shard < m->shard_count; shard++)
        shard_kill(&m->shards[shard], now_ns);
}

static void member_stop_lapsing_shards(struct esi_member *m, int64_t now_ns)
{
    bool has_lapsed = false;
    for (struct esi_member_shard *shard = m->shards; shard < m->shards + m->shard_count; shard++) {
        if (shard->phase != ESI_SHARD_OPEN || now_ns < shard->expires_ns - member_beat_ns(m))
            continue;
        shard->phase = ESI_SHARD_STOPPING;
        has_lapsed = true;
    }
    if (has_lapsed)
        m->lapses++;
}

void esi_membership_on_stopped(struct esi_membership *s, int shard)
{
    esi_assert(s->member.shards[shard].phase != ESI_SHARD_CLOSED);
    s->member.shards[shard].phase = ESI_SHARD_CLOSED;
}

/* ---- the seats ---- */

static void peer_watch(struct esi_member_peer *peer, int64_t version, int64_t now_ns)
{
    peer->watched_version = version;
    peer->watched_since_ns = now_ns;
}

/* While this member could not commit, the others may not have been able to either. */
static void member_note_progress(struct esi_member *m, int64_t now_ns)
{
    if (now_ns - m->progress_ns >= m->lease_ns / 2) {
        for (int seat = 0; seat < ESI_SEATS; seat++)
            m->peers[seat].watched_since_ns = now_ns;
    }
    m->progress_ns = now_ns;
}

static void member_set_seat(struct esi_member *m, int index, const struct esi_seat *seat, int64_t now_ns)
{
    struct esi_seat *known = &m->peers[index].seat;
    if (known->state == ESI_SEAT_TAKEN && seat->state == ESI_SEAT_EVICTED && seat->id == known->id) {
        struct esi_eviction *eviction = &m->evictions[m->eviction_count++ % ESI_EVICTIONS_KEPT];
        eviction->at_ns = now_ns;
        eviction->is_own = seat->id == m->id;
        memcpy(eviction->name, seat->name, sizeof eviction->name);
    }
    if (seat->id != known->id)
        m->peers[index].unheard_renewals = 0;
    *known = *seat;
}

static void membership_sit(struct esi_membership *s)
{
    member_go(&s->member, ESI_MEMBER_SEATED);
    s->member.has_surveyed = false; /* another member may have joined since the last load */
}

static void membership_give_up_id(struct esi_membership *s, int64_t now_ns)
{
    struct esi_member *m = &s->member;
    if (m->phase != ESI_MEMBER_JOINING && s->status.id == m->id) {
        s->status.serial++;
        s->status.flags = ESI_MEMBER_LEFT;
        s->status.state = 0;
        memset(s->status.served, 0, sizeof s->status.served);
        s->must_send = true;
    }
    member_go(m, ESI_MEMBER_OUTSIDE);
    member_kill_shards(m, now_ns);
    m->self = ESI_NO_SEAT;
    m->id = (int64_t)(number_mix((uint64_t)m->id + 1) % ESI_MEMBER_VALUE_MAX) + 1;
    m->expires_ns = 0;
    s->seat_version = s->map_version = 0;
}

/* ---- statuses ---- */

bool esi_member_status_is_valid(const struct esi_member_status *status)
{
    const int64_t values[] = {status->id,           status->order,       status->serial, status->flags,
                              status->seat_version, status->map_version, status->latest, status->state};
    for (size_t i = 0; i < sizeof values / sizeof *values; i++)
        if (values[i] < 0 || values[i] > ESI_MEMBER_VALUE_MAX)
            return false;
    if (status->seat < 0 || status->seat >= ESI_SEATS)
        return false;
    return status->lease_ms > 0 && status->lease_ms <= ESI_SEAT_LEASE_MAX_MS;
}

/* An evicted member that lacks the store may still send, beside the one that has its seat now. */
static bool status_is_news(const struct esi_member *m, const struct esi_member_status *status, int64_t now_ns)
{
    const int seat = (int)status->seat;
    const struct esi_member_status *last = &m->peers[seat].status;
    if (seat == m->self)
        return false;
    if (status->id == last->id)
        return status->serial > last->serial;
    return status->order > last->order || !esi_view_receives(m, seat, now_ns);
}

/* One status does not show when its renewal was made. Two that have both come on this timeline do. */
static bool status_shows_foreign_renewal(const struct esi_member *m, const struct esi_member_status *status)
{
    const struct esi_member_peer *peer = &m->peers[status->seat];
    if (m->timeline <= 0 || status->timeline <= 0 || status->timeline == m->timeline)
        return false;
    if (peer->status.id != status->id || peer->status.timeline != status->timeline)
        return false;
    return peer->received_ns > m->timeline_since_ns && status->seat_version > peer->status.seat_version;
}

bool esi_membership_on_status(struct esi_membership *s, uint64_t node, const struct esi_member_status *status,
                              int64_t now_ns)
{
    struct esi_member *m = &s->member;
    struct esi_member_peer *peer = &m->peers[status->seat];
    if (!status_is_news(m, status, now_ns))
        return false;
    if (status_shows_foreign_renewal(m, status)) { /* I6 */
        m->waiting_since_ns = now_ns;
        m->split_seat = (int)status->seat;
        if (!m->foreign_renewal_ns)
            m->foreign_renewal_ns = now_ns;
    }
    if (status->timeline == m->timeline && status->seat_version > peer->watched_version)
        peer_watch(peer, status->seat_version, now_ns);
    if (status->id != peer->status.id || (status->flags & ESI_MEMBER_LEFT))
        esi_set_add(s->stale, (int)status->seat);
    if (status->map_version != peer->status.map_version)
        s->reported_version = MAX(s->reported_version, status->map_version);
    m->latest = MAX(m->latest, status->latest);
    peer->status = *status;
    peer->node = node;
    peer->received_ns = now_ns;
    return true;
}

/* ---- the result of a load ---- */

/* If the wait for the last change has not ended, its lease still counts: that server may lack its seat. */
static void membership_change_timeline(struct esi_membership *s, int64_t timeline, int64_t now_ns)
{
    struct esi_member *m = &s->member;
    const int64_t awaited_ns = now_ns < esi_view_settled_ns(m) ? m->former_lease_ns : 0;
    const int64_t longest_ns = esi_view_longest_lease_ns(m);
    m->former_lease_ns = MAX(awaited_ns, longest_ns);
    m->timeline = timeline;
    m->timeline_since_ns = m->waiting_since_ns = now_ns;
    m->foreign_renewal_ns = 0;
    s->seat_version = s->map_version = 0;
    memset(s->fenced_versions, 0, sizeof s->fenced_versions);
    for (int seat = 0; seat < ESI_SEATS; seat++)
        peer_watch(&m->peers[seat], 0, now_ns);
}

/* A status may have overtaken the load. Otherwise a lower version means that the store was restored.
 *
 * A renewal counts towards yielding also if a status has reported it, since the link may work in one
 * direction. It counts only here, where the seat's rank is current. */
static void member_on_seat_loaded(struct esi_member *m, int index, const struct esi_seat *seat,
                                  int64_t sent_ns, int64_t now_ns)
{
    struct esi_member_peer *peer = &m->peers[index];
    const bool has_renewed = seat->version > peer->seat.version;
    const bool is_news = seat->version > peer->watched_version;
    const bool is_restored = seat->version < peer->watched_version && peer->watched_since_ns < sent_ns;
    member_set_seat(m, index, seat, now_ns);
    if (is_news || is_restored)
        peer_watch(peer, seat->version, now_ns);
    if (has_renewed)
        esi_placement_on_renewal(m, index, now_ns);
    const bool has_owner = seat->state == ESI_SEAT_TAKEN && seat->id == m->map.ids[index];
    if (m->map.ids[index] && !has_owner) /* I3 */
        esi_set_add(m->gone, index);
}

/* A join that has not committed yet may still do so. Another swap of the same seat voids it. */
static void membership_check_own_seat(struct esi_membership *s, int64_t now_ns)
{
    struct esi_member *m = &s->member;
    const struct esi_seat *seat = &m->peers[m->self].seat;
    const bool is_taken = seat->state == ESI_SEAT_TAKEN;
    const bool is_own = is_taken && seat->id == m->id;
    if (is_own && m->phase == ESI_MEMBER_JOINING)
        membership_sit(s);
    else if (!is_own &&
             (m->phase != ESI_MEMBER_JOINING || is_taken || seat->id == m->id || m->intent.must_leave))
        membership_give_up_id(s, now_ns);
}

/* Returns whether the map names an owner that is neither gone nor in its seat, as far as this member has
 * loaded it. */
static bool member_lacks_owner(const struct esi_member *m, int index)
{
    const struct esi_seat *seat = &m->peers[index].seat;
    return m->map.ids[index] && (seat->state != ESI_SEAT_TAKEN || seat->id != m->map.ids[index]);
}

static bool request_is_survey(const struct esi_member_request *request)
{
    for (size_t i = 0; i < sizeof request->seats; i++)
        if (request->seats[i] != UINT8_MAX)
            return false;
    return true;
}

void esi_membership_on_loaded(struct esi_membership *s, int64_t timeline, const struct esi_shard_map *map,
                              const struct esi_seat *seats, int64_t now_ns)
{
    struct esi_member *m = &s->member;
    const struct esi_member_request *request = &s->request;
    esi_assert(request->kind == ESI_ASK_LOAD);
    esi_assert(map->shard_count == m->shard_count);
    s->request.kind = ESI_ASK_NOTHING;
    /* An upgrade replaces the connection without an error. All rows must be loaded again then, too (I5). */
    m->is_connected = timeline == m->timeline || request_is_survey(request);
    if (timeline != m->timeline)
        membership_change_timeline(s, timeline, now_ns);
    m->map = *map;
    m->latest = MAX(m->latest, map->last);
    memset(m->gone, 0, sizeof m->gone);
    for (int seat = 0; seat < ESI_SEATS; seat++) {
        if (esi_set_has(request->seats, seat))
            member_on_seat_loaded(m, seat, &seats[seat], request->sent_ns, now_ns);
        else if (member_lacks_owner(m, seat))
            esi_set_add(s->stale, seat);
    }
    if (m->self != ESI_NO_SEAT && esi_set_has(request->seats, m->self))
        membership_check_own_seat(s, now_ns);
    if (request_is_survey(request))
        m->has_surveyed = true;
    if (m->phase == ESI_MEMBER_OUTSIDE)
        member_note_progress(m, now_ns);
    for (int shard = 0; shard < m->shard_count; shard++)
        if (!esi_view_owns(m, shard)) /* I5 */
            shard_kill(&m->shards[shard], now_ns);
}

/* ---- the result of a swap ---- */

/* This server has confirmed a commit after another has. */
static void member_on_split(struct esi_member *m, int64_t now_ns)
{
    m->foreign_renewal_ns = 0;
    m->split_until_ns = now_ns + SPLIT_LEASES * m->lease_ns;
    if (m->map.timeline != m->timeline)
        member_kill_shards(m, now_ns);
}

static void membership_on_renewed(struct esi_membership *s, int64_t now_ns)
{
    struct esi_member *m = &s->member;
    const int64_t sent_ns = s->request.sent_ns;
    if (m->phase == ESI_MEMBER_JOINING)
        membership_sit(s);
    member_note_progress(m, now_ns);
    s->seat_version = m->peers[m->self].seat.version;
    s->renew_ns = sent_ns + member_beat_ns(m);
    m->expires_ns = sent_ns + m->lease_ns; /* I1 */
    if (m->foreign_renewal_ns && sent_ns >= m->foreign_renewal_ns)
        member_on_split(m, now_ns);
    for (struct esi_member_shard *shard = m->shards; shard < m->shards + m->shard_count; shard++)
        if (shard->phase != ESI_SHARD_CLOSED && now_ns < shard->expires_ns)
            shard->expires_ns = m->expires_ns;
}

static void membership_on_seat_swapped(struct esi_membership *s, es_bin bytes, int64_t now_ns)
{
    struct esi_member *m = &s->member;
    const int index = s->request.row;
    struct esi_seat seat;
    const bool is_valid = esi_seat_decode(s->request.version + 1, bytes, &seat);
    esi_assert(is_valid);
    member_set_seat(m, index, &seat, now_ns);
    peer_watch(&m->peers[index], seat.version, now_ns);
    if (index != m->self)
        esi_set_add(s->stale, index); /* I3 needs the map first */
    else if (m->phase == ESI_MEMBER_LEAVING)
        membership_give_up_id(s, now_ns);
    else
        membership_on_renewed(s, now_ns);
}

static void membership_on_map_swapped(struct esi_membership *s, es_bin bytes, int64_t now_ns)
{
    struct esi_member *m = &s->member;
    const int64_t last = m->map.last;
    const bool is_valid = esi_shard_map_decode(s->request.version + 1, bytes, m->shard_count, &m->map);
    esi_assert(is_valid);
    memset(m->gone, 0, sizeof m->gone);
    m->latest = MAX(m->latest, m->map.last);
    s->map_version = m->map.version;
    s->refusals = 0;
    if (!m->is_eligible || !esi_view_has_lease(m, now_ns)) /* I2 */
        return;
    for (int index = 0; index < m->shard_count; index++) {
        if (!esi_set_has(s->claimed, index))
            continue;
        esi_assert(m->shards[index].phase == ESI_SHARD_CLOSED);
        m->shards[index] = (struct esi_member_shard){
            .phase = ESI_SHARD_OPEN, .number = m->map.last, .expires_ns = m->expires_ns, .holder = m->self};
        m->claimed_after = last;
    }
}

void esi_membership_on_swapped(struct esi_membership *s, int64_t fence, int64_t now_ns)
{
    struct esi_member_request *request = &s->request;
    esi_assert(request->kind == ESI_ASK_SWAP);
    request->kind = ESI_ASK_NOTHING;
    s->failures = 0;
    esi_member_row_set_fence(request->bytes, fence);
    if (request->row == ESI_MAP_ROW)
        membership_on_map_swapped(s, es_bytes(request->bytes, request->size), now_ns);
    else
        membership_on_seat_swapped(s, es_bytes(request->bytes, request->size), now_ns);
}

/* Returns a random pause of up to 2^count ms, so that the members that contend for a row spread out. */
static int64_t member_draw_pause_ns(const struct esi_member *m, int count, int64_t now_ns)
{
    const int64_t limit_ns = MIN(ESI_NS_PER_MS << MIN(count, DOUBLINGS_MAX), member_beat_ns(m) / 2);
    return (int64_t)(number_mix((uint64_t)(m->id ^ now_ns)) % (uint64_t)limit_ns);
}

void esi_membership_on_refused(struct esi_membership *s, bool is_fenced, int64_t now_ns)
{
    struct esi_member_request *request = &s->request;
    esi_assert(request->kind == ESI_ASK_SWAP);
    request->kind = ESI_ASK_NOTHING;
    s->fenced_versions[request->row] = is_fenced ? request->version + 1 : 0;
    if (request->row == ESI_MAP_ROW)
        s->is_map_stale = true;
    else
        esi_set_add(s->stale, request->row);
    if (request->row == s->member.self) {
        s->failures = MIN(s->failures + 1, DOUBLINGS_MAX);
        s->retry_ns = now_ns + member_draw_pause_ns(&s->member, s->failures, now_ns);
    } else {
        s->refusals = MIN(s->refusals + 1, DOUBLINGS_MAX);
        s->contend_ns = now_ns + member_draw_pause_ns(&s->member, s->refusals, now_ns);
    }
}

void esi_membership_on_failed(struct esi_membership *s, int64_t now_ns)
{
    esi_assert(s->request.kind != ESI_ASK_NOTHING);
    const int64_t pause_ms = MIN((int64_t)BACKOFF_MIN_MS << s->failures, BACKOFF_MAX_MS);
    s->request.kind = ESI_ASK_NOTHING;
    s->member.is_connected = false;
    s->retry_ns = now_ns + MIN(pause_ms * ESI_NS_PER_MS, member_beat_ns(&s->member) / 2);
    s->failures = MIN(s->failures + 1, DOUBLINGS_MAX);
}

/* ---- requests: each function returns whether it has made one ---- */

/* The statuses of a member on the same timeline keep its watch current, so its seat need not be loaded. */
static bool member_must_load_seat(const struct esi_member *m, int index, int64_t now_ns)
{
    const struct esi_member_peer *peer = &m->peers[index];
    if (member_lacks_owner(m, index) || esi_view_is_unheard(m, index, now_ns))
        return true;
    return index != m->self && peer->seat.state == ESI_SEAT_TAKEN &&
           now_ns - peer->watched_since_ns >= peer->seat.lease_ms * ESI_NS_PER_MS * 3 / 8;
}

/* A member that waits for its admission loads all seats. Otherwise it could see the last holder that it knows
 * leave, and not the successor. */
static bool membership_request_load(struct esi_membership *s, int64_t now_ns)
{
    const struct esi_member *m = &s->member;
    const bool is_new = m->phase < ESI_MEMBER_SEATED || !m->has_surveyed || !m->is_admitted;
    const bool is_survey = is_new || !m->is_connected || now_ns >= s->survey_ns;
    s->request.kind = ESI_ASK_LOAD;
    s->request.sent_ns = now_ns;
    memcpy(s->request.seats, s->stale, sizeof s->stale);
    for (int seat = 0; seat < ESI_SEATS; seat++)
        if (is_survey || member_must_load_seat(m, seat, now_ns))
            esi_set_add(s->request.seats, seat);
    memset(s->stale, 0, sizeof s->stale);
    s->is_map_stale = false;
    s->reported_version = 0;
    s->load_ns = now_ns + member_beat_ns(m);
    if (is_survey)
        s->survey_ns = now_ns + SURVEY_LEASES * m->lease_ns;
    return true;
}

/* A raise voids the swaps of all others. So it is made only for a new row, or if the fence has refused this
 * version. */
static bool membership_request_swap(struct esi_membership *s, int row, int64_t version, int64_t now_ns)
{
    s->request.kind = ESI_ASK_SWAP;
    s->request.sent_ns = now_ns;
    s->request.row = row;
    s->request.version = version;
    s->request.must_raise = version == 0 || s->fenced_versions[row] == version + 1;
    return true;
}

static bool membership_request_own_seat(struct esi_membership *s, enum esi_seat_state state, int64_t now_ns)
{
    const struct esi_member *m = &s->member;
    const struct esi_seat *known = &m->peers[m->self].seat;
    struct esi_seat seat = {.fence = known->fence,
                            .state = state,
                            .is_eligible = m->is_eligible,
                            .heard_count = esi_view_heard_count(m, now_ns),
                            .id = m->id,
                            .order = m->order,
                            .lease_ms = m->lease_ns / ESI_NS_PER_MS};
    memcpy(seat.name, m->intent.name, sizeof seat.name);
    s->request.size = esi_seat_encode(&seat, s->request.bytes);
    return membership_request_swap(s, m->self, known->version, now_ns);
}

/* The search begins at a random seat. So joiners seldom collide, and a seat is seldom reused soon. */
static bool membership_request_join(struct esi_membership *s, int64_t now_ns)
{
    struct esi_member *m = &s->member;
    int64_t order = 0;
    for (int i = 0; i < ESI_SEATS; i++) {
        const int seat = (int)((m->id + i) % ESI_SEATS);
        order = MAX(order, m->peers[seat].seat.order);
        if (m->self == ESI_NO_SEAT && m->peers[seat].seat.state != ESI_SEAT_TAKEN)
            m->self = seat;
    }
    if (m->self == ESI_NO_SEAT)
        return false;
    if (m->phase == ESI_MEMBER_OUTSIDE) {
        member_go(m, ESI_MEMBER_JOINING);
        m->order = MIN(order + 1, ESI_MEMBER_VALUE_MAX);
    }
    return membership_request_own_seat(s, ESI_SEAT_TAKEN, now_ns);
}

static bool membership_request_seat_change(struct esi_membership *s, int64_t now_ns)
{
    struct esi_member *m = &s->member;
    if (m->phase < ESI_MEMBER_SEATED)
        return m->intent.must_leave ? membership_request_load(s, now_ns) : membership_request_join(s, now_ns);
    if (m->phase == ESI_MEMBER_SEATED && m->intent.must_leave && m->held_count == 0)
        member_go(m, ESI_MEMBER_LEAVING);
    if (m->phase == ESI_MEMBER_LEAVING)
        return membership_request_own_seat(s, ESI_SEAT_LEFT, now_ns);
    const bool is_urgent = !m->expires_ns || esi_placement_awaits_renewal(m);
    const bool is_due =
        is_urgent || now_ns >= s->renew_ns || m->peers[m->self].seat.is_eligible != m->is_eligible;
    return is_due && membership_request_own_seat(s, ESI_SEAT_TAKEN, now_ns);
}

/* Returns when the member in a seat may be evicted; 0: not with what this member knows. */
static int64_t member_eviction_ns(const struct esi_member *m, int index)
{
    const struct esi_member_peer *peer = &m->peers[index];
    if (index == m->self || peer->seat.state != ESI_SEAT_TAKEN || peer->seat.version != peer->watched_version)
        return 0;
    return peer->watched_since_ns + esi_view_wait_ns(peer->seat.lease_ms * ESI_NS_PER_MS); /* I4 */
}

static bool membership_request_eviction(struct esi_membership *s, int64_t now_ns)
{
    const struct esi_member *m = &s->member;
    if (now_ns - m->progress_ns >= m->lease_ns / 2)
        return false;
    for (int index = 0; index < ESI_SEATS; index++) {
        const int64_t eviction_ns = member_eviction_ns(m, index);
        if (!eviction_ns || now_ns < eviction_ns || esi_set_has(s->stale, index))
            continue;
        struct esi_seat seat = m->peers[index].seat;
        seat.state = ESI_SEAT_EVICTED;
        seat.is_eligible = false;
        s->request.size = esi_seat_encode(&seat, s->request.bytes);
        return membership_request_swap(s, index, seat.version, now_ns);
    }
    return false;
}

static bool set_is_empty(const uint8_t *set, size_t size)
{
    for (size_t i = 0; i < size; i++)
        if (set[i])
            return false;
    return true;
}

/* A swap without changes writes the timeline, so that later joiners need not wait. */
static bool membership_request_map_change(struct esi_membership *s, int64_t now_ns, int64_t floor)
{
    const struct esi_member *m = &s->member;
    struct esi_shard_map map;
    if (!esi_view_has_lease(m, now_ns) || !esi_view_is_settled(m, now_ns)) /* I6 */
        return false;
    const bool has_former_owner = member_lacks_owner(m, m->self) && !esi_set_has(m->gone, m->self);
    const bool lacks_timeline = m->timeline > 0 && m->map.timeline != m->timeline;
    if (!esi_placement_draft(m, now_ns, &map, s->claimed) && !lacks_timeline)
        return false;
    if (s->is_map_stale || s->reported_version > m->map.version || has_former_owner)
        return membership_request_load(s, now_ns);
    map.timeline = m->timeline;
    if (!set_is_empty(s->claimed, sizeof s->claimed))
        map.last = MIN(MAX(m->latest + 1, floor), ESI_MEMBER_VALUE_MAX);
    s->request.size = esi_shard_map_encode(&map, s->request.bytes);
    return membership_request_swap(s, ESI_MAP_ROW, m->map.version, now_ns);
}

/* A member that has its share leaves the map to the next beat, so a move costs few loads. */
static bool membership_must_load(const struct esi_membership *s, int64_t now_ns)
{
    const struct esi_member *m = &s->member;
    if (now_ns >= s->load_ns || !m->has_surveyed || !set_is_empty(s->stale, sizeof s->stale))
        return true;
    if (s->reported_version <= m->map.version)
        return false;
    return esi_placement_is_short(m) || m->intent.state || !esi_view_is_settled(m, now_ns);
}

static bool membership_request(struct esi_membership *s, int64_t now_ns, int64_t floor)
{
    const struct esi_member *m = &s->member;
    if (s->request.kind != ESI_ASK_NOTHING || now_ns < s->retry_ns)
        return false;
    if (m->phase == ESI_MEMBER_OUTSIDE && m->intent.must_leave)
        return false;
    if (!m->is_connected || (m->self != ESI_NO_SEAT && esi_set_has(s->stale, m->self))) /* I5 */
        return membership_request_load(s, now_ns);
    if (membership_request_seat_change(s, now_ns))
        return true;
    if (now_ns < s->contend_ns)
        return false;
    if (membership_request_eviction(s, now_ns) || membership_request_map_change(s, now_ns, floor))
        return true;
    return membership_must_load(s, now_ns) && membership_request_load(s, now_ns);
}

/* ---- decisions ---- */

static int64_t member_flags(const struct esi_member *m, int64_t now_ns)
{
    int64_t flags = m->intent.is_impaired ? ESI_MEMBER_IMPAIRED : 0;
    if (!m->is_connected || !esi_view_has_lease(m, now_ns))
        return flags;
    flags |= ESI_MEMBER_LEASED;
    if (m->is_eligible)
        flags |= ESI_MEMBER_ELIGIBLE;
    if (m->intent.is_drained && !m->intent.is_resting && !m->is_outranked)
        flags |= ESI_MEMBER_DRAINED;
    if (!esi_view_is_settled(m, now_ns))
        return flags;
    return flags | ESI_MEMBER_SETTLED | (esi_placement_is_short(m) ? ESI_MEMBER_SHORT : 0);
}

/* Each renewal changes the status. The time is for when renewals fail. */
static void membership_update_status(struct esi_membership *s, int64_t now_ns)
{
    const struct esi_member *m = &s->member;
    struct esi_member_status status = {.seat = m->self,
                                       .id = m->id,
                                       .order = m->order,
                                       .lease_ms = m->lease_ns / ESI_NS_PER_MS,
                                       .serial = s->status.serial,
                                       .flags = member_flags(m, now_ns),
                                       .timeline = m->timeline,
                                       .seat_version = s->seat_version,
                                       .map_version = s->map_version,
                                       .latest = s->status.latest,
                                       .state = m->intent.state};
    for (int seat = 0; seat < ESI_SEATS; seat++)
        if (esi_view_receives(m, seat, now_ns))
            esi_set_add(status.heard, seat);
    for (int shard = 0; shard < m->shard_count; shard++)
        if (m->shards[shard].phase == ESI_SHARD_OPEN)
            esi_set_add(status.served, shard);
    if (now_ns < s->send_ns && memcmp(&status, &s->status, sizeof status) == 0)
        return;
    status.serial++;
    status.latest = m->latest;
    s->status = status;
    s->send_ns = now_ns + member_beat_ns(m) + member_beat_ns(m) / 4;
    s->must_send = true;
}

static int64_t time_earlier(int64_t next_ns, int64_t time_ns, int64_t now_ns)
{
    return time_ns > now_ns && time_ns < next_ns ? time_ns : next_ns;
}

static int64_t membership_next_ns(const struct esi_membership *s, int64_t now_ns)
{
    const struct esi_member *m = &s->member;
    const int64_t times_ns[] = {s->renew_ns,
                                s->load_ns,
                                s->send_ns,
                                s->retry_ns,
                                s->contend_ns,
                                m->expires_ns - member_beat_ns(m),
                                m->expires_ns - m->lease_ns / 2,
                                esi_view_settled_ns(m),
                                m->intent.stay_until_ns};
    int64_t next_ns = now_ns + member_beat_ns(m);
    for (size_t i = 0; i < sizeof times_ns / sizeof *times_ns; i++)
        next_ns = time_earlier(next_ns, times_ns[i], now_ns);
    for (int seat = 0; seat < ESI_SEATS; seat++)
        next_ns = time_earlier(next_ns, member_eviction_ns(m, seat), now_ns);
    for (const struct esi_member_shard *shard = m->shards; shard < m->shards + m->shard_count; shard++)
        if (shard->free_since_ns)
            next_ns = time_earlier(next_ns, shard->free_since_ns + member_beat_ns(m), now_ns);
    return next_ns;
}

static void member_check(const struct esi_member *m) /* after each decision */
{
    esi_assert((m->phase == ESI_MEMBER_OUTSIDE) == (m->self == ESI_NO_SEAT));
    for (int shard = 0; shard < m->shard_count; shard++) {
        esi_check(m->shards[shard].phase != ESI_SHARD_OPEN || esi_view_owns(m, shard));
        esi_check(m->shards[shard].phase != ESI_SHARD_OPEN || m->shards[shard].expires_ns == m->expires_ns);
    }
}

struct esi_member_plan esi_membership_decide(struct esi_membership *s, int64_t now_ns, int64_t floor)
{
    struct esi_member *m = &s->member;
    struct esi_member_plan plan = {0};
    member_stop_lapsing_shards(m, now_ns);
    if (!esi_view_has_lease(m, now_ns))
        m->has_lacked_lease = true;
    else if (esi_view_is_settled(m, now_ns))
        m->has_lacked_lease = false;
    esi_view_update_shards(m, now_ns);
    esi_placement_decide(m, now_ns);
    esi_view_update_shards(m, now_ns);
    plan.must_request = membership_request(s, now_ns, floor);
    if (m->phase >= ESI_MEMBER_SEATED)
        membership_update_status(s, now_ns);
    plan.must_send = s->must_send;
    s->must_send = false;
    plan.next_ns = membership_next_ns(s, now_ns);
    member_check(m);
    return plan;
}
