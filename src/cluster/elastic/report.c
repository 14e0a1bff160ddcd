/* report.c - the problems, the readiness, the log lines and the status of an elastic service. */
#include "cluster/elastic/report.h"

#include <engset/build.h>
#include <stdio.h>
#include <string.h>
#include <sys/param.h>
#include "base/assert.h"
#include "cluster/elastic/application.h"
#include "cluster/elastic/rules/placement.h"
#include "platform/clock.h"

ES_ATOMS(is_client, is_ready, is_leaving, members, evictions, evicted, active, standby, drained, unleased,
         unheard);

enum { REPEAT_LEASES = 12, TEXT_BYTES = 640 };

/* ---- problems ---- */

enum problem {
    NO_PROBLEM,
    OTHER_MODE,
    OTHER_SHARDS,
    SPLIT,
    NO_STORE,
    NO_SEAT,
    OTHER_APPLICATION,
    OUTRANKED,
    NO_MEMBER
};

static int report_seat_count(const struct esi_member *m)
{
    int count = 0;
    for (int seat = 0; seat < ESI_SEATS; seat++)
        if (m->peers[seat].seat.state == ESI_SEAT_TAKEN)
            count++;
    return count;
}

/* Returns the seat of a living member to which this one yields, or ESI_NO_SEAT. A joiner is also outranked
 * until it has connected, or until a member that has died is evicted. That is no problem. */
static int report_superior(const struct esi_member *m, int64_t now_ns)
{
    if (m->phase != ESI_MEMBER_SEATED || !m->is_outranked)
        return ESI_NO_SEAT;
    const int seat = esi_placement_superior(m, now_ns);
    if (seat == ESI_NO_SEAT || m->peers[seat].unheard_renewals < ESI_UNHEARD_RENEWALS)
        return ESI_NO_SEAT;
    return seat;
}

static bool report_has_contact(const struct esi_member *m, int64_t now_ns)
{
    for (int seat = 0; seat < ESI_SEATS; seat++)
        if (esi_view_has_contact(m, seat, now_ns))
            return true;
    return false;
}

static enum problem problem_find(const struct esi_elastic *e, int64_t now_ns)
{
    const struct esi_member *m = &e->rules.member;
    if (now_ns < e->other_mode.until_ns)
        return OTHER_MODE;
    if (now_ns < e->gossip.mismatch_until_ns)
        return OTHER_SHARDS;
    if (esi_elastic_is_client(e))
        return es_pid_is_none(e->store) && !report_has_contact(m, now_ns) ? NO_MEMBER : NO_PROBLEM;
    if (now_ns < m->split_until_ns)
        return SPLIT;
    if (e->failures.count >= ESI_ELASTIC_FAILURES_MIN)
        return NO_STORE;
    if (m->phase == ESI_MEMBER_OUTSIDE && report_seat_count(m) == ESI_SEATS)
        return NO_SEAT;
    if (esi_elastic_application_find_other(e) != ESI_NO_SEAT)
        return OTHER_APPLICATION;
    return report_superior(m, now_ns) != ESI_NO_SEAT ? OUTRANKED : NO_PROBLEM;
}

static void problem_describe_superior(const struct esi_member *m, int64_t now_ns, char *text, size_t size)
{
    const int seat = report_superior(m, now_ns);
    esi_assert(seat != ESI_NO_SEAT); /* problem_find() has found it at the same `now_ns` */
    const char *name = m->peers[seat].seat.name;
    const char *nameless = es_atom_text(es_am_nonode_nohost);
    if (strcmp(name, nameless) == 0 || strcmp(m->intent.name, nameless) == 0)
        snprintf(text, size,
                 "this node is a standby: another OS process runs the service, and one of the two has no "
                 "node name. Give each a name, or run only one");
    else
        snprintf(text, size,
                 "this node holds no shards: the member %.100s uses the store, but the two cannot reach each "
                 "other. Check the network, the names, the cookie and the certificates",
                 name);
}

static void problem_describe_application(const struct esi_elastic *e, char *text, size_t size)
{
    const int seat = esi_elastic_application_find_other(e);
    esi_assert(seat != ESI_NO_SEAT);
    snprintf(text, size,
             "the member %.100s belongs to the application %.60s, and this one to %.60s, but they share the "
             "service and its data. Unless you are renaming the application, give each its own database",
             e->rules.member.peers[seat].seat.name, es_atom_text(e->application.seats[seat].other),
             es_atom_text(e->application.name));
}

static void problem_describe(const struct esi_elastic *e, enum problem problem, int64_t now_ns, char *text,
                             size_t size)
{
    const struct esi_member *m = &e->rules.member;
    switch (problem) {
    case OTHER_MODE:
        snprintf(text, size,
                 "%.100s runs it without nodes = elastic, so no new member takes shards. Stop that node, or "
                 "give all nodes the same mode: see docs/clusters/services.md",
                 es_atom_text(e->other_mode.node));
        break;
    case OTHER_SHARDS:
        snprintf(text, size, "%.100s has %lld shards, and this node has %d: give all nodes the same .shards",
                 es_atom_text(e->gossip.mismatch), (long long)e->gossip.mismatch_count, m->shard_count);
        break;
    case SPLIT:
        snprintf(text, size,
                 "two database servers confirm commits: %.100s and this node use different ones. Stop the "
                 "former primary",
                 es_atom_text(esi_elastic_node(e, m->split_seat)));
        break;
    case NO_STORE:
        snprintf(text, size, "it cannot renew its lease in the store, and keeps trying: %s",
                 e->failures.cause);
        break;
    case NO_SEAT:
        snprintf(text, size,
                 "it has %d members, which is the limit: run this node with nodes = elastic_client",
                 ESI_SEATS);
        break;
    case OTHER_APPLICATION:
        problem_describe_application(e, text, size);
        if (report_superior(m, now_ns) != ESI_NO_SEAT)
            snprintf(text + strlen(text), size - strlen(text), ". Also, a member is unreachable");
        break;
    case OUTRANKED:
        problem_describe_superior(m, now_ns, text, size);
        break;
    case NO_MEMBER:
        snprintf(text, size, "no member responds to this client: connect the node to one");
        break;
    case NO_PROBLEM:
        break;
    }
}

bool esi_elastic_problem(const struct esi_elastic *e, char *text, size_t size)
{
    const int64_t now_ns = es_now_ns();
    const enum problem problem = problem_find(e, now_ns);
    problem_describe(e, problem, now_ns, text, size);
    return problem != NO_PROBLEM;
}

static bool report_has_settled_peer(const struct esi_member *m, int64_t now_ns)
{
    for (int seat = 0; seat < ESI_SEATS; seat++)
        if (esi_view_has_contact(m, seat, now_ns) && (m->peers[seat].status.flags & ESI_MEMBER_SETTLED))
            return true;
    return false;
}

/* Returns whether an outage of the store has left shards without a holder, and they cannot be claimed yet. A
 * member whose lease has survived does not count them. Otherwise one member that dies together with the
 * database would take all others out of the load balancer. A client can only go by the statuses. */
static bool report_awaits_claims(const struct esi_elastic *e, int64_t now_ns)
{
    const struct esi_member *m = &e->rules.member;
    if (esi_elastic_is_client(e))
        return m->unheld_count == m->shard_count && !report_has_settled_peer(m, now_ns);
    return m->unheld_count > 0 && m->has_lacked_lease && now_ns < esi_view_settled_ns(m);
}

/* Returns why this node is not ready, or NULL. */
static const char *report_unready_cause(const struct esi_elastic *e, int64_t now_ns)
{
    const struct esi_member *m = &e->rules.member;
    if (esi_elastic_is_client(e)) {
        if (!report_has_contact(m, now_ns))
            return "no member is in contact";
    } else if (!esi_view_has_lease(m, now_ns)) {
        return "this node has no lease";
    } else if (m->is_outranked || !m->is_admitted) {
        return "this node waits to hear from the other members";
    }
    if (!m->has_been_complete)
        return "not all shards have had a holder yet";
    if (report_awaits_claims(e, now_ns))
        return "shards have no holder, and can be claimed only 1.5 lease periods after the database has "
               "returned";
    return NULL;
}

bool esi_elastic_is_ready(const struct esi_elastic *e, char *text, size_t size)
{
    const char *cause = report_unready_cause(e, es_now_ns());
    if (cause && !esi_elastic_problem(e, text, size))
        snprintf(text, size, "%s", cause);
    return !cause;
}

/* ---- the log ---- */

static void report_log_evictions(struct esi_elastic *e)
{
    const struct esi_member *m = &e->rules.member;
    esi_assert(e->logged.evictions <= m->eviction_count);
    e->logged.evictions = MAX(e->logged.evictions, m->eviction_count - ESI_EVICTIONS_KEPT);
    for (; e->logged.evictions < m->eviction_count; e->logged.evictions++) {
        const struct esi_eviction *eviction = &m->evictions[e->logged.evictions % ESI_EVICTIONS_KEPT];
        ESI_ELASTIC_LOG(e, ES_LOG_WARNING, "%s%s was evicted: it has not renewed its lease for 1.5 periods",
                        eviction->is_own ? "this node, " : "the member ", eviction->name);
    }
}

/* A client starts without a contact, so that is only a problem of its status. */
static void report_log_problem(struct esi_elastic *e, int64_t now_ns)
{
    char text[TEXT_BYTES];
    const enum problem problem = problem_find(e, now_ns);
    const enum problem before = (enum problem)e->logged.problem;
    if (problem == NO_MEMBER || (problem == before && now_ns < e->logged.problem_ns))
        return;
    e->logged.problem = (int)problem;
    e->logged.problem_ns = now_ns + REPEAT_LEASES * e->rules.member.lease_ns;
    if (problem != NO_PROBLEM) {
        problem_describe(e, problem, now_ns, text, sizeof text);
        const bool is_warning = problem == OUTRANKED || problem == OTHER_APPLICATION;
        ESI_ELASTIC_LOG(e, is_warning ? ES_LOG_WARNING : ES_LOG_ERROR, "%s", text);
    } else if (before == NO_STORE || before == OUTRANKED) {
        ESI_ELASTIC_LOG(e, ES_LOG_NOTICE, "this node %s",
                        before == NO_STORE ? "reaches the store again" : "no longer yields");
    }
}

void esi_elastic_observe(struct esi_elastic *e, int64_t now_ns)
{
    const struct esi_member *m = &e->rules.member;
    esi_assert(e->logged.lapses <= m->lapses);
    report_log_evictions(e);
    if (m->phase == ESI_MEMBER_SEATED && m->has_surveyed && e->logged.id != m->id) {
        e->logged.id = m->id;
        ESI_ELASTIC_LOG(e, ES_LOG_NOTICE, "this node has joined in seat %d, as one of %d members", m->self,
                        report_seat_count(m));
    }
    if (e->logged.lapses != m->lapses)
        ESI_ELASTIC_LOG(e, ES_LOG_WARNING, "%s here: the store has not renewed the lease in time",
                        m->is_singleton ? "stops" : "its shards stop");
    e->logged.lapses = m->lapses;
    report_log_problem(e, now_ns);
}

/* ---- the status ---- */

/* A member knows the others from their seats, and a client from their statuses. */
static bool report_is_member(const struct esi_elastic *e, int seat, int64_t now_ns)
{
    const struct esi_member *m = &e->rules.member;
    if (esi_elastic_is_client(e))
        return esi_view_receives(m, seat, now_ns);
    return m->peers[seat].seat.state == ESI_SEAT_TAKEN;
}

static es_atom report_name(const struct esi_elastic *e, int seat)
{
    if (esi_elastic_is_client(e))
        return esi_elastic_node(e, seat);
    return esi_service_atom(e->rules.member.peers[seat].seat.name);
}

static es_atom report_state(const struct esi_elastic *e, int seat, int64_t now_ns)
{
    const struct esi_member *m = &e->rules.member;
    const int64_t flags = seat == m->self ? e->rules.status.flags : m->peers[seat].status.flags;
    if (!esi_elastic_is_client(e) && esi_view_is_unheard(m, seat, now_ns))
        return unheard;
    if (!(flags & ESI_MEMBER_LEASED))
        return unleased;
    if (flags & ESI_MEMBER_ELIGIBLE)
        return active;
    return flags & ESI_MEMBER_DRAINED ? drained : standby;
}

struct row {
    es_atom node, state;
    int shard_count;
};

/* Writes the members in the order of their names, and returns their number. */
static int report_collect(const struct esi_elastic *e, int64_t now_ns, struct row rows[ESI_SEATS])
{
    const struct esi_member *m = &e->rules.member;
    int shard_counts[ESI_SEATS] = {0}, count = 0;
    for (int shard = 0; shard < m->shard_count; shard++)
        if (m->shards[shard].holder != ESI_NO_SEAT)
            shard_counts[m->shards[shard].holder]++;
    for (int seat = 0; seat < ESI_SEATS; seat++) {
        if (!report_is_member(e, seat, now_ns))
            continue;
        const struct row row = {report_name(e, seat), report_state(e, seat, now_ns), shard_counts[seat]};
        int at = count++;
        for (; at > 0 && strcmp(es_atom_text(rows[at - 1].node), es_atom_text(row.node)) > 0; at--)
            rows[at] = rows[at - 1];
        rows[at] = row;
    }
    return count;
}

/* Returns {Nodes, Voters, Holders, Members, Evicted}, which the caller owns. */
static es_term report_build_lists(const struct esi_elastic *e, int64_t now_ns)
{
    const struct esi_member *m = &e->rules.member;
    struct row rows[ESI_SEATS];
    const int count = report_collect(e, now_ns, rows);
    es_builder *b = es_builder_new();
    es_build_tuple(b);
    es_build_list(b);
    for (int i = 0; i < count; i++)
        es_build(b, rows[i].node);
    es_build_end(b);
    es_build_list(b);
    for (int i = 0; i < count; i++)
        if (!es_atom_equal(rows[i].state, unheard) && !es_atom_equal(rows[i].state, unleased))
            es_build(b, rows[i].node);
    es_build_end(b);
    es_build_list(b);
    for (int i = 0; i < count; i++)
        if (rows[i].shard_count)
            es_build(b, ES_TUPLE(rows[i].node, rows[i].shard_count));
    es_build_end(b);
    es_build_list(b);
    for (int i = 0; i < count; i++)
        es_build(b, ES_TUPLE(rows[i].node, rows[i].state, rows[i].shard_count));
    es_build_end(b);
    es_build_list(b);
    for (int64_t i = m->eviction_count - 1; i >= MAX(m->eviction_count - ESI_EVICTIONS_KEPT, 0); i--) {
        const struct esi_eviction *eviction = &m->evictions[i % ESI_EVICTIONS_KEPT];
        es_build(b, ES_TUPLE(esi_service_atom(eviction->name), (now_ns - eviction->at_ns) / ESI_NS_PER_MS));
    }
    es_build_end(b);
    es_build_end(b);
    return es_builder_finish(b);
}

es_term esi_elastic_describe(const struct esi_elastic *e)
{
    const struct esi_member *m = &e->rules.member;
    const int64_t now_ns = es_now_ns();
    const bool is_moving = m->unheld_count > 0 && esi_placement_successor(m, now_ns) != ESI_NO_SEAT;
    const bool leaves = m->intent.must_leave && (m->phase != ESI_MEMBER_OUTSIDE || is_moving);
    const bool ready = !report_unready_cause(e, now_ns);
    const es_term lists = report_build_lists(e, now_ns);
    /* clang-format off */
    es_literal map = ES_MAP(is_client, esi_elastic_is_client(e),
                            is_ready, ready,
                            is_leaving, leaves,
                            members, es_tuple_get(lists, 3),
                            evictions, m->eviction_count,
                            evicted, es_tuple_get(lists, 4));
    /* clang-format on */
    const es_term result =
        es_keep(ES_TUPLE(es_tuple_get(lists, 0), es_tuple_get(lists, 1), es_tuple_get(lists, 2), map));
    es_drop(lists);
    return result;
}
