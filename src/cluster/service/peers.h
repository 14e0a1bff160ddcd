/* cluster/service/peers.h - the messages between the processes of one service.
 *
 * A message is {lease, 1, Node, {Nodes, LeaseMs}, Body}, where 1 is the version of the protocol. Body is
 * {status, Fields, PublishedPid | undefined} or {state, Number, State}. Each may be lost. */
#ifndef CLUSTER_SERVICE_PEERS_H
#define CLUSTER_SERVICE_PEERS_H

#include "cluster/service/process.h"

enum { ESI_SERVICE_PROTOCOL = 1 };

/* Sends the statuses of `plan`; or one to each node, if the published process has changed. */
void esi_service_send_statuses(struct esi_service *s, const struct esi_lease_plan *plan, int64_t now_ns);

/* Sends the state of the copy to the successor. */
void esi_service_send_state(const struct esi_service *s);

/* Handles a message of another node, and ignores any other. */
void esi_service_on_peer(struct esi_service *s, es_term message, int64_t now_ns);

#endif
