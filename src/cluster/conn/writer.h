/* cluster/conn/writer.h - the signals that a connection process writes to another node.
 *
 * A connection process gets these messages. Control and Payload are terms of the distribution protocol
 * (control.h).
 *
 *   {signal, Control}, {signal, Control, Payload}   a signal to write
 *   {signal, Control, Message, Weight}              a long message; the connection table counts its Weight
 *   {signal, frames, Bytes}                         whole frames to write: see esi_outgoing_add()
 *   {watched, Here, Watcher, There, Object}         the remote Watcher monitors the local Object by the
 *                                                   reference There; Here is the local monitor for it
 *   {forgotten, There}                              the watcher has removed that monitor
 *   {refused, There, Reason}                        the watcher's call gets no reply: send its DOWN now
 *   {fired, Ref, Reason}                            the remote process that Ref monitors has ended
 *   tick                                            the peer has sent an empty frame
 *   call `busy`                                     gets its reply when at most `busy_bytes` are queued, or
 *                                                   when as many bytes are written as are queued now */
#ifndef CLUSTER_CONN_WRITER_H
#define CLUSTER_CONN_WRITER_H

#include <engset/match.h>
#include "term/alias.h"

/* How many messages of processes may wait in a connection process's mailbox: further senders wait. */
enum { ESI_WRITER_CAPACITY = 1024 };

/* Sends one of these messages without waiting, even if the mailbox is full. ES_ENOMEM. Any thread, outside
 * the runtime. */
es_err esi_writer_notify(es_pid conn, es_literal message);

/* As esi_writer_notify() and es_send_wait(). They also add `weight` to the connection's queued bytes, and no kill
 * comes between the two steps. */
es_err esi_writer_queue(es_pid conn, es_literal message, int64_t weight);
es_err esi_writer_queue_wait(es_pid conn, es_literal message, int64_t weight, int64_t timeout_ms);

/* Sends a message to the process `name` of the other node, over this connection only, and without a wait.
 * Process only. */
es_err esi_writer_send(es_pid conn, es_atom name, es_literal message);

/* Returns whether a process that sends through `conn` would have to wait. Any thread. */
bool esi_writer_is_busy(es_pid conn);

/* The caller gets {Tag, ok} when `conn` has taken all that waits for it now, unless it ends first. ES_ENOMEM.
 * Process only. */
es_err esi_writer_request_progress(es_pid conn, es_literal tag);

/* The fast path of es_send_wait() from the calling process to the remote process `to`. False: nothing was
 * sent, for example because the mailbox of `conn` is full. Any thread, outside the runtime. */
bool esi_writer_try_send(es_pid conn, es_pid to, es_term message);

/* Writes signals to `fd` until the connection is lost or the node stops. The caller is the connection
 * process, traps exits, and is linked to the process that reads. `flags` are those that both nodes have sent
 * in the handshake. `alias` is NULL, or that of an isolated child. False: a write has failed. */
bool esi_write_signals(int fd, es_atom node, uint64_t flags, const struct esi_alias *alias);

#endif
