/* upgrade/canary/proxy.h - a process that stands for a service, and gives each conversation to its old or its
 * new process.
 *
 * The proxy forwards a call with the caller's pid and an alias of its own, so the answer returns through the
 * proxy. While it splits the traffic, most calls of this node bypass it: see routing_table.h.
 *
 *   it splits --ESI_PROXY_ONLY--> all goes to one side --ESI_PROXY_LAST--> it ends with its last client */
#ifndef UPGRADE_CANARY_PROXY_H
#define UPGRADE_CANARY_PROXY_H

#include "upgrade/canary/routing_table.h"

/* Starts a proxy for the service `name`. ES_NO_PID: see es_last_error(). Process only. */
es_pid esi_proxy_spawn(es_atom name, const es_release_proxy *options);

enum esi_proxy_command {
    ESI_PROXY_SIDE, /* `pid` is the process of `side` */
    ESI_PROXY_ONLY, /* all conversations are with `side` from now on */
    ESI_PROXY_LAST  /* the proxy closes its table. It stands for `pid`, and ends with it at the latest */
};
/* Sends a command to the proxy. Returns when the proxy has executed it, or has ended. Process only. */
void esi_proxy_control(es_pid proxy, enum esi_proxy_command command, enum esi_side side, es_pid pid);

/* Returns the list [{Pid, _}] of the proxies after ESI_PROXY_LAST, which the caller owns. Process only. */
es_term esi_proxies_left(void);

#endif
