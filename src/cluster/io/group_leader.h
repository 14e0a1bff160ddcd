/* cluster/io/group_leader.h - records the remote group leaders of local processes. A process has one if
 * another node has spawned it, or has called group_leader/2 for it. */
#ifndef CLUSTER_IO_GROUP_LEADER_H
#define CLUSTER_IO_GROUP_LEADER_H

#include <engset/term.h>

/* Makes the remote `leader` the group leader of the calling process, which has just started. es_io_write()
 * then writes there; if there is no memory, it still writes to stdout. */
void esi_group_leader_set(es_pid leader);

/* Makes `leader`, of any node, the group leader of the local `process`, as soon as that handles the signal.
 * A process that has ended is no error. ES_ENOMEM. Process only. Source: erlang:group_leader/2. */
ES_CHECKED es_err esi_group_leader_give(es_pid process, es_pid leader);

/* Returns the remote group leader of `process`, or ES_NO_PID if its leader is local. Any thread. */
es_pid esi_group_leader_of(es_pid process);

#endif
