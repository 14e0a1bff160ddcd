/* cluster/conn/nodedown.h - ends a connection that was up, with its links and monitors. */
#ifndef CLUSTER_CONN_NODEDOWN_H
#define CLUSTER_CONN_NODEDOWN_H

#include <engset/term.h>

/* Call from: the connection process of `node`, which exits with `noconnection`. */
_Noreturn void esi_nodedown(es_atom node, es_pid reader);

#endif
