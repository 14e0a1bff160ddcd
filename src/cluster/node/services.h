/* cluster/node/services.h - starts and restarts the system processes of a cluster node.
 *
 * Each is linked to their supervisor net_sup, and ends with it. One that ends by itself is logged and
 * restarted, without a limit. Call from: net_sup, which traps exits. */
#ifndef CLUSTER_NODE_SERVICES_H
#define CLUSTER_NODE_SERVICES_H

#include "cluster/node/listeners.h"

/* Forgets the processes of the last membership. `listeners` are lent until the next call. */
void esi_services_init(const struct esi_listeners *listeners);

/* Starts the process that registers the node `name` at the port mapper (epmd/registration.h), and returns
 * it. */
es_pid esi_services_start_registrar(const char *name);

/* Returns the registrar, or ES_NO_PID if there is none. */
es_pid esi_services_registrar(void);

/* Starts the other services. ES_ENOMEM, ES_ELIMIT; ES_ETAKEN: a process of the program has the name of
 * one. */
es_err esi_services_start(void);

/* Records that `pid` has ended. Returns false if it is not a service. */
bool esi_services_note_end(es_pid pid, es_term reason);

/* Restarts the services that have ended. Returns false if one is still missing. */
bool esi_services_restart(void);

/* Ends the process of es_discover(), and starts one with the argument `argument`, unless that is the atom
 * `none`. Errors as esi_services_start(). */
es_err esi_services_discover(es_term argument);

#endif
