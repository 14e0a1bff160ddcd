/* port/child_servers.h - selects the server that starts the next child, and starts a new server when needed.
 *
 * There is none before the first child. It is replaced when it has ended, and when the node's rights differ from
 * those it had at the fork. The kernel lets no request through to a replaced server, which ends after its last
 * child. */
#ifndef PORT_CHILD_SERVERS_H
#define PORT_CHILD_SERVERS_H

#include "port/child_inherit.h"
#include "port/child_server.h"

/* Sends the request in `fds` to a server that has the rights of `now`. Forks one if there is none, and waits
 * only for that. The descriptors still belong to the caller.
 *   ES_EBUSY  the server is busy: try again
 *   ES_EOS    errno gives the reason
 *   ES_ENOMEM
 * Call on behalf of a process, in the runtime. */
ES_CHECKED es_err esi_child_servers_ask(const struct esi_inherited *now, const int fds[ESI_CHILD_FDS]);

/* The node's rights may have changed in a way that /proc does not show: no server gets a further request. Any
 * thread. */
void esi_child_servers_replace(void);

#endif
