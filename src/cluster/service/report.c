/* report.c - the status of a service, and its warnings: see report.h. */
#include "cluster/service/report.h"

#include <engset/build.h>
#include <engset/global.h>
#include <stdio.h>
#include "cluster/elastic/report.h"
#include "cluster/service/source.h"
#include "term/atom.h"

ES_ATOMS(kind, service, lease_ms, is_drained, shards, held, unheld, unheld_ms, number, moves, failed_moves,
         entities, starting_ms, problem);

enum { TEXT_BYTES = 640 };

/* Returns the node that runs the copy; w 0: none is known. A node that is not listed gets no votes to count, so it
 * goes by the global name, as its calls do. */
static es_atom report_find_holder(const struct esi_service *s, int64_t now_ns)
{
    const struct esi_source_view lease = esi_source_view(s, now_ns);
    if (lease.knows_holder)
        return lease.holder == ESI_LEASE_NO_NODE ? (es_atom){0} : esi_service_node(s, lease.holder);
    const es_pid copy = es_global_whereis(s->config.name);
    if (es_pid_is_none(copy))
        return (es_atom){0};
    return copy.node ? esi_atom_of_index(copy.node) : es_node_name();
}

/* ---- problems: each function writes its text, if there is that problem ---- */

static void problem_of_nodes(const struct esi_service *s, char text[TEXT_BYTES])
{
    const char *settings = s->about->spec->settings;
    if (s->config.lacks_nodes && settings && !es_atom_equal(es_node_name(), es_am_nonode_nohost))
        snprintf(text, TEXT_BYTES,
                 "%s.nodes is not set, so each node runs a copy of its own: set it to elastic, to the list "
                 "of nodes, or to [] if that is intended",
                 settings);
}

static void problem_of_disk(const struct esi_service *s, int64_t now_ns, char text[TEXT_BYTES])
{
    const struct esi_reservation *r = &s->reservation;
    const char *effect = s->lease.awaits_disk ? "votes for no new holder" : "votes for a few more minutes";
    if (r->error[0])
        snprintf(text, TEXT_BYTES, "its number cannot be stored, so this node %s: %s", effect, r->error);
    else if (r->writing && now_ns - r->began_ns >= esi_service_lease_ns(s) / 4)
        snprintf(text, TEXT_BYTES,
                 "the disk is slow: a write of %s has not finished after %lld ms; meanwhile this node %s",
                 s->config.number_file, (long long)((now_ns - r->began_ns) / ESI_NS_PER_MS), effect);
}

static void problem_of_move(const struct esi_service *s, int64_t now_ns, char text[TEXT_BYTES])
{
    const struct esi_lease *l = &s->lease;
    const int64_t wait_ms = (l->peers[l->move.node].back_off_until_ns - now_ns) / ESI_NS_PER_MS;
    if (wait_ms <= 0 || !esi_service_has_copy(s))
        return;
    const bool is_unconfirmed = l->state && l->state == l->move.state;
    const char *cause =
        is_unconfirmed ? "the state has not arrived within .hand_over_ms" : "see that node's log";
    snprintf(text, TEXT_BYTES, "the move to %s has failed, and is not tried again for %lld ms: %s",
             es_atom_text(esi_service_node(s, l->move.node)), (long long)wait_ms, cause);
}

static void problem_of_member_move(const struct esi_service *s, int64_t now_ns, char text[TEXT_BYTES])
{
    const int64_t wait_ms = (s->singleton.saving_until_ns - now_ns) / ESI_NS_PER_MS;
    if (wait_ms > 0 && s->singleton.is_drained)
        snprintf(text, TEXT_BYTES,
                 "its move has failed, so it stays on this drained node for %lld ms: the state has not "
                 "arrived within .hand_over_ms, or the successor could not start",
                 (long long)wait_ms);
}

static void problem_of_list(const struct esi_service *s, int64_t now_ns, char text[TEXT_BYTES])
{
    if (!s->lease.count && !report_find_holder(s, now_ns).w)
        snprintf(text, TEXT_BYTES, "%s is not one of its nodes, and knows of no running copy",
                 es_atom_text(es_node_name()));
    else if (now_ns < s->peers.mismatch_until_ns)
        snprintf(text, TEXT_BYTES, "%s has a different node list or lease: configure all nodes alike",
                 es_atom_text(s->peers.mismatch));
}

/* ---- the log ---- */

static void warn_of_majority(struct esi_service *s, int64_t now_ns)
{
    const struct esi_lease *l = &s->lease;
    const bool has_other_cause = now_ns < l->rest_until_ns || l->is_drained || l->awaits_disk;
    if (!s->report.warn_ns || l->is_eligible || has_other_cause)
        s->report.warn_ns = now_ns + 2 * esi_service_lease_ns(s);
    if (now_ns < s->report.warn_ns)
        return;
    s->report.warn_ns = INT64_MAX;
    ESI_SERVICE_LOG(s, ES_LOG_WARNING, "cannot run here: %s %s", es_atom_text(es_node_name()),
                    l->count ? "cannot reach a majority of its nodes" : "is not one of its nodes");
}

static void warn_of_nodes(struct esi_service *s)
{
    char text[TEXT_BYTES] = "";
    problem_of_nodes(s, text);
    if (!text[0] || s->report.has_warned_of_nodes)
        return;
    s->report.has_warned_of_nodes = true;
    ESI_SERVICE_LOG(s, ES_LOG_WARNING, "%s", text);
}

static void warn_of_disk(struct esi_service *s, int64_t now_ns)
{
    char text[TEXT_BYTES] = "";
    problem_of_disk(s, now_ns, text);
    if (!text[0] || now_ns < s->report.warn_disk_ns)
        return;
    s->report.warn_disk_ns = now_ns + ESI_SERVICE_REPEAT_LEASES * esi_service_lease_ns(s);
    ESI_SERVICE_LOG(s, ES_LOG_WARNING, "%s", text);
}

static void warn_of_move(struct esi_service *s, int64_t now_ns)
{
    char text[TEXT_BYTES] = "";
    const int64_t count = esi_source_view(s, now_ns).failed_moves;
    if (count == s->report.failed_moves)
        return;
    s->report.failed_moves = count;
    if (s->elastic)
        problem_of_member_move(s, now_ns, text);
    else
        problem_of_move(s, now_ns, text);
    if (text[0])
        ESI_SERVICE_LOG(s, ES_LOG_WARNING, "%s", text);
    if (s->lease.is_state_delivered)
        ESI_SERVICE_LOG(s, ES_LOG_WARNING,
                        "the state was dropped: %s received it, and its copy may have served",
                        es_atom_text(esi_service_node(s, s->lease.move.node)));
}

static void report_follow_holder(struct esi_service *s, int64_t now_ns)
{
    const es_atom holder = report_find_holder(s, now_ns);
    if (!holder.w) {
        if (!s->report.unheld_since_ns)
            s->report.unheld_since_ns = now_ns;
        return;
    }
    if (s->report.holder.w && !es_atom_equal(holder, s->report.holder) && !esi_service_is_alone(s))
        s->report.moves++;
    s->report.holder = holder;
    s->report.unheld_since_ns = 0;
}

void esi_service_observe(struct esi_service *s, int64_t now_ns)
{
    report_follow_holder(s, now_ns);
    if (!s->elastic)
        warn_of_majority(s, now_ns);
    warn_of_nodes(s);
    warn_of_disk(s, now_ns);
    warn_of_move(s, now_ns);
}

/* ---- the status ---- */

const char *esi_service_unready_cause(const struct esi_service *s, char *text, size_t size)
{
    const struct esi_lease *l = &s->lease;
    const int64_t now_ns = es_now_ns();
    int votes = 0;
    if (s->is_leaving)
        return "it is stopping";
    if (s->elastic)
        return esi_elastic_is_ready(s->elastic, text, size) ? NULL : text;
    if (!l->count)
        return es_pid_is_none(es_global_whereis(s->config.name)) ? "this node knows of no running copy"
                                                                 : NULL;
    if (!esi_lease_node_has(l, l->self, ESI_STATUS_VOTES, now_ns))
        return "this node does not vote yet";
    for (int node = 0; node < l->count; node++)
        if (esi_lease_node_has(l, node, ESI_STATUS_VOTES, now_ns))
            votes++;
    if (votes <= l->count / 2)
        return "no majority of its nodes is in contact and votes";
    return s->report.holder.w ? NULL : "it has had no holder yet";
}

static es_term status_nodes(const struct esi_service *s, bool only_voters, int64_t now_ns)
{
    const int count = only_voters ? s->lease.count : (int)es_tuple_size(s->config.nodes);
    es_builder *b = es_builder_new();
    es_build_list(b);
    for (int node = 0; node < count; node++)
        if (!only_voters || esi_lease_node_has(&s->lease, node, ESI_STATUS_VOTES, now_ns))
            es_build(b, esi_service_node(s, node));
    es_build_end(b);
    return es_builder_finish(b);
}

/* Returns {Nodes, Voters, Holders, undefined}, as esi_elastic_describe() does, and writes the gravest
 * problem. */
static es_term status_describe_list(const struct esi_service *s, int64_t now_ns, char text[TEXT_BYTES])
{
    problem_of_move(s, now_ns, text); /* a graver one replaces it */
    problem_of_disk(s, now_ns, text);
    problem_of_list(s, now_ns, text);
    problem_of_nodes(s, text);
    const es_atom holder = report_find_holder(s, now_ns);
    const es_term all = status_nodes(s, false, now_ns);
    const es_term voting = status_nodes(s, true, now_ns);
    es_literal holding = holder.w ? ES_LIST(ES_TUPLE(holder, 1)) : ES_NIL;
    const es_term lists = es_keep(ES_TUPLE(all, voting, holding, es_am_undefined));
    es_drop(voting);
    es_drop(all);
    return lists;
}

static es_term status_describe_members(const struct esi_service *s, int64_t now_ns, char text[TEXT_BYTES])
{
    if (!esi_elastic_problem(s->elastic, text, TEXT_BYTES))
        problem_of_member_move(s, now_ns, text);
    return esi_elastic_describe(s->elastic);
}

es_term esi_service_status(const struct esi_service *s, int64_t now_ns)
{
    char text[TEXT_BYTES] = "";
    const struct esi_source_view lease = esi_source_view(s, now_ns);
    const es_term lists =
        s->elastic ? status_describe_members(s, now_ns, text) : status_describe_list(s, now_ns, text);
    const int held_count = lease.is_holder;
    const int unheld_count = !report_find_holder(s, now_ns).w;
    const int64_t unheld_ns = s->report.unheld_since_ns ? now_ns - s->report.unheld_since_ns : 0;
    const int64_t init_ms = esi_service_is_starting(s) ? (now_ns - s->copy_began_ns) / ESI_NS_PER_MS + 1 : 0;
    es_literal gravest = text[0] ? ES_T((const char *)text) : ES_T(es_am_undefined);
    /* clang-format off */
    es_literal pairs = ES_TUPLE(kind, service,
                                lease_ms, s->config.lease_ms,
                                is_drained, lease.is_drained,
                                shards, 1,
                                held, held_count,
                                unheld, unheld_count,
                                unheld_ms, unheld_ns / ESI_NS_PER_MS,
                                number, lease.latest,
                                moves, s->report.moves,
                                failed_moves, lease.failed_moves,
                                entities, 0,
                                starting_ms, init_ms,
                                problem, gravest);
    /* clang-format on */
    const es_term status = esi_service_status_new(lists, pairs);
    es_drop(lists);
    return status;
}
