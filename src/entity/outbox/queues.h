/* entity/outbox/queues.h - a queue of senders for each receiver of posted messages. The receivers take turns in
 * starting relays.
 *
 * Each receiver has a window, the number of relays that may call it concurrently. It grows while they finish quickly, so
 * that many deliveries share a commit. Otherwise it shrinks, so that calls to that entity do not wait long, and a stuck
 * receiver holds few relays. Call from: the process of alarm/alarms.h. */
#ifndef ENTITY_OUTBOX_QUEUES_H
#define ENTITY_OUTBOX_QUEUES_H

#include "entity/outbox/backlog.h"
#include "entity/outbox/marks.h"

struct esi_queues {
    struct esi_backlog *backlog;
    struct esi_marks *marks;
    struct esi_map receivers, deliveries;
    struct esi_list ready; /* the receivers that may start a relay */
    struct esi_jobs relays;
};

void esi_queues_init(struct esi_queues *queues, struct esi_backlog *backlog, struct esi_marks *marks);

/* The sender's latest report says that a delivery to `receiver` is due. */
void esi_queues_add(struct esi_queues *queues, struct esi_backlog_entry *sender, es_term receiver);

/* These three ignore a process that is no relay. */
void esi_queues_on_progress(struct esi_queues *queues, es_pid pid);
void esi_queues_on_slow_sender(struct esi_queues *queues, es_pid pid);
void esi_queues_on_exit(struct esi_queues *queues, es_pid pid, es_term reason);

/* Starts relays. Returns when to call it again, or ESI_NEVER. */
int64_t esi_queues_run(struct esi_queues *queues);

/* Reports the relay that has been stalled longest, if there is one. */
void esi_queues_survey(const struct esi_queues *queues);

#endif
