/* cluster/conn/dispatch.h - acts on the frames that come from another node. */
#ifndef CLUSTER_CONN_DISPATCH_H
#define CLUSTER_CONN_DISPATCH_H

#include <engset/term.h>
#include "cluster/conn/reassemble.h"
#include "proc/mailbox/batch.h"
#include "term/alias.h"

enum { ESI_HEAD_MOST = 112 };

/* What is known of the node at the other end. */
struct esi_peer {
    es_atom node;
    es_pid carrier;
    uint32_t creation;
    uint64_t flags;             /* those that both nodes have sent in the handshake */
    uint32_t new_atoms;         /* it may make that many more */
    struct esi_atom_list *list; /* NULL: the frames have none */
    struct esi_parts *parts;
    bool is_reported;              /* the log has told that the isolated child sends what it may not */
    const struct esi_alias *child; /* NULL: a node. Otherwise an isolated child, which may be hostile */
    uint64_t *words;               /* memory for one control message, of the process that reads */
    size_t word_room;
    es_term long_control; /* a copy of that message, if it has long binaries; that process owns it */
    /* The last head of a frame, up to its payload, if it had no new atoms, with its control message in `words`.
     * A process that sends many messages to another one begins all their frames with the same bytes. */
    uint8_t head[ESI_HEAD_MOST];
    size_t head_size; /* 0: none */
    es_term control;
    struct esi_batch batch; /* messages that are decoded and not yet delivered */
};

/* esi_isolated_may_send() of isolate/isolate.h. That layer sets it before main(). */
extern bool (*esi_child_may_send_hook)(es_pid child, es_term to, es_term message, es_pid *receiver);

/* What stands in front of the bytes in a later fragment of a long message. */
enum { ESI_FRAGMENT_HEAD = 18 };

/* Returns where the bytes of a later fragment of a long message belong: `size` bytes behind `head`, which has
 * ESI_FRAGMENT_HEAD bytes. The caller reads them to there and calls esi_receive_placed(). NULL: this is another
 * frame, or something is wrong, and esi_receive_frame() gets it. Process only. */
uint8_t *esi_receive_place(const struct esi_peer *peer, const uint8_t *head, size_t size);
const char *esi_receive_placed(struct esi_peer *peer, const uint8_t *head, const uint8_t *place, size_t size);

/* Acts on one frame, without its length. Returns NULL, or what is wrong with it: then the connection ends.
 * A message may wait for the following ones, until esi_receive_flush(). Process only. */
const char *esi_receive_frame(struct esi_peer *peer, const uint8_t *frame, size_t size);

/* Delivers the messages that wait. Call it after the last frame that is at hand. Process only. */
void esi_receive_flush(struct esi_peer *peer);

#endif
