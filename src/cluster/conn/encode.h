/* cluster/conn/encode.h - encodes signals for another node as frames.
 *
 * A long message is sent in fragments, interleaved with other signals. Later signals of the same sender are
 * deferred until its last fragment, which keeps the order of each sender's signals. A signal whose sender is
 * unknown waits for all earlier signals, and for no later one. All memory belongs to the calling process. */
#ifndef CLUSTER_CONN_ENCODE_H
#define CLUSTER_CONN_ENCODE_H

#include <engset/term.h>
#include "term/alias.h"
#include "term/atom_cache.h"

struct esi_long;
struct esi_deferred;

/* The maximum of fragments, and of borrowed byte ranges, in one write. A binary of 1 MiB has 17 fragments: in
 * five writes it takes a third longer than in two, and in one no less. */
enum { ESI_OUTGOING_FRAGMENTS = 9, ESI_OUTGOING_LENTS = 2 * ESI_OUTGOING_FRAGMENTS };

/* The last control message {SEND_SENDER, From, To} as bytes: mostly the next frame has the same one. */
struct esi_last_send {
    es_pid from, to;
    uint32_t atoms[2], atom_count; /* the first atoms of the frame's list, as indexes */
    uint32_t size;                 /* 0: there is none */
    uint8_t bytes[40];
};

struct esi_outgoing {
    uint8_t *bytes; /* ready to be written */
    size_t used, capacity;
    /* Ranges of long binaries that are written without a copy. Each is inserted at the offset `at` of the
     * buffer. */
    struct {
        size_t at;
        const uint8_t *bytes;
        size_t size;
    } lents[ESI_OUTGOING_LENTS];
    size_t lent_count;
    bool has_atom_cache, has_fragments, has_alternative; /* what both nodes can do */
    bool lacks_sender, lacks_exit_payload; /* the other node reads only the older forms, as erl_interface */
    struct esi_atom_cache *cache;
    const struct esi_alias *alias;                 /* NULL, or that of an isolated child */
    struct esi_long *longs, **longs_end;           /* a round-robin queue */
    struct esi_long *ended;                        /* their last bytes are ready to be written */
    struct esi_deferred *deferred, **deferred_end; /* signals of unknown senders, the oldest first */
    struct esi_last_send last_send;
    size_t head_size; /* of the last frame, up to its terms */
    uint64_t sequences;
    uint64_t arrivals; /* numbers the long messages and deferred signals in the order of their arrival */
    int64_t weight;    /* of the messages whose last byte is among `bytes` */
};

/* `flags` are those that both nodes have sent in the handshake. */
void esi_outgoing_init(struct esi_outgoing *out, uint64_t flags, const struct esi_alias *alias);

/* Adds a signal. `payload` may be es_none(). esi_outgoing_written() returns `weight` when the signal has been
 * written. A weight above the size of a fragment must be what esi_encode_measure() returns for `payload`. If
 * `control` is an atom, `payload` is a binary with frames that esi_outgoing_add_behind() has made. */
void esi_outgoing_add(struct esi_outgoing *out, es_term control, es_term payload, int64_t weight);

/* Adds a frame that begins with `head` and goes on with `payload`. `head` is a frame without a payload, and
 * without an atom of a list: what esi_outgoing_add() makes for a control message if the flags are
 * ESI_NODE_FRAGMENTS only. False: the payload is longer than a fragment, and nothing was added. */
bool esi_outgoing_add_behind(struct esi_outgoing *out, const uint8_t *head, size_t head_size,
                             es_term payload);

/* Adds the next fragments of long messages, if there are some. Then nothing can be added until
 * esi_outgoing_written(). */
void esi_outgoing_continue(struct esi_outgoing *out);

/* Fills `pieces` with the ranges to write, and returns their number. */
struct iovec;
enum { ESI_OUTGOING_PIECES = 2 * ESI_OUTGOING_LENTS + 1 };
size_t esi_outgoing_pieces(const struct esi_outgoing *out, struct iovec *pieces);

/* Adds a frame without content. */
void esi_outgoing_add_tick(struct esi_outgoing *out);

/* Empties the buffer after a write, and returns the weight of the signals that the write completed. Encodes
 * the deferred signals that need not wait any longer. */
int64_t esi_outgoing_written(struct esi_outgoing *out);

#endif
