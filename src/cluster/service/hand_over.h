/* cluster/service/hand_over.h - keeps the state that one copy leaves for the next, while source.h allows
 * it. */
#ifndef CLUSTER_SERVICE_HAND_OVER_H
#define CLUSTER_SERVICE_HAND_OVER_H

#include "cluster/service/process.h"

/* The source of the lease has accepted a state from the node `from`. */
void esi_hand_over_accept(struct esi_service *s, int from, es_term state);

/* The copy has ended, with the guard's `reason`. Notifies the lease, which may then offer a state. */
void esi_hand_over_on_ended(struct esi_service *s, es_term reason, int64_t now_ns);

/* Frees a state that is no longer needed or allowed. */
void esi_hand_over_follow(struct esi_service *s);

/* Drops the state, if there is one, and logs that with `cause`. */
void esi_hand_over_drop(struct esi_service *s, const char *cause);

#endif
