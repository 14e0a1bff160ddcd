/* cluster/node/join.h - lets two OS processes pass on the name of ENGSET_NODE at a restart. */
#ifndef CLUSTER_NODE_JOIN_H
#define CLUSTER_NODE_JOIN_H

/* Defers the join from the start of the node to es_node_join(). Call it before the node starts. */
void esi_join_defer(void);

/* Makes es_node_join() use `name` instead of ENGSET_NODE. `name` is lent until a call with NULL. Any
 * thread. */
void esi_join_override_name(const char *name);

#endif
