/* cluster/elastic/report.h - what an operator learns about the members of a service. Call from: the service's
 * process. */
#ifndef CLUSTER_ELASTIC_REPORT_H
#define CLUSTER_ELASTIC_REPORT_H

#include "cluster/elastic/state.h"

/* Logs joins, evictions and new problems. Call it after each decision. */
void esi_elastic_observe(struct esi_elastic *e, int64_t now_ns);

/* Returns whether there is a problem, and then writes the gravest one. */
bool esi_elastic_problem(const struct esi_elastic *e, char *text, size_t size);

/* Returns whether this node is ready, as es_service_check() defines it. Otherwise it writes the reason. */
bool esi_elastic_is_ready(const struct esi_elastic *e, char *text, size_t size);

/* Returns {Nodes, Voters, Holders, Membership}, which the caller owns. The first three are as in the status
 * of a service with a list: the members, those in contact that have a lease, and {Node, Shards}. Membership
 * is a map:
 *   is_client, is_ready
 *   is_leaving   this node still has a seat that it is to give up, or a successor is taking its shards
 *   members      [{Node, State, Shards}]; State is active, standby, drained, unleased or unheard
 *   evictions    how many this node has seen
 *   evicted      [{Name, AgeMs}] of the last ones, the latest first */
es_term esi_elastic_describe(const struct esi_elastic *e);

#endif
