/* services.c - the query `services`, and the action `drain`. */
#include <engset/proc.h>
#include <stdlib.h>
#include "base/log.h"
#include "observe/queries.h"
#include "observe/query/optional.h"
#include "observe/service_status.h"

ES_ATOMS(drain);

static void service_put_status(struct esi_query *q, const struct esi_service_report *report)
{
    esi_put_text(q, "kind", report->has_entities ? "entities" : "service");
    esi_put_bool(q, "is_elastic", report->is_elastic);
    esi_put_bool(q, "is_client", report->is_client);
    esi_put_bool(q, "is_voter", report->is_voter);
    esi_put_bool(q, "is_drained", report->is_drained);
    esi_put_int(q, "votes", report->votes);
    esi_put_int(q, "majority", report->majority);
    esi_put_int(q, "members", report->is_elastic ? report->node_count : 0);
    esi_put_int(q, "evictions", report->evictions);
    esi_put_int(q, "lease_ms", report->lease_ms);
    esi_put_int(q, "shards", report->shards);
    esi_put_int(q, "held", report->held);
    esi_put_int(q, "unheld", report->unheld);
    esi_put_int(q, "unheld_ms", report->unheld_ms);
    esi_put_int(q, "number", report->number);
    esi_put_int(q, "moves", report->moves);
    esi_put_int(q, "failed_moves", report->failed_moves);
    esi_put_int(q, "entities", report->entities);
    esi_put_int(q, "starting_ms", report->starting_ms);
    esi_put_list(q, "nodes");
    for (int i = 0; i < report->node_count; i++) {
        esi_put_object(q, NULL);
        esi_put_atom_text(q, "name", report->nodes[i].node);
        esi_put_bool(q, "is_voter", report->nodes[i].is_voter);
        esi_put_int(q, "shards", report->nodes[i].shards);
        if (report->nodes[i].state.w)
            esi_put_atom_text(q, "state", report->nodes[i].state);
        esi_put_end(q);
    }
    esi_put_end(q);
}

static void service_put_membership(struct esi_query *q, const struct esi_service_report *report)
{
    esi_put_bool(q, "is_ready", report->is_ready);
    esi_put_list(q, "evicted");
    for (int i = 0; i < report->evicted_count; i++) {
        esi_put_object(q, NULL);
        esi_put_atom_text(q, "name", report->evicted[i].node);
        esi_put_int(q, "age_ms", report->evicted[i].age_ms);
        esi_put_end(q);
    }
    esi_put_end(q);
}

static void service_put_store(struct esi_query *q, const struct esi_service_report *report)
{
    esi_put_bool(q, "is_store_failing", report->is_store_failing);
    esi_put_int(q, "loads", report->loads.count);
    esi_put_int(q, "load_failures", report->loads.failures);
    esi_put_int(q, "load_us", report->loads.time_us);
    esi_put_int(q, "commits", report->commits.count);
    esi_put_int(q, "commit_failures", report->commits.failures);
    esi_put_int(q, "commit_us", report->commits.time_us);
    esi_put_int(q, "unsent_messages", report->unsent_messages);
    esi_put_int(q, "message_age_ms", report->message_age_ms);
    esi_put_int(q, "due_alarms", report->due_alarms);
    esi_put_int(q, "alarm_age_ms", report->alarm_age_ms);
}

static const char *service_state(const struct esi_service_report *report)
{
    if (!report->has_answered)
        return "unknown";
    if (report->unheld > 0)
        return "no holder";
    return report->is_served ? "running" : "starting";
}

void esi_answer_services(struct esi_query *q)
{
    struct esi_service_reports *reports = esi_service_reports_new(q, es_nil());
    if (!reports)
        return;
    esi_put_list(q, "services");
    for (size_t i = 0; i < reports->count; i++) {
        const struct esi_service_report *report = &reports->all[i];
        esi_put_object(q, NULL);
        esi_put_text(q, "name", report->name);
        esi_put_process(q, "pid", report->pid);
        esi_put_text(q, "state", service_state(report));
        esi_put_bool(q, "is_served", report->is_served);
        esi_put_nonempty(q, "problem", report->problem);
        if (report->has_answered)
            service_put_status(q, report);
        if (report->is_elastic)
            service_put_membership(q, report);
        if (report->has_entities)
            service_put_store(q, report);
        esi_put_end(q);
    }
    esi_put_end(q);
    free(reports);
}

void esi_answer_drain(struct esi_query *q)
{
    const bool drains = esi_query_int(q, "is_drained", false);
    if (drains != esi_query_int(q, "is_drained", true)) { /* it is absent, or has another type */
        esi_query_fail(q, "the argument is_drained must be true or false");
        return;
    }
    esi_log(ESI_LOG_NOTICE, "drain%s, asked by %s", drains ? "" : " --undo", esi_query_who(q));
    struct esi_service_reports *reports = esi_service_reports_new(q, es_lend(ES_TUPLE(drain, drains)));
    if (!reports)
        return;
    esi_put_object(q, "refusals");
    for (size_t i = 0; i < reports->count; i++) {
        const struct esi_service_report *report = &reports->all[i];
        if (!report->has_answered)
            esi_put_text(q, report->name, report->problem);
        else if (report->refusal[0] && report->is_drained != drains)
            esi_put_text(q, report->name, report->refusal);
    }
    esi_put_end(q);
    free(reports);
}
