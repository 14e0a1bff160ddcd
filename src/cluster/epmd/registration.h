/* cluster/epmd/registration.h - keeps this node registered at the port mapper of its host. */
#ifndef CLUSTER_EPMD_REGISTRATION_H
#define CLUSTER_EPMD_REGISTRATION_H

#include <engset/term.h>

/* The main function of the registrar. `argument` is {Name, Port, Caller}; Name has no host. Caller gets
 * {registered, Creation}; or it gets {not_registered, Error, Text}, and the registrar ends. The registrar
 * registers the node again whenever the connection to the port mapper is lost.
 *
 * If no port mapper runs on this host, the registrar starts epmd (start_daemon.h), or else one in this node
 * (server.h). With .never_mapper it waits for one, but answers Caller at once. */
void esi_registration_main(es_term argument);

/* While it is not allowed, the registrar starts no port mapper, as with .never_mapper. Any thread. */
void esi_registration_allow_mapper(bool is_allowed);

/* While it is allowed, a registrar that finds the loopback interface down answers Caller immediately, and
 * registers the node when that interface is up. Any thread. */
void esi_registration_allow_delay(bool is_allowed);

/* Waits, for at most 5 s, while the port mapper of this host does not know `node`. Process only. */
void esi_registration_await(const char *node);

/* Asks the registrar to remove this node from the port mapper, and to end. */
void esi_registration_end(void);

#endif
