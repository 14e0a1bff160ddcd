/* cluster/node/readiness.h - notifies the service manager of a restart. */
#ifndef CLUSTER_NODE_READINESS_H
#define CLUSTER_NODE_READINESS_H

#include <engset/base.h>

/* The OS process `pid` is the service from now on: es_ready() has no effect here any more. ES_EOS. Any
 * thread. */
es_err esi_readiness_hand_over(int pid);

#endif
