/* cluster/node/net_kernel.h - the process net_kernel, which other nodes ask whether this node lives. */
#ifndef CLUSTER_NODE_NET_KERNEL_H
#define CLUSTER_NODE_NET_KERNEL_H

#include <engset/term.h>

/* The function of that process. */
void esi_kernel_main(es_term unused);

#endif
