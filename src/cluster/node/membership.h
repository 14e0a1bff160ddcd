/* dist/node.h - makes this node a member of a cluster. */
#ifndef DIST_NODE_H
#define DIST_NODE_H

#include <engset/cluster.h>

/* As esi_join_encrypted(), but ENGSET_NODE has no effect. */
es_err esi_node_join(const char *name, const es_join_options *options, esi_encrypt encrypt);

#endif
