/* cluster/node/sd_notify.h - notifies the service manager of a restart. */
#ifndef CLUSTER_NODE_SD_NOTIFY_H
#define CLUSTER_NODE_SD_NOTIFY_H

#include <engset/base.h>

/* The OS process `pid` is the service from now on: es_ready() has no effect here any more. ES_EOS. Any
 * thread. */
es_err esi_sd_notify_hand_over(int pid);

#endif
