/* cluster/service/roster.h - this node's services and their present nodes, for `engset upgrade`. */
#ifndef CLUSTER_SERVICE_ROSTER_H
#define CLUSTER_SERVICE_ROSTER_H

#include <engset/term.h>

/* Returns whether `name` is that of a service's process. A server of the program may have a similar name, and
 * an unknown call could terminate it. */
bool esi_roster_is_service(es_atom name);

/* Writes {LeaseMs, Nodes, Evicted}, which the caller owns: the longest lease, all members and listed nodes,
 * and the members that were evicted last. A name may occur several times. Waits at most 2 s for each service.
 * Process only.
 *   ES_ENOTFOUND  no service is elastic; with `must_be_member` also on a client, which sees no evictions
 *   ES_EBUSY      a service does not answer. The error has a detail */
ES_CHECKED es_err esi_services_roster(bool must_be_member, es_term *out);

#endif
