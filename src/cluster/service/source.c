/* source.c - reads a service's lease from the votes or from the elastic member, and passes events to the one
 * in use. */
#include "cluster/service/source.h"

#include "cluster/elastic/rules/placement.h"

/* These fields have the same names and meanings in struct esi_lease and in struct esi_singleton. */
#define SOURCE_VIEW_OF(rules)                                                    \
    ((struct esi_source_view){.phase = (rules)->phase,                           \
                              .successor = (rules)->successor,                   \
                              .is_drained = (rules)->is_drained,                 \
                              .is_state_delivered = (rules)->is_state_delivered, \
                              .claim = (rules)->claim,                           \
                              .expires_ns = (rules)->expires_ns,                 \
                              .state = (rules)->state,                           \
                              .failed_moves = (rules)->failed_moves})

static struct esi_source_view source_view_of_list(const struct esi_lease *l, int64_t now_ns)
{
    struct esi_source_view view = SOURCE_VIEW_OF(l);
    view.self = l->self;
    view.latest = l->latest;
    view.holder = esi_lease_holder(l, now_ns);
    view.is_holder = view.holder == l->self;
    view.knows_holder = l->count > 0;
    return view;
}

static struct esi_source_view source_view_of_member(const struct esi_service *s, int64_t now_ns)
{
    const struct esi_member *m = &s->elastic->rules.member;
    const int other = m->shards[0].holder == m->self ? ESI_NO_SEAT : m->shards[0].holder;
    struct esi_source_view view = SOURCE_VIEW_OF(&s->singleton);
    view.self = m->self;
    view.latest = m->latest;
    view.is_holder = view.phase != ESI_LEASE_IDLE && now_ns < m->shards[0].expires_ns;
    view.holder = view.is_holder ? m->self : other;
    view.knows_holder = true;
    view.is_drained |= s->is_vacating;
    return view;
}

struct esi_source_view esi_source_view(const struct esi_service *s, int64_t now_ns)
{
    return s->elastic ? source_view_of_member(s, now_ns) : source_view_of_list(&s->lease, now_ns);
}

es_pid esi_source_published(const struct esi_service *s, int node)
{
    return s->elastic ? s->elastic->gossip.published[node] : s->peers.published[node];
}

bool esi_source_has_successor(const struct esi_service *s, int64_t now_ns)
{
    if (s->elastic)
        return esi_placement_successor(&s->elastic->rules.member, now_ns) != ESI_NO_SEAT;
    return esi_lease_successor(&s->lease, now_ns) != ESI_LEASE_NO_NODE;
}

/* A drain that is undone after `vacate` ends only that. */
void esi_source_drain(struct esi_service *s, bool is_drained)
{
    if (!s->elastic)
        esi_lease_drain(&s->lease, is_drained);
    else if (s->is_vacating && !is_drained)
        s->is_vacating = false;
    else
        esi_singleton_drain(&s->singleton, is_drained);
}

void esi_source_rest(struct esi_service *s)
{
    if (s->elastic)
        s->is_resting = true;
    else
        esi_lease_rest(&s->lease, INT64_MAX);
}

void esi_source_on_stopped(struct esi_service *s, bool has_state, int64_t now_ns)
{
    if (s->elastic)
        esi_singleton_on_stopped(&s->singleton, &s->elastic->rules, has_state, now_ns);
    else
        esi_lease_on_stopped(&s->lease, has_state, now_ns);
}

void esi_source_on_not_started(struct esi_service *s, int origin, int64_t now_ns)
{
    if (s->elastic)
        esi_singleton_on_not_started(&s->singleton, &s->elastic->rules, origin, now_ns);
    else
        esi_lease_on_not_started(&s->lease, origin, now_ns);
}
