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

bool esi_connection_is_server(const es_behaviour *server);

/* Can `server` serve connections? ES_EINVAL: es_last_detail() says why not. */
es_err esi_connection_check(const es_behaviour *server, bool is_encrypted);

/* Runs a server. `start` is {Options, Args}; Options is a struct esi_connection_options as a binary. */
void esi_connection_main(es_term start);

/* Waits for '$socket_given'. */
void esi_connection_await_socket(void);

struct esi_linger_options {
    int fd;
    size_t max_total_queued_bytes;
    int64_t linger_ms, send_timeout_ms;
    /* Until '$socket_drain', `linger_ms` begins only when all output is delivered, and the client may stall for this
     * long before that. 0: `linger_ms` is the total. */
    int64_t stall_ms;
};

/* Delivers the last output of a server that has stopped. It runs no code of the program, so no upgrade waits for
 * it. `start` is {Options, Output}, with that struct as a binary. */
void esi_linger_main(es_term start);

/* Is `p`, which is in a callback, a connection whose input waits although its client takes all output? Call from:
 * a signal that has arrived at `p`. */
bool esi_connection_neglects_input(struct esi_process *p);

#endif
