/* cli/node/join.h - joins a cluster, with the files of `engset certs` or without encryption. */
#ifndef CLI_NODE_JOIN_H
#define CLI_NODE_JOIN_H

#include <engset/cluster.h>

/* As es_node_join(). `certs` is the folder or NULL, and `certified` the node whose files there are used. */
es_err esi_command_join(const char *name, const es_join_options *options, const char *certs,
                        const char *certified);

#endif
