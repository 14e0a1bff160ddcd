/* cluster/global/transaction.h - locks at several nodes at once. All functions: a process, not the process
 * global_name_server, which they ask. `id` is {Resource, Requester}. */
#ifndef CLUSTER_GLOBAL_TRANSACTION_H
#define CLUSTER_GLOBAL_TRANSACTION_H

#include <engset/term.h>

/* Locks `id` at this node, at all nodes that it knows, and at `other` (w 0: none). True: the caller holds it,
 * and owns `*nodes`, the list of these nodes. False: another requester has it somewhere. */
bool esi_transaction_begin(es_term id, es_atom other, es_term *nodes);

/* Releases `id` at these nodes, and drops the list. */
void esi_transaction_end(es_term id, es_term nodes);

#endif
