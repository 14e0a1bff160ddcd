/* cluster/service/source.h - the source of a service's lease: the votes of a list (lease.h), or a database
 * (../elastic/rules/singleton.h). The files that run the copy use both through these functions, whose
 * comments are those of lease.h. A node is a position in the list, or a seat. */
#ifndef CLUSTER_SERVICE_SOURCE_H
#define CLUSTER_SERVICE_SOURCE_H

#include "cluster/service/process.h"

struct esi_source_view {
    enum esi_lease_phase phase;
    int self, holder, successor; /* or ESI_LEASE_NO_NODE */
    bool is_holder;              /* this node is */
    bool knows_holder;           /* it would know of one: it is listed, or elastic */
    bool is_drained, is_state_delivered;
    int64_t claim, latest, expires_ns, state, failed_moves;
};

struct esi_source_view esi_source_view(const struct esi_service *s, int64_t now_ns);

/* Returns the process that the holder `node` publishes, or ES_NO_PID. */
es_pid esi_source_published(const struct esi_service *s, int node);

bool esi_source_has_successor(const struct esi_service *s, int64_t now_ns);
void esi_source_drain(struct esi_service *s, bool is_drained);

/* This node runs no more copy. */
void esi_source_rest(struct esi_service *s);

void esi_source_on_stopped(struct esi_service *s, bool has_state, int64_t now_ns);
void esi_source_on_not_started(struct esi_service *s, int origin, int64_t now_ns);

#endif
