/* entity/outbox/relay.h - an outbox relay: the process that makes one attempt to deliver the messages that one entity
 * has posted to another. Process only. */
#ifndef ENTITY_OUTBOX_RELAY_H
#define ENTITY_OUTBOX_RELAY_H

#include "entity/shard/record.h"

struct esi_relay_task {
    struct esi_entities *service; /* of the sender */
    es_bin key;                   /* of the sender, encoded */
    es_term receiver;             /* {Service, Key} */
    uint64_t hash;                /* stands for the pair in reports */
    int64_t timeout_ms;           /* of each call */
    es_pid keeper;                /* marks.h */
};

/* Spawns a relay with a copy of `task`, linked to the caller. During a long run it sends {progress, Pid} to the process
 * of the alarms, and {slow_sender, Pid} when it waits long for the sender. Errors as es_spawn(). */
es_pid esi_relay_spawn(const struct esi_relay_task *task);

enum esi_relay_outcome {
    ESI_RELAY_DONE,
    ESI_RELAY_YIELDED, /* messages are left, but other senders may be waiting */
    ESI_RELAY_FAILED,
};

enum esi_relay_outcome esi_relay_outcome_of(es_term exit_reason);

/* Makes it a problem of the service that the relay of `task` gets no reply. */
void esi_relay_report_stall(const struct esi_relay_task *task);

#endif
