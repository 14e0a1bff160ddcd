/* cluster/conn/dial.h - opens a socket to another node, and encrypts it if this node does that. The handshake
 * of the distribution protocol follows in setup.c. Process only. */
#ifndef CLUSTER_CONN_DIAL_H
#define CLUSTER_CONN_DIAL_H

#include <engset/term.h>

enum { ESI_SETUP_MS = 7000 }; /* as in OTP: for each step */

/* Returns a socket that the caller owns; < 0: an es_err, with a detail. The addresses of the host share
 * `time_ms`. */
int64_t esi_dial(const char *node, int64_t time_ms);

/* Dials in a linked process, so that the caller, which traps exits, can wait for other messages meanwhile.
 * The exit signal `shutdown` interrupts that process until it has a socket, and `kill` afterwards. ES_NO_PID:
 * it cannot be spawned. */
es_pid esi_dial_start(es_atom node);

/* Reads the exit reason of that process. Returns a socket that the caller owns, or -1 and the cause in
 * `error`. */
int esi_dial_finish(es_term reason, char *error, size_t size);

/* Limits TCP's back-off, so that the connection continues soon after an outage. */
void esi_socket_limit_back_off(int fd);

#endif
