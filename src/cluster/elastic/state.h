/* cluster/elastic/state.h - the data of a service's process in an elastic mode, for the files that run in
 * it. */
#ifndef CLUSTER_ELASTIC_STATE_H
#define CLUSTER_ELASTIC_STATE_H

#include <engset/cluster.h>
#include <engset/logger.h>
#include "cluster/elastic/rules/member.h"
#include "cluster/service/config.h"
#include "cluster/store/choose.h"

/* The store fails after so many errors in a row. One is a lost connection, which the next request
 * replaces. */
enum { ESI_ELASTIC_FAILURES_MIN = 2 };

struct esi_elastic {
    struct esi_membership rules;
    const struct esi_service_config *config;
    es_pid store; /* ES_NO_PID for a client */

    /* The service sets these before each decision, and .rules.member.intent but for its name,
     * .is_prepared, .is_starting and .stay_until_ns. */
    bool has_opened;  /* its entities' store has accepted this mode, or it has no such store */
    es_pid published; /* of an ES_SERVICE() */

    /* Sends `node` a message that a service in another mode answers. The service passes that answer on. */
    void (*probe)(const void *context, es_atom node);
    const void *context;

    struct {                         /* of gossip.c */
        es_pid published[ESI_SEATS]; /* by the last status of each seat */
        es_pid sent_published;
        es_term names; /* of the members, as one has told this client */
        int64_t poll_ns, dial_ns;
        unsigned poll_count;
        int64_t clients_until_ns; /* a client has asked lately */
        es_atom mismatch;         /* the last node with another number of shards, */
        int64_t mismatch_until_ns, mismatch_count;
    } gossip;
    struct {          /* of application.c */
        es_atom name; /* of this member's; .w 0: it has none */
        int64_t starting_until_ns, poll_ns;
        struct {
            int64_t id;    /* of the member that the seat's last loaded row describes */
            es_atom other; /* its application; .w 0: the same as here, or none */
        } seats[ESI_SEATS];
    } application;
    struct { /* of elastic.c */
        es_atom node;
        int64_t until_ns;
        int64_t probe_ns, answered_ns; /* the next probe; when the first one has had its time, or 0 */
    } other_mode;
    struct {       /* of elastic.c */
        int count; /* in a row */
        char cause[ESI_STORE_TEXT_BYTES];
    } failures;
    struct { /* of report.c: what the log has */
        int64_t evictions, lapses, id, problem_ns;
        int problem;
    } logged;
};

#define ESI_ELASTIC_LOG(e, level, format, ...) \
    es_log(level, "service %s: " format, es_atom_text((e)->config->name), __VA_ARGS__)

/* Returns the node whose status has come last for `seat`, or this one for its own. */
static inline es_atom esi_elastic_node(const struct esi_elastic *e, int seat)
{
    const struct esi_member *m = &e->rules.member;
    return seat == m->self ? es_node_name() : (es_atom){m->peers[seat].node};
}

/* Returns whether this node only follows the members: it is a client, or has left. */
static inline bool esi_elastic_is_client(const struct esi_elastic *e)
{
    return e->rules.member.intent.must_leave && e->rules.member.phase == ESI_MEMBER_OUTSIDE;
}

#endif
