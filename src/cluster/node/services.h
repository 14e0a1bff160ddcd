/* cluster/node/services.h - the processes that serve a node of a cluster, and how their supervisor net_sup starts
 * them.
 *
 * Each is linked to net_sup, and ends with it. One that ends alone is logged and started again, however
 * often. All functions: net_sup, which traps exits. */
#ifndef CLUSTER_NODE_SERVICES_H
#define CLUSTER_NODE_SERVICES_H

#include "cluster/node/listeners.h"

/* Forgets the processes of the last membership. `listeners` are lent until the next call. */
void esi_services_init(const struct esi_listeners *listeners);

/* Starts the process that registers the node `name` at the port mapper (epmd/registration.h), and returns it. */
es_pid esi_services_start_registrar(const char *name);

/* Returns that process; ES_NO_PID: there is none. */
es_pid esi_services_registrar(void);

/* Starts the others. ES_ENOMEM, ES_ELIMIT; ES_ETAKEN: a process of the program has the name of one. */
es_err esi_services_start(void);

/* `pid` has ended. False: it is none of these processes. */
bool esi_services_note_end(es_pid pid, es_term reason);

/* Starts those that have ended. False: one is still missing. */
bool esi_services_restart(void);

/* Ends the process of es_discover(), and starts one with the argument `about`, unless that is the atom
 * `none`. Errors as esi_services_start(). */
es_err esi_services_discover(es_term about);

#endif
