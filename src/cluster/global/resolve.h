/* cluster/global/resolve.h - decides what becomes of the names that two parts of a cluster have. */
#ifndef CLUSTER_GLOBAL_RESOLVE_H
#define CLUSTER_GLOBAL_RESOLVE_H

#include "cluster/global/names.h"

/* Compares the names of this node with those of `node`: a list of {Name, Pid, Method}. Starts a process that
 * asks what to do where both have a name, and then casts {exchange_ops, Node, Tag, Ops, Resolved} to the
 * caller. `Ops` is for the names here, and `Resolved` for those there: lists of {insert, {Name, Pid, Method}}
 * and {delete, Name}. Of two nodes, the one whose name is first in the order of terms resolves the
 * conflicts. */
es_pid esi_resolve_start(const struct esi_names *names, es_atom node, int64_t tag, es_term his_names);

#endif
