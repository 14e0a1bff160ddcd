/* entity/outbox/backlog.h - the entities of this node that have unsent messages or a due alarm, and the timers of
 * their retries. The timers are monotonic, so a correction of the wall clock does not move them.
 *
 * At its time a *waker* calls the entity. That runs its alarm and reports its work, as it does after each commit.
 *
 * I1  An entry has a timer exactly if it may have work and has no waker.
 * I2  An entry is freed when it has no work, no waker and no delivery.
 *
 * Call from: the process of alarm/alarms.h. */
#ifndef ENTITY_OUTBOX_BACKLOG_H
#define ENTITY_OUTBOX_BACKLOG_H

#include "entity/extra.h"
#include "entity/outbox/jobs.h"
#include "entity/shard/record.h"

struct esi_backlog_entry {
    struct esi_map_node by_key;  /* {the key's hash, a serial number} */
    struct esi_map_node by_time; /* {wake_ms, that number} */
    struct esi_job waker;
    struct esi_work work; /* of the last report */
    int64_t wake_ms;      /* ESI_NEVER: it has no work */
    uint64_t report_count;
    int32_t shard, delivery_count, failure_count;
    bool has_timer, has_waker;
    bool is_due_in_store; /* a report that is on its way may be older than that finding */
    size_t key_size;
    uint8_t key[];
};

struct esi_backlog {
    struct esi_entities *service;
    struct esi_map entries, timers;
    struct esi_jobs wakers;
    uint64_t serial;
    int64_t now_ms; /* monotonic; the owner sets it before each event */
};

void esi_backlog_init(struct esi_backlog *backlog, struct esi_entities *service);

/* Finds or adds the entry of an encoded key. Pass it to one of the next three functions. */
struct esi_backlog_entry *esi_backlog_entry_of(struct esi_backlog *backlog, int32_t shard, es_bin key);

/* The store has a record with the past time `due_ms` for it. */
void esi_backlog_on_due(struct esi_backlog *backlog, struct esi_backlog_entry *entry, int64_t due_ms);

/* Wakes the entity in a second, unless it reports before. */
void esi_backlog_expect_report(struct esi_backlog *backlog, struct esi_backlog_entry *entry);

/* These two may free the entry. */
void esi_backlog_on_report(struct esi_backlog *backlog, struct esi_backlog_entry *entry,
                           struct esi_work work);
void esi_backlog_end_delivery(struct esi_backlog *backlog, struct esi_backlog_entry *entry);

/* Ignores a process that is no waker. */
void esi_backlog_on_exit(struct esi_backlog *backlog, es_pid pid, es_term reason);

/* Starts the wakers that are due. Returns when to call it again, or ESI_NEVER. */
int64_t esi_backlog_run(struct esi_backlog *backlog);

/* Returns whether an entity is due and has no waker yet. */
bool esi_backlog_is_congested(const struct esi_backlog *backlog);

/* Publishes the metrics, and reports a stalled waker. Returns the number of entries. */
int64_t esi_backlog_survey(const struct esi_backlog *backlog);

#endif
