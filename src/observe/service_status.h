/* observe/service_status.h - asks the processes of all services of this node for their status. */
#ifndef OBSERVE_SERVICE_STATUS_H
#define OBSERVE_SERVICE_STATUS_H

#include "observe/query.h"

enum { ESI_STATUS_NODES_MAX = 128, ESI_STATUS_EVICTIONS_MAX = 8, ESI_STATUS_TEXT_BYTES = 640 };

/* docs/operations/commands.md explains the fields. */
struct esi_service_report {
    const char *name;
    es_pid pid;
    bool has_answered; /* otherwise only `problem` follows */
    bool has_entities, is_drained, is_served;
    bool is_client, is_voter; /* this node */
    bool is_elastic, is_ready;
    int node_count, votes, majority;
    struct esi_service_member {
        es_atom node, state; /* only an elastic member has a state */
        bool is_voter;
        int64_t shards;
    } nodes[ESI_STATUS_NODES_MAX];
    int64_t lease_ms, shards, held, unheld, unheld_ms, number, moves, failed_moves, entities, starting_ms;
    int64_t evictions;
    int evicted_count;
    struct esi_service_eviction {
        es_atom node;
        int64_t age_ms;
    } evicted[ESI_STATUS_EVICTIONS_MAX]; /* the latest first */
    bool is_store_failing;
    struct esi_service_figures {
        int64_t count, failures, time_us;
    } loads, commits;
    int64_t unsent_messages, message_age_ms, due_alarms, alarm_age_ms;
    char problem[ESI_STATUS_TEXT_BYTES];
    char refusal[ESI_STATUS_TEXT_BYTES]; /* of the command; "": none */
};

struct esi_service_reports {
    size_t count;
    struct esi_service_report all[]; /* sorted by name */
};

/* Waits a few seconds at most. Each service of which this node is no client then gets the call `command`, unless
 * that is []. The caller frees the result. NULL: the query has failed. */
struct esi_service_reports *esi_service_reports_new(struct esi_query *q, es_term command);

#endif
