/* cluster/conn/encode.h - signals to another node, as the bytes that are written to the connection.
 *
 * A message that is longer than a fragment goes in parts, between which other signals go. The later signals
 * of its sender wait for its end, so that each receiver gets what a process sends in its order. All of it
 * belongs to the calling process, the carrier. */
#ifndef CLUSTER_CONN_ENCODE_H
#define CLUSTER_CONN_ENCODE_H

#include <engset/term.h>
#include "term/alias.h"
#include "term/atom_cache.h"

struct esi_long;
struct esi_late;

/* How many fragments of long messages are written at once, and what they borrow at most. A binary of 1 MiB has
 * 17 fragments: in five writes it takes a third longer than in two, and in one no less. */
enum { ESI_OUTGOING_FRAGMENTS = 9, ESI_OUTGOING_LENTS = 2 * ESI_OUTGOING_FRAGMENTS };

/* The last control message {SEND_SENDER, From, To} as bytes: mostly the next frame has the same one. */
struct esi_last_send {
    es_pid from, to;
    uint32_t atoms[2], atom_count; /* the indexes of those that begin the frame's list */
    uint32_t size;                 /* 0: there is none */
    uint8_t bytes[40];
};

struct esi_outgoing {
    uint8_t *bytes; /* ready to be written */
    size_t used, room;
    /* Parts of long binaries, which go from there to the connection: `size` bytes behind the first `at` of
     * `bytes`. */
    struct {
        size_t at;
        const uint8_t *bytes;
        size_t size;
    } lents[ESI_OUTGOING_LENTS];
    size_t lent_count;
    bool has_atom_cache, has_fragments, has_alternative; /* what both nodes can do */
    bool lacks_sender, lacks_exit_payload; /* the other node reads only the older forms, as erl_interface */
    struct esi_atom_cache *cache;
    const struct esi_alias *alias;       /* NULL, or that of an isolated child */
    struct esi_long *longs, **longs_end; /* the next fragment is of the first */
    struct esi_long *ended;              /* their last bytes are ready to be written */
    struct esi_late *late, **late_end;   /* signals that wait until there is no long message */
    struct esi_last_send last_send;
    size_t head_size; /* of the last frame, up to its terms */
    uint64_t sequences;
    int64_t weight; /* of the messages whose last byte is among `bytes` */
};

/* `flags` are those that both nodes have sent in the handshake. */
void esi_outgoing_init(struct esi_outgoing *out, uint64_t flags, const struct esi_alias *alias);

/* Adds a signal. `payload` may be es_none(). `weight` is what the caller wants to know of when the signal is
 * written. If `control` is an atom, `payload` is a binary with frames that esi_outgoing_add_behind() has made. */
void esi_outgoing_add(struct esi_outgoing *out, es_term control, es_term payload, int64_t weight);

/* Adds a frame that begins with `head` and goes on with `payload`. `head` is a frame without a payload, and
 * without an atom of a list: what esi_outgoing_add() makes for a control message if the flags are
 * ESI_NODE_FRAGMENTS only. False: the payload is longer than a fragment, and nothing was added. */
bool esi_outgoing_add_behind(struct esi_outgoing *out, const uint8_t *head, size_t head_size,
                             es_term payload);

/* Adds the next fragments of long messages, if there are some. Then nothing can be added until
 * esi_outgoing_written(). */
void esi_outgoing_continue(struct esi_outgoing *out);

/* Tells where the bytes lie that are to be written, and returns in how many pieces. */
struct iovec;
enum { ESI_OUTGOING_PIECES = 2 * ESI_OUTGOING_LENTS + 1 };
size_t esi_outgoing_pieces(const struct esi_outgoing *out, struct iovec *pieces);

/* Adds a frame without content. */
void esi_outgoing_add_tick(struct esi_outgoing *out);

/* Forgets the bytes, which have been written, and returns the weight of the signals that ended there. Signals
 * that waited for the end of a long message are now ready. */
int64_t esi_outgoing_written(struct esi_outgoing *out);

#endif
