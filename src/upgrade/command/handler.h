/* upgrade/command/handler.h - the two processes of an open release.
 *
 * The *server* has the name engset_release. It starts a process for each command, which checks who gives it. The
 * *release handler* carries out the commands, one at a time. In between it goes back from a bad version, promotes a
 * good one, and unloads old ones. The server starts it again if it ends. */
#ifndef UPGRADE_COMMAND_HANDLER_H
#define UPGRADE_COMMAND_HANDLER_H

#include <engset/proc.h>

void esi_release_server_main(void);
void esi_release_handler_main(void);

/* Has the handler carry out the command `map` of `client`, which gets the lines under `tag`. Process only. */
es_err esi_release_handler_ask(es_pid client, es_ref tag, es_term map);

#endif
