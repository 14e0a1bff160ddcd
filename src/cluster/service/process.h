/* cluster/service/process.h - the data of a service's process, for the files that run in it. */
#ifndef CLUSTER_SERVICE_PROCESS_H
#define CLUSTER_SERVICE_PROCESS_H

#include <engset/cluster.h>
#include <engset/link.h>
#include <engset/logger.h>
#include "cluster/elastic/rules/singleton.h"
#include "cluster/elastic/state.h"
#include "cluster/service/common.h"
#include "cluster/service/copy.h"
#include "cluster/service/lease.h"
#include "cluster/service/publish.h"
#include "cluster/service/reservation.h"
#include "platform/clock.h"

enum { ESI_SERVICE_SHUTDOWN_MS = 4000, ESI_SERVICE_HAND_OVER_MS = 5000, ESI_SERVICE_REPEAT_LEASES = 12 };

/* The behaviour of one process. An upgrade changes it. */
struct esi_service_behaviour {
    es_behaviour behaviour;
    const es_service_spec *spec;
};

struct esi_service {
    struct esi_service_behaviour *about;
    struct esi_service_config config;
    struct esi_lease lease; /* .count is 0 while this node is not in the list */

    /* In an elastic mode these replace `lease`. Otherwise `elastic` is NULL. */
    struct esi_elastic *elastic;
    struct esi_singleton singleton;
    bool is_resting, is_vacating;

    bool is_leaving; /* this process terminates */
    struct esi_copy copy;
    struct esi_publication publication;
    struct esi_reservation reservation;
    es_term failure; /* why this process is to end */
    struct esi_service_timer timer;
    int64_t began_ns, copy_began_ns;
    struct {                                       /* of peers.c */
        es_pid published[ESI_LEASE_NODES_MAX];     /* by the last status of each node */
        int64_t connected_ns[ESI_LEASE_NODES_MAX]; /* the last attempt */
        es_atom mismatch;                          /* the last node with other settings, */
        int64_t mismatch_until_ns;                 /* and for how long it counts as a problem */
        int64_t warn_ns;
    } peers;
    struct {                /* of hand_over.c */
        es_term kept, left; /* the state for a copy, and the one that the copy here leaves */
        int origin;         /* the node that `kept` came from */
        bool is_taken, is_taken_by_top;
    } state;
    struct {            /* of report.c */
        es_atom holder; /* the last one that was known */
        int64_t moves, failed_moves, unheld_since_ns, warn_ns, warn_disk_ns;
        bool has_warned_of_nodes;
    } report;
};

#define ESI_SERVICE_LOG(s, level, format, ...) \
    es_log(level, "service %s: " format, es_atom_text((s)->config.name), __VA_ARGS__)

static inline bool esi_service_is_alone(const struct esi_service *s)
{
    return s->config.mode == ESI_MODE_LIST && es_tuple_size(s->config.nodes) == 0;
}

static inline bool esi_service_has_copy(const struct esi_service *s)
{
    return !es_pid_is_none(s->copy.guard);
}

static inline int64_t esi_service_lease_ns(const struct esi_service *s)
{
    return s->config.lease_ms * ESI_NS_PER_MS;
}

static inline es_atom esi_service_node(const struct esi_service *s, int index)
{
    es_atom node;
    if (s->elastic)
        return esi_elastic_node(s->elastic, index);
    const bool is_listed = es_get_atom(es_tuple_get(s->config.nodes, (size_t)index), &node);
    return is_listed ? node : es_node_name();
}

static inline es_pid esi_service_published(const struct esi_service *s)
{
    const char *name = s->about->spec->published;
    const enum esi_lease_phase phase = s->elastic ? s->singleton.phase : s->lease.phase;
    if (phase != ESI_LEASE_RUNNING || es_pid_is_none(s->copy.top))
        return ES_NO_PID;
    return name ? es_whereis(esi_service_atom(name)) : s->copy.top;
}

static inline bool esi_service_is_starting(const struct esi_service *s)
{
    return esi_service_has_copy(s) && es_pid_is_none(s->copy.top);
}

static inline int64_t esi_service_shutdown_ms(const struct esi_service *s)
{
    const int64_t time_ms = s->about->spec->shutdown_ms;
    return time_ms ? time_ms : ESI_SERVICE_SHUTDOWN_MS;
}

static inline int64_t esi_service_hand_over_ms(const struct esi_service *s)
{
    const int64_t time_ms = s->about->spec->hand_over_ms;
    return time_ms > 0 ? time_ms : ESI_SERVICE_HAND_OVER_MS;
}

#endif
