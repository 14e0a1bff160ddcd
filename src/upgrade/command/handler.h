/* upgrade/command/handler.h - the two processes of an open release.
 *
 * The *server* has the name engset_release. It starts a process for each command, which authorises the
 * client. The *release handler* runs the commands, one at a time. In between it goes back from a bad version,
 * promotes a good one, and unloads old ones. The server starts it again if it ends. */
#ifndef UPGRADE_COMMAND_HANDLER_H
#define UPGRADE_COMMAND_HANDLER_H

#include <engset/proc.h>

void esi_release_server_main(void);
void esi_release_handler_main(void);

/* Passes the request `map` to the handler, and waits for the result. `client` gets the lines of output under
 * `tag`. Process only. */
es_err esi_release_handler_call(es_pid client, es_ref tag, es_term map);

#endif
