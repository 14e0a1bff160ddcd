/* cluster/global/transaction.h - sets a lock at several nodes at once. `id` is {Resource, Requester}.
 *
 * Call from: a process other than global_name_server, which these functions call. */
#ifndef CLUSTER_GLOBAL_TRANSACTION_H
#define CLUSTER_GLOBAL_TRANSACTION_H

#include <engset/term.h>

/* Locks `id` at this node, at all nodes that it knows, and at `other` (w 0: none). True: the caller holds it,
 * and owns `*nodes`, the list of these nodes. False: another requester has it somewhere. */
bool esi_transaction_begin(es_term id, es_atom other, es_term *nodes);

/* Releases `id` at these nodes, and drops the list. */
void esi_transaction_end(es_term id, es_term nodes);

#endif
