/* cluster/node/membership.h - makes this node a member of a cluster. */
#ifndef CLUSTER_NODE_MEMBERSHIP_H
#define CLUSTER_NODE_MEMBERSHIP_H

#include <engset/cluster.h>

/* As esi_join_encrypted(), but ENGSET_NODE has no effect. */
es_err esi_node_join(const char *name, const es_join_options *options, esi_encrypt encrypt);

#endif
