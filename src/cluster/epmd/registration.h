/* cluster/epmd/registration.h - keeps this node registered at the port mapper of its host. */
#ifndef CLUSTER_EPMD_REGISTRATION_H
#define CLUSTER_EPMD_REGISTRATION_H

#include <engset/term.h>

/* The function of that process. `about` is {Name, Port, Asker}, and Name has no host. The Asker gets
 * {registered, Creation}, or {not_registered, Error, Text}, and then the process ends. Afterwards it
 * registers the node again whenever the connection to the port mapper is lost. If no port mapper runs on this
 * host, this process starts epmd (daemon.h), or else one in this node (server.h). With .never_mapper it
 * waits for one, and the Asker does not. */
void esi_registrar_main(es_term about);

/* The registrar removes this node from the port mapper, and ends. */
void esi_registrar_end(void);

#endif
