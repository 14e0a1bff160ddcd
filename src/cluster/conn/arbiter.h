/* cluster/conn/arbiter.h - decides which of several connections to one peer this node uses.
 *
 * R1  Among authenticated connections the later one wins. An incoming handshake gets a serial number when it
 *     is admitted, and an outgoing one before it sends its proof. The peer cannot have finished the handshake
 *     by then, so its reconnect has a higher number.
 * R2  An incoming connection is recorded before it is acknowledged. Otherwise it could deliver messages after
 *     a later connection has come and gone.
 * R3  Two attempts are simultaneous only while this node has a socket and has not sent its proof. The attempt
 *     of the greater name then continues, as in Erlang. Before that, this node may be dialing a former
 *     address of the peer. After that, only the peer knows whether it is reconnecting, and the status `alive`
 *     asks it.
 * R4  An outgoing attempt waits for the admitted handshakes of the same peer (pending.h). The wait is limited,
 *     since those are not authenticated yet.
 * R5  An authenticated incoming connection interrupts an outgoing attempt, wherever that waits.
 * R6  An attempt whose proof was rejected may start again, with another cookie. It gives up its serial number,
 *     and is then like a new attempt after a failed one.
 *
 * All functions: process only. Model: models/reconnect.pml. */
#ifndef CLUSTER_CONN_ARBITER_H
#define CLUSTER_CONN_ARBITER_H

#include "cluster/conn/connection_table.h"
#include "cluster/conn/handshake.h"

/* Returns the status for the caller's incoming handshake from the node `name`, and writes its serial number. */
enum esi_handshake_status esi_arbiter_admit(const char *name, uint64_t *serial);

enum esi_verdict {
    ESI_VERDICT_USE,     /* `*conn` must use the socket: the caller, or a process that was connecting */
    ESI_VERDICT_REPLACE, /* `*conn` has an earlier connection: the caller kills it, and asks again */
    ESI_VERDICT_REJECT,  /* a later connection exists, or there is no memory */
};

/* Decides about the caller's incoming connection, after the peer has proved the cookie. */
enum esi_verdict esi_arbiter_claim(es_atom node, uint64_t serial, es_pid *conn);

/* Moves the caller's outgoing attempt to `phase`. Otherwise it returns false, and `*rival` is the process of an
 * incoming handshake to wait for, or ES_NO_PID if an incoming connection has superseded the attempt. Without
 * `may_wait`, handshakes that are not authenticated are ignored. */
bool esi_arbiter_advance(es_atom node, enum esi_conn_phase phase, bool may_wait, es_pid *rival);

/* Moves the caller's outgoing attempt back to its start (R6), unless an incoming connection has superseded it. */
void esi_arbiter_restart(es_atom node);

/* Returns true if an incoming connection has superseded the caller's outgoing attempt, or is about to. */
bool esi_arbiter_has_incoming(es_atom node);

#endif
