/* service_status.c - finds the services by their registered names, and calls all of them at the same time. */
#include "observe/service_status.h"

#include <engset/build.h>
#include <engset/cluster.h>
#include <engset/link.h>
#include <engset/request.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/param.h>
#include "behaviour/part.h"
#include "behaviour/request.h"
#include "observe/delegate.h"
#include "platform/clock.h"

ES_ATOMS(status, whereis, kind, entities, nodes, voters, holders, is_drained, problem);
ES_ATOMS(lease_ms, shards, held, unheld, unheld_ms, number, moves, failed_moves, starting_ms);
ES_ATOMS(store, is_failing, loads, commits, backlog);
ES_ATOMS(membership, members, is_client, is_ready, evictions, evicted);

enum { ANSWER_MS = 3000, NAMES_SPARE = 256 };

static const char PREFIX[] = "service/";

/* ---- the answers ---- */

static es_term field_get(es_term map, es_atom key)
{
    return es_map_get(map, es_from_atom(key));
}

static int64_t field_get_int(es_term map, es_atom key)
{
    int64_t value;
    return es_get_int64(field_get(map, key), &value) ? value : 0;
}

static void text_read(es_term term, char out[static ESI_STATUS_TEXT_BYTES])
{
    es_bin text;
    if (es_get_bin(term, &text))
        snprintf(out, ESI_STATUS_TEXT_BYTES, "%.*s", (int)text.size, (const char *)text.data);
    else
        out[0] = '\0';
}

static struct esi_service_member member_read(es_term map, es_atom node)
{
    struct esi_service_member member = {.node = node};
    es_term head;
    for (es_term rest = field_get(map, voters); es_get_cons(rest, &head, &rest);)
        member.is_voter |= es_is(head, node);
    for (es_term rest = field_get(map, holders); es_get_cons(rest, &head, &rest);)
        if (es_match(head, ES_TUPLE(node, &member.shards)))
            break;
    return member;
}

static void report_read_nodes(struct esi_service_report *report, es_term map)
{
    bool is_listed = false;
    es_term head;
    es_atom node;
    for (es_term rest = field_get(map, nodes); es_get_cons(rest, &head, &rest);) {
        if (report->node_count == ESI_STATUS_NODES_MAX || !es_get_atom(head, &node))
            break;
        const struct esi_service_member member = member_read(map, node);
        report->nodes[report->node_count++] = member;
        report->votes += member.is_voter;
        if (es_atom_equal(node, es_node_name())) {
            is_listed = true;
            report->is_voter = member.is_voter;
        }
    }
    report->majority = report->node_count ? report->node_count / 2 + 1 : 0;
    report->is_client = report->node_count > 0 && !is_listed;
}

/* Two members may have one name, so their shards are not taken from `holders`. The lists have the same
 * order. */
static void report_read_membership(struct esi_service_report *report, es_term map)
{
    es_term head, rest = field_get(map, members);
    if (!es_is_map(map))
        return;
    report->is_elastic = true;
    report->majority = 0;
    report->is_client = es_is(field_get(map, is_client), es_am_true);
    report->is_ready = es_is(field_get(map, is_ready), es_am_true);
    report->evictions = field_get_int(map, evictions);
    for (int i = 0; i < report->node_count && es_get_cons(rest, &head, &rest); i++)
        es_match(head, ES_TUPLE(ES_ANY, &report->nodes[i].state, &report->nodes[i].shards));
    rest = field_get(map, evicted);
    while (report->evicted_count < ESI_STATUS_EVICTIONS_MAX && es_get_cons(rest, &head, &rest)) {
        struct esi_service_eviction *eviction = &report->evicted[report->evicted_count];
        if (es_match(head, ES_TUPLE(&eviction->node, &eviction->age_ms)))
            report->evicted_count++;
    }
}

static struct esi_service_figures figures_read(es_term tuple)
{
    struct esi_service_figures figures = {0};
    es_match(tuple, ES_TUPLE(&figures.count, &figures.failures, &figures.time_us));
    return figures;
}

static void report_read_store(struct esi_service_report *report, es_term map)
{
    if (!es_is_map(map))
        return;
    report->is_store_failing = es_is(field_get(map, is_failing), es_am_true);
    report->loads = figures_read(field_get(map, loads));
    report->commits = figures_read(field_get(map, commits));
    es_match(field_get(map, backlog), ES_TUPLE(&report->unsent_messages, &report->message_age_ms,
                                               &report->due_alarms, &report->alarm_age_ms));
}

static void report_read(struct esi_service_report *report, es_term answer)
{
    es_term map;
    if (!es_match(answer, ES_TUPLE(es_am_ok, &map)) || !es_is_map(map))
        return;
    report->has_answered = true;
    report->has_entities = es_is(field_get(map, kind), entities);
    report->is_drained = es_is(field_get(map, is_drained), es_am_true);
    report->lease_ms = field_get_int(map, lease_ms);
    report->shards = field_get_int(map, shards);
    report->held = field_get_int(map, held);
    report->unheld = field_get_int(map, unheld);
    report->unheld_ms = field_get_int(map, unheld_ms);
    report->number = field_get_int(map, number);
    report->moves = field_get_int(map, moves);
    report->failed_moves = field_get_int(map, failed_moves);
    report->entities = field_get_int(map, entities);
    report->starting_ms = field_get_int(map, starting_ms);
    report->is_served = report->unheld == 0 && report->starting_ms == 0;
    text_read(field_get(map, problem), report->problem);
    report_read_nodes(report, map);
    report_read_membership(report, field_get(map, membership));
    report_read_store(report, field_get(map, store));
}

/* ---- in the process that calls ---- */

/* The answer lasts as long as the process. es_none(): there is none. */
static es_term request_await(es_request request, int64_t deadline_ns)
{
    const int64_t left_ms = MAX(0, (deadline_ns - es_now_ns()) / ESI_NS_PER_MS);
    es_term answer;
    return esi_request_receive_excused(request, left_ms, &answer) == ES_OK ? answer : es_none();
}

static void report_complete(struct esi_service_report *report, es_term command, int64_t deadline_ns)
{
    es_term text;
    es_pid copy;
    /* A holder on another node names its copy only when that has started. An unlisted node has gone
     * by that name already. */
    const bool is_unlisted = report->is_client && !report->is_elastic;
    if (report->is_served && !report->has_entities && !report->held && !is_unlisted) {
        const es_term answer = request_await(es_send_request(report->pid, whereis), deadline_ns);
        report->is_served = es_match(answer, ES_TUPLE(es_am_ok, &copy));
    }
    if (es_is_nil(command) || report->is_client)
        return;
    const es_term answer = request_await(es_send_request(report->pid, command), deadline_ns);
    if (es_match(answer, ES_TUPLE(es_am_error, ES_ANY, &text)))
        text_read(text, report->refusal);
    else if (es_is_none(answer))
        snprintf(report->refusal, sizeof report->refusal, "its process does not answer");
}

static void reports_ask(void *block, es_term command)
{
    struct esi_service_reports *reports = block;
    es_request *requests = es_alloc(reports->count * sizeof *requests);
    es_label("engset services");
    for (size_t i = 0; i < reports->count; i++)
        requests[i] = es_send_request(reports->all[i].pid, status);
    int64_t deadline_ns = es_now_ns() + ANSWER_MS * ESI_NS_PER_MS;
    for (size_t i = 0; i < reports->count; i++)
        report_read(&reports->all[i], request_await(requests[i], deadline_ns));
    deadline_ns += ANSWER_MS * ESI_NS_PER_MS;
    for (size_t i = 0; i < reports->count; i++)
        if (reports->all[i].has_answered)
            report_complete(&reports->all[i], command, deadline_ns);
}

/* ---- finding the services ---- */

/* A server of the program may have such a name too, and an unknown call could end it. */
static bool name_is_of_service(es_atom name)
{
    const char *text = es_atom_text(name);
    return strncmp(text, PREFIX, strlen(PREFIX)) == 0 &&
           esi_part_exists(ESI_PART_SERVICE, text + strlen(PREFIX));
}

static int name_compare(const void *a, const void *b)
{
    return strcmp(es_atom_text(*(const es_atom *)a), es_atom_text(*(const es_atom *)b));
}

/* A process passes the functions for its own memory, since it may be killed. */
static struct esi_service_reports *reports_find(void *(*allocate)(size_t), void (*release)(void *))
{
    const int64_t capacity = es_registered(NULL, 0) + NAMES_SPARE;
    es_atom *names = allocate((size_t)capacity * sizeof *names);
    if (!names)
        return NULL;
    const int64_t registered = es_registered(names, capacity);
    size_t count = 0;
    for (int64_t i = 0; i < MIN(registered, capacity); i++)
        if (name_is_of_service(names[i]))
            names[count++] = names[i];
    qsort(names, count, sizeof *names, name_compare);
    struct esi_service_reports *reports = allocate(sizeof *reports + count * sizeof *reports->all);
    if (reports)
        reports->count = 0;
    for (size_t i = 0; reports && i < count; i++) {
        const struct esi_service_report report = {.name = es_atom_text(names[i]) + strlen(PREFIX),
                                                  .pid = es_whereis(names[i]),
                                                  .problem = "its process does not answer"};
        if (!es_pid_is_none(report.pid))
            reports->all[reports->count++] = report;
    }
    release(names);
    return reports;
}

struct esi_service_reports *esi_service_reports_new(struct esi_query *q, es_term command)
{
    struct esi_service_reports *reports = reports_find(malloc, free);
    if (!reports) {
        esi_query_fail(q, "the node has no memory for the list of services");
        return NULL;
    }
    if (reports->count == 0)
        return reports;
    const size_t size_bytes = sizeof *reports + reports->count * sizeof *reports->all;
    const es_err error = esi_query_delegate(
        q, (struct esi_delegation){reports_ask, reports, size_bytes, command, INT64_C(2) * ANSWER_MS, false});
    for (size_t i = 0; error != ES_OK && i < reports->count; i++)
        snprintf(reports->all[i].problem, ESI_STATUS_TEXT_BYTES, "its process cannot be asked: %s",
                 error == ES_ETIMEOUT ? "the node's schedulers are stuck" : es_strerror(error));
    return reports;
}

/* ---- for `engset upgrade --all` ---- */

/* engset:services(): see src/upgrade/command/protocol.md. */
static es_term reports_summarize(es_term arguments)
{
    struct esi_service_reports *reports = reports_find(es_alloc, es_free);
    bool are_ready = true;
    (void)arguments;
    if (!reports)
        es_exit(es_am_system_limit);
    if (reports->count > 0)
        reports_ask(reports, es_nil());
    es_builder *list = es_builder_new();
    es_build_list(list);
    for (size_t i = 0; i < reports->count; i++) {
        const struct esi_service_report *report = &reports->all[i];
        are_ready &= report->is_served && (report->is_voter || report->is_client || report->node_count == 0);
        are_ready &= !report->is_store_failing && (report->is_ready || !report->is_elastic);
        for (int k = 0; k < report->node_count; k++)
            es_build(list, report->nodes[k].node);
    }
    es_build_end(list);
    es_free(reports);
    const es_term listed = es_builder_finish(list);
    const es_term summary = es_keep(ES_TUPLE(are_ready, listed));
    es_drop(listed);
    return summary;
}
ES_EXPORT(engset, services, 0, reports_summarize);
