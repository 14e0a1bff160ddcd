/* cluster/global/resolve.h - merges the global names of two parts of a cluster, and resolves conflicts. */
#ifndef CLUSTER_GLOBAL_RESOLVE_H
#define CLUSTER_GLOBAL_RESOLVE_H

#include "cluster/global/names.h"

/* Compares the names of this node with `peer_names`, the list of {Name, Pid, Method} of `node`. Starts a
 * process that resolves the conflicts, and then casts {exchange_ops, Node, Tag, Ops, Resolved} to the caller.
 * Ops changes the local names, and Resolved those of the peer; both are lists of {insert, {Name, Pid,
 * Method}} and {delete, Name}. Of two nodes, the one whose name is first in the order of terms resolves the
 * conflicts. */
es_pid esi_resolve_start(const struct esi_names *names, es_atom node, int64_t tag, es_term peer_names);

#endif
