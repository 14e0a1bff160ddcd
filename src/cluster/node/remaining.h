/* cluster/node/remaining.h - stops the program's processes outside the trees, before the node leaves. */
#ifndef CLUSTER_NODE_REMAINING_H
#define CLUSTER_NODE_REMAINING_H

#include <stdbool.h>
#include <stdint.h>

/* Sends `shutdown` to the program's processes, and kills those that are left at `deadline_ns`. False: it had
 * to kill one. Call from: the stopper of proc/node/stages.h. */
bool esi_remaining_stop(int64_t deadline_ns);

#endif
