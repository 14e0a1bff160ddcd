/* cluster/conn/read_coalescing.h - decides when the reader of a connection pauses to coalesce reads.
 *
 * An Erlang node writes each message by itself. If the reader sleeps in the poller between two of them, each
 * write has to wake it and is a TCP segment of its own, which halves what the other node can send. So the
 * reader pauses when many short reads follow each other closely. The pause grows while the flood lasts, and
 * so stays short against the time that the flood has taken.
 *
 * The flood ends when this node sends a few messages: the other node may wait for them. With hundreds it has
 * work for longer than the pause. If it does not read as fast as this node sends, megabytes wait for it: then
 * the pause grows further, until the full window makes its kernel coalesce the writes. */
#ifndef CLUSTER_CONN_READ_COALESCING_H
#define CLUSTER_CONN_READ_COALESCING_H

#include <stdbool.h>
#include <stdint.h>

/* All zero: there is no flood. */
struct esi_coalescing {
    int reads;        /* consecutive short reads */
    int small_reads;  /* the buffer stays small for this many more reads */
    int64_t pause_ns; /* the last one */
    int64_t last_ns;
    int64_t joined_bytes; /* of the reads since the last pause */
};

/* Reads have brought `got_bytes` since the last call, and left none in the socket. This node has sent about
 * `sent` messages meanwhile; `is_behind`: more wait, because the socket is full. Returns how long the reader
 * pauses before the next read; mostly 0. */
int64_t esi_coalescing_note(struct esi_coalescing *flood, int64_t got_bytes, int64_t sent, bool is_behind,
                            int64_t now_ns);

/* Returns true if the peer has a backlog, or had one a few reads ago. A small receive buffer then lets the
 * TCP window fill. */
static inline bool esi_coalescing_wants_small_buffer(const struct esi_coalescing *flood)
{
    return flood->small_reads > 0;
}

#endif
