/* listener/hangup.h - kills the server of a protocol if one of its callbacks hangs after the client has left.
 *
 * The poller sends the connection's pid to the listener, which then checks it periodically until it has exited. A server
 * that is idle, or whose callbacks return, is left alone. */
#ifndef LISTENER_HANGUP_H
#define LISTENER_HANGUP_H

#include "listener/transfer.h"

/* The listener gets {'$socket_hangup', Pid, Count}. Count is the number of callbacks at its last check. */
ES_ATOM(socket_hangup, "$socket_hangup");

/* The limit is the connection's send timeout. Call from: the connection. */
void esi_hangup_watch(const struct esi_connection *c, es_pid listener);

/* Handles that message. Call from: the listener. */
void esi_hangup_check(es_pid connection, int64_t count);

#endif
