/* cluster/conn/writer.h - the signals that a carrier writes to another node.
 *
 * A carrier gets these messages. Control and Payload are terms of the distribution protocol (control.h).
 *
 *   {signal, Control}, {signal, Control, Payload}   to write
 *   {watched, Here, Watcher, There, Object}         the other node's process Watcher monitors the local Object
 *                                                   by its reference There, and the carrier does so by Here
 *   {forgotten, There}                              it no longer does
 *   {refused, There, Reason}                        it gets its DOWN now: its call has no answer
 *   tick                                            the other node has sent a frame without content
 *   {take, Fd, Creation, Flags}                           another connection to the same node: it is closed
 *   {signal, Control, Message, Weight}              the same for a long message; esi_route_wait() counts it
 *   {signal, frames, Bytes}                         whole frames to write: see esi_outgoing_add()
 *   call `busy`                                     answered when fewer bytes wait than `busy_bytes`
 *   {fired, Ref, Reason}                            what a local process monitors by Ref has ended */
#ifndef CLUSTER_CONN_WRITER_H
#define CLUSTER_CONN_WRITER_H

#include <engset/match.h>
#include "term/alias.h"

/* How many messages of processes may wait in a carrier's mailbox: further senders wait. */
enum { ESI_CARRIER_ROOM = 1024 };

/* Sends one of these messages without a wait, whatever is in the mailbox. ES_ENOMEM. Any thread, outside the
 * runtime. */
es_err esi_carrier_tell(es_pid carrier, es_literal message);

/* Sends a message to the process `name` of the other node, over this connection only, and without a wait.
 * Process only. */
es_err esi_carrier_send(es_pid carrier, es_atom name, es_literal message);

/* Sends `message` from the calling process to `to`, a process of the other node, in less time than
 * es_send_wait() takes for the same signal. False: nothing was sent, for whatever reason, as that the carrier
 * has no room. Any thread, outside the runtime. */
bool esi_carrier_try_send(es_pid carrier, es_pid to, es_term message);

/* Writes signals to `fd` until the connection is lost or the node stops. The caller is the carrier, traps
 * exits, and is linked to the process that reads. `flags` are those that both nodes have sent in the
 * handshake. `alias` is NULL, or that of an isolated child. */
void esi_write_signals(int fd, es_atom node, uint64_t flags, const struct esi_alias *alias);

#endif
