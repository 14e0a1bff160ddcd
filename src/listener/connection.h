/* listener/connection.h - the children of a listener, and the messages between them and it.
 *
 *   to a child       '$socket_given'                  it owns its descriptor, and may begin
 *                    '$socket_drain'                  for the callback drain
 *   to the listener  {'$socket_linger', Fd, Output}   a server has stopped, and has given its descriptor back
 *
 * Output is {Bytes, AwaitsClose}: see protocol.h. */
#ifndef LISTENER_CONNECTION_H
#define LISTENER_CONNECTION_H

#include "listener/transfer.h"

ES_ATOM(socket_given, "$socket_given");
ES_ATOM(socket_drain, "$socket_drain");
ES_ATOM(socket_linger, "$socket_linger");

/* Can `server` serve connections? ES_EINVAL: es_last_detail() says why not. */
es_err esi_connection_check(const es_behaviour *server, bool is_encrypted);

/* Runs a server. `start` is {Options, Args}; Options is a struct esi_connection_options as a binary. */
void esi_connection_main(es_term start);

/* Waits for '$socket_given'. */
void esi_connection_await_socket(void);

/* Delivers the last output of a server that has stopped. It runs no code of the program, so no upgrade waits for
 * it. `start` is {Fd, Output, LingerMs, SendTimeoutMs}. */
void esi_linger_main(es_term start);

/* Is `p`, which is in a callback, a connection whose input waits although its client takes all output? Call from:
 * a signal that has arrived at `p`. */
bool esi_connection_neglects_input(struct esi_process *p);

#endif
