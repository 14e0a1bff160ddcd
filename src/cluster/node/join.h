/* cluster/node/join.h - lets two OS processes pass on the name of ENGSET_NODE at a restart. */
#ifndef CLUSTER_NODE_JOIN_H
#define CLUSTER_NODE_JOIN_H

/* The node does not join when it starts, but at es_node_join(). Before the node starts. */
void esi_join_defer(void);

/* es_node_join() takes `name` in place of ENGSET_NODE. It is lent until a call with NULL. Any thread. */
void esi_join_override_name(const char *name);

#endif
