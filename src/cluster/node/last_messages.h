/* cluster/node/last_messages.h - delivers what the program's processes send while the node stops. */
#ifndef CLUSTER_NODE_LAST_MESSAGES_H
#define CLUSTER_NODE_LAST_MESSAGES_H

#include <stdbool.h>
#include <stdint.h>

/* Sends `shutdown` to the program's processes, and kills those that are left after `timeout_ms`. Then leaves
 * the cluster. False: it had to kill one. Call from: the stopper of proc/node/stages.h. */
bool esi_last_messages_deliver(int64_t timeout_ms);

#endif
