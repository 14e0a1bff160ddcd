/* cluster/service/common.h - what the process of a service (service.c) and that of a service of entities
 * (entity/shard/process.c) do in the same way. `name` is the service's. Call from: one of those processes. */
#ifndef CLUSTER_SERVICE_COMMON_H
#define CLUSTER_SERVICE_COMMON_H

#include <engset/link.h>
#include <engset/server.h>

/* The one timer of the process. Its message is the atom `tick`. */
struct esi_service_timer {
    es_ref reference;
    int64_t at_ns; /* 0: it is not set */
};

/* Asks for a tick at `at_ns`, unless one comes by then anyway. */
void esi_service_timer_set(struct esi_service_timer *timer, int64_t at_ns);

/* Call at each tick. The timer is not set afterwards. */
void esi_service_timer_on_tick(struct esi_service_timer *timer);

/* Returns the exit reason for `error`, whose text is in es_last_detail(). Logs that text, except for
 * ES_ENOMEM. */
es_term esi_service_refusal(const char *name, es_err error);

/* Warns that this node has undone its drain, as esi_lease_must_undo_drain() demands. */
void esi_service_log_undone_drain(const char *name);

/* Returns a new .incarnation for the leases of this node. */
int64_t esi_service_incarnation(void);

/* Returns the map that answers the call `status`, which the caller owns. `lists` is {Nodes, Voters, Holders,
 * Membership}, and `pairs` is a tuple of the other keys and values. */
es_term esi_service_status_new(es_term lists, es_literal pairs);

/* Callbacks of the server: it takes no casts, an upgrade converts nothing, and its state cannot be
 * replaced. */
es_answer esi_service_cast(void *self, es_term message);
es_err esi_service_code_change(void *self, es_term old, es_term extra);
es_err esi_service_replace_state(void *self, es_term term);

#endif
