/* cluster/node/sd_notify.h - notifies the service manager of a start and of a restart. */
#ifndef CLUSTER_NODE_SD_NOTIFY_H
#define CLUSTER_NODE_SD_NOTIFY_H

#include <engset/base.h>

/* The OS process `pid` is the service from now on: es_ready() has no effect here any more. ES_EOS. Any
 * thread. */
es_err esi_sd_notify_hand_over(int pid);

/* As es_ready(true), but only for systemd: the file of ENGSET_READY_FILE belongs to the program. */
es_err esi_sd_notify_started(void);

#endif
