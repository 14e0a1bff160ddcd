/* cluster/epmd/start_daemon.h - starts Erlang's port mapper, the program epmd, as `erl` does. */
#ifndef CLUSTER_EPMD_START_DAEMON_H
#define CLUSTER_EPMD_START_DAEMON_H

#include <stdbool.h>

/* Runs `epmd -daemon`, which outlives this node, and waits until a port mapper listens, at most 4 s. epmd
 * reads ERL_EPMD_PORT and ERL_EPMD_ADDRESS itself. False: PATH has no epmd, ES_START_EPMD is 0, the world is
 * simulated, or epmd has failed, which is logged. Process only. */
bool esi_epmd_start(void);

#endif
