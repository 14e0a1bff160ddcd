/* proc/mailbox/broadcast.h - sends one message to many local processes, with the effect of an es_send() to each.
 *
 * The message is measured and copied once, and its long binaries become shared ones. Each receiver gets a clone.
 * Any thread may call these functions, outside the runtime. A process may yield in them, or be killed. */
#ifndef PROC_MAILBOX_BROADCAST_H
#define PROC_MAILBOX_BROADCAST_H

#include "term/copy.h"

struct esi_message;

/* A caller passes this many receivers at a time, if it has them. Their control blocks are fetched together. */
enum { ESI_BROADCAST_BATCH = 32 };

struct esi_broadcast {
    es_term message;
    int64_t count;                /* of the receivers so far that had not exited */
    struct esi_message *prepared; /* the process owns it; NULL: each receiver gets a copy of `message` */
    struct esi_term_block block;  /* the words of `prepared` */
    es_term kept;                 /* what a thread outside the runtime has instead; or none */
};

/* `message` is no pattern, and stays valid until esi_broadcast_fini(). It is prepared only if it `is_for_many`,
 * and there is memory. The copy does not count against the caller's memory limit. */
void esi_broadcast_init(struct esi_broadcast *broadcast, es_term message, bool is_for_many);
void esi_broadcast_fini(struct esi_broadcast *broadcast);

/* Sends the message to the processes with the `count` ids, in this order. It stops at the first error, which is
 * one of es_send(). */
ES_CHECKED es_err esi_broadcast_send(struct esi_broadcast *broadcast, const uint64_t *ids, int count);

#endif
