/* cluster/io/leader.h - which processes have a group leader on another node: those that it has started here,
 * and those to which it has given one. */
#ifndef CLUSTER_IO_LEADER_H
#define CLUSTER_IO_LEADER_H

#include <engset/term.h>

/* The group leader of the calling process is `leader`, of another node: es_io_write() writes there. Without
 * memory it stays stdout. For a process that has just begun. */
void esi_leader_set(es_pid leader);

/* Makes `leader`, of any node, the group leader of the local `process`, as soon as that handles the signal.
 * A process that has ended is no error. ES_ENOMEM. Process only. Source: erlang:group_leader/2. */
ES_CHECKED es_err esi_leader_give(es_pid process, es_pid leader);

/* Returns the group leader of `process`; ES_NO_PID: it is on this node. Any thread. */
es_pid esi_leader_of(es_pid process);

#endif
