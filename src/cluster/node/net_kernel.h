/* cluster/node/net_kernel.h - the process net_kernel, which answers net_adm:ping/1. */
#ifndef CLUSTER_NODE_NET_KERNEL_H
#define CLUSTER_NODE_NET_KERNEL_H

#include <engset/term.h>

/* The main function of that process. */
void esi_net_kernel_main(es_term unused);

#endif
