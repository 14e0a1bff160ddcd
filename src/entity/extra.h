/* entity/extra.h - what is stored beside an entity's row: its alarm, its outbox and its deduplication records.
 * The format is in docs/clusters/stores.md. It has no clock and sends nothing. Process only.
 *
 * An entity is named by {Service, Key}, where Service is a binary. Numbers of messages are ordered by es_compare().
 *
 * I1  The messages for one receiver are in the order of their numbers.
 * I2  Each message's receiver has a link. A link without messages waits until its deduplication record is gone. */
#ifndef ENTITY_EXTRA_H
#define ENTITY_EXTRA_H

#include <engset/queue.h>

enum { ESI_OUTBOX_MESSAGES_MAX = 1024, ESI_OUTBOX_BYTES_MAX = 1 << 20 };
enum { ESI_STAMP_BYTES = 8 }; /* follow each message, and do not count for the limit: server/stamp.h */

enum { ESI_RETRY_MIN_MS = 1000, ESI_RETRY_MAX_MS = 60000 };

/* The stored time of a record that has messages, or an alarm that has been attempted. The time of a retry could come
 * from a wrong clock, and would then hide the record from the next holder. */
enum { ESI_ALWAYS_DUE = 1 };

/* When an alarm or a delivery is tried again. Times are those of es_wall_ms(). */
struct esi_retry {
    int64_t attempts; /* that have begun since the last success */
    int64_t at_ms;
};

/* All zero: there is nothing. */
struct esi_extra {
    int64_t alarm_ms; /* 0: none */
    struct esi_retry alarm_retry;
    bool is_ringing;   /* its callback runs, and has not set it */
    es_queue messages; /* {Receiver, Number, Bytes} */
    es_queue links;    /* {Receiver, NumberOfItsLastMessage, Attempts, RetryMs} */
    es_queue dedups;   /* {Sender, NumberOfItsLastMessage} */
    size_t message_bytes;
    bool has_changed; /* since it was loaded or written */
};

/* Fills the zeroed `extra`. ES_EINVAL, with a detail: the bytes cannot be read. */
ES_CHECKED es_err esi_extra_decode(struct esi_extra *extra, es_bin bytes);

/* Returns a binary that the caller owns. It is empty if there is nothing to store. */
es_term esi_extra_encode(const struct esi_extra *extra);

bool esi_extra_is_empty(const struct esi_extra *extra);

/* Returns the time that the store keeps for the record: that of the alarm, ESI_ALWAYS_DUE, or 0 for none. */
int64_t esi_extra_due_ms(const struct esi_extra *extra);

struct esi_work {
    int64_t wait_ms; /* until the alarm or a further receiver is due; -1: at most a future alarm is left */
    int64_t alarm_ms;
    int64_t message_count;
    int64_t posted_ms; /* of the oldest message; 0: not known */
};

struct esi_work esi_extra_work(const struct esi_extra *extra, int64_t now_ms);

/* Drops its terms. */
void esi_extra_fini(struct esi_extra *extra);

/* Returns the map of the host's call `pending`, which the caller owns. `is_sensitive` hides the messages. */
es_term esi_extra_describe(const struct esi_extra *extra, bool is_sensitive);

/* ---- the alarm ---- */

void esi_extra_set_alarm(struct esi_extra *extra, int64_t wall_ms);

/* The same for a version without .info: the alarm only has to wake the entity. That mark lasts until an attempt. */
void esi_extra_set_wake_up(struct esi_extra *extra, int64_t wall_ms);
bool esi_extra_is_wake_only(const struct esi_extra *extra);

bool esi_extra_alarm_is_due(const struct esi_extra *extra, int64_t now_ms);

/* Counts an attempt, and sets the time of the next one. */
void esi_extra_begin_alarm(struct esi_extra *extra, int64_t now_ms);

/* ---- the outbox ---- */

/* The message gets the number {Run, {Count, Now}}. These rise for one key, also across a deletion, a restart and a
 * move, as far as they are committed. The time keeps a number of a lost history from being used again. */
struct esi_outbox_post {
    es_term receiver;
    es_bin message;
    int64_t run, count;
    /* Halves of the limits by which it may exceed them. Otherwise full outboxes could wait for each other. */
    enum { ESI_POST_PLAIN, ESI_POST_IN_DELIVERY, ESI_POST_REPLY } reserve;
};

/* ES_EFULL, with a detail. */
ES_CHECKED es_err esi_outbox_add(struct esi_extra *extra, struct esi_outbox_post post, int64_t now_ms);

/* Returns a list of the receivers whose time has come, which the caller owns. */
es_term esi_outbox_due_receivers(const struct esi_extra *extra, int64_t now_ms);

/* What a relay reports. A number is [] if there is none. */
struct esi_outbox_report {
    es_term receiver;
    es_term acknowledged; /* the receiver has committed all messages up to this number */
    es_term closed;       /* it has dropped its deduplication record, if that had at most this number */
    bool is_first;        /* this is a new attempt */
};

/* Takes the report, and returns the relay's next step, which the caller owns:
 *   {deliver, Attempts, [{Number, Bytes}]}, {close, Attempts, Number}, or `done`
 * The first two set .has_changed in any case. */
es_term esi_outbox_next(struct esi_extra *extra, struct esi_outbox_report report, int64_t now_ms);

/* Removes the oldest message for `receiver`; or else its link, if the close has failed three times. That is for a
 * receiver that is gone for good: a deduplication record there would stay. Returns the atom dropped, or none. */
es_term esi_outbox_drop(struct esi_extra *extra, es_term receiver, int64_t now_ms);

/* ---- deduplication records ---- */

/* Returns the number of the record, which is lent until the next change; none: there is no record. */
es_term esi_dedup_get(const struct esi_extra *extra, es_term sender);
void esi_dedup_set(struct esi_extra *extra, es_term sender, es_term number);

/* Drops the record, unless it is for a later message than `number`. Sets .has_changed in any case. */
void esi_dedup_close(struct esi_extra *extra, es_term sender, es_term number);

#endif
