/* cluster/service/member.h - the process of a service as an elastic member or client: the counterpart of
 * peers.h. */
#ifndef CLUSTER_SERVICE_MEMBER_H
#define CLUSTER_SERVICE_MEMBER_H

#include "cluster/service/process.h"

/* Sets `s->elastic`, and starts it. Waits at most 4 s for the store. Errors have a detail. */
ES_CHECKED es_err esi_service_member_start(struct esi_service *s);

/* Handles a message of the store or of another node, and ignores any other. */
void esi_service_member_handle(struct esi_service *s, es_term message, int64_t now_ns);

/* Sets the phase of `s->singleton`. Returns when to decide again. */
int64_t esi_service_member_decide(struct esi_service *s, int64_t now_ns);

/* The service stops or vacates by request: see esi_elastic_allow_stay(). */
void esi_service_member_allow_stay(struct esi_service *s);

#endif
