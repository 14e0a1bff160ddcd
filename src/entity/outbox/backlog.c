/* backlog.c - keeps an entry and a timer for each entity with pending work, and runs its wakers. */
#include "entity/outbox/backlog.h"

#include <engset/logger.h>
#include <stdio.h>
#include <string.h>
#include <sys/param.h>
#include "base/assert.h"
#include "entity/server/route.h"
#include "entity/store/writer.h"

ES_ATOMS(wake, failed);

enum {
    WAKERS_MAX = 256,
    WAIT_MIN_MS = 10, /* for an alarm that keeps setting itself to the past */
    BACKOFF_MAX_MS = 30000,
    BACKOFF_DOUBLINGS_MAX = 5,
    REPORTED_FAILURES = 2,
};

#define ENTRY_OF(node, member) ESI_CONTAINER_OF((node), struct esi_backlog_entry, member)

/* ---- the waker ---- */

/* The entity reports its alarm under the plain hash. */
static uint64_t waker_report_hash(es_bin key)
{
    return ~esi_entity_key_hash(key);
}

static __attribute__((noinline)) void waker_report(const struct esi_entities *service, es_bin key,
                                                   const char *cause)
{
    char name[ESI_REPEATED_KEY_BYTES], text[ESI_REPEATED_TEXT_BYTES];
    char copy[ESI_DETAIL_BYTES]; /* `cause` may be the last detail, which the next call can change */
    snprintf(copy, sizeof copy, "%s", cause);
    const es_term term = esi_entity_key_decode(key);
    es_print(name, sizeof name, term);
    snprintf(text, sizeof text,
             "the entity %s cannot be woken for its alarm or its messages, and is retried. The cause: %.200s",
             name, copy);
    es_drop(term);
    esi_health_note_repeated(esi_writers_health(service), waker_report_hash(key), text);
}

static void waker_main(es_term start)
{
    es_bin name = {0}, encoded = {0};
    es_term reply = es_none();
    int64_t timeout_ms = 0, failure_count = 0;
    const bool is_valid = es_match(start, ES_TUPLE(&name, &encoded, &timeout_ms, &failure_count));
    esi_assert(is_valid);
    const struct esi_entities *service = esi_entities_find(name);
    const es_term key = esi_entity_key_decode(encoded);
    if (es_is_none(key))
        es_exit(ES_TUPLE(es_am_shutdown, failed));
    const es_err error =
        esi_route_call_internal(es_lend(ES_TUPLE(name, key)), es_from_atom(wake), timeout_ms, &reply);
    if (error != ES_OK && failure_count >= REPORTED_FAILURES)
        waker_report(service, encoded, es_last_detail());
    if (error != ES_OK || !es_is_list(reply))
        es_exit(ES_TUPLE(es_am_shutdown, failed));
    esi_health_note_done(esi_writers_health(service), waker_report_hash(encoded));
}

/* ---- entries ---- */

void esi_backlog_init(struct esi_backlog *backlog, struct esi_entities *service)
{
    *backlog = (struct esi_backlog){.service = service};
    esi_jobs_init(&backlog->wakers, WAKERS_MAX);
}

struct esi_backlog_entry *esi_backlog_entry_of(struct esi_backlog *backlog, int32_t shard, es_bin key)
{
    const uint64_t hash = esi_entity_key_hash(key);
    struct esi_map_node *node = esi_map_next_after(&backlog->entries, (struct esi_key){hash, 0});
    for (; node && node->key.a == hash; node = esi_map_next_after(&backlog->entries, node->key)) {
        struct esi_backlog_entry *entry = ENTRY_OF(node, by_key);
        if (entry->key_size == key.size && memcmp(entry->key, key.data, key.size) == 0)
            return entry;
    }
    struct esi_backlog_entry *entry = es_alloc(sizeof *entry + key.size);
    entry->shard = shard;
    entry->wake_ms = ESI_NEVER;
    entry->key_size = key.size;
    memcpy(entry->key, key.data, key.size);
    esi_map_insert(&backlog->entries, &entry->by_key, (struct esi_key){hash, ++backlog->serial});
    return entry;
}

/* Restores I1 and I2. */
static void entry_schedule(struct esi_backlog *backlog, struct esi_backlog_entry *entry, int64_t wake_ms)
{
    if (entry->has_timer)
        esi_map_remove(&backlog->timers, &entry->by_time);
    entry->wake_ms = wake_ms;
    entry->has_timer = wake_ms != ESI_NEVER && !entry->has_waker;
    if (entry->has_timer) {
        esi_map_insert(&backlog->timers, &entry->by_time,
                       (struct esi_key){(uint64_t)wake_ms, entry->by_key.key.b});
    } else if (!entry->has_waker && entry->delivery_count == 0) {
        esi_map_remove(&backlog->entries, &entry->by_key);
        es_free(entry);
    }
}

static void entry_wake_within(struct esi_backlog *backlog, struct esi_backlog_entry *entry, int64_t wait_ms)
{
    entry_schedule(backlog, entry, MIN(entry->wake_ms, backlog->now_ms + wait_ms));
}

void esi_backlog_on_due(struct esi_backlog *backlog, struct esi_backlog_entry *entry, int64_t due_ms)
{
    if (due_ms != ESI_ALWAYS_DUE)
        entry->work.alarm_ms = due_ms;
    entry->is_due_in_store = true;
    entry_wake_within(backlog, entry, entry->failure_count ? BACKOFF_MAX_MS : 0);
}

void esi_backlog_expect_report(struct esi_backlog *backlog, struct esi_backlog_entry *entry)
{
    entry_wake_within(backlog, entry, ESI_RETRY_MIN_MS);
}

void esi_backlog_on_report(struct esi_backlog *backlog, struct esi_backlog_entry *entry, struct esi_work work)
{
    const int64_t wake_ms = work.wait_ms < 0 ? ESI_NEVER : backlog->now_ms + MAX(work.wait_ms, WAIT_MIN_MS);
    entry->work = work;
    entry->report_count++;
    entry_schedule(backlog, entry, entry->is_due_in_store ? MIN(entry->wake_ms, wake_ms) : wake_ms);
}

void esi_backlog_end_delivery(struct esi_backlog *backlog, struct esi_backlog_entry *entry)
{
    esi_assert(entry->delivery_count > 0);
    entry->delivery_count--;
    entry_schedule(backlog, entry, entry->wake_ms);
}

static void entry_back_off(struct esi_backlog *backlog, struct esi_backlog_entry *entry)
{
    const int doublings = MIN(entry->failure_count, BACKOFF_DOUBLINGS_MAX);
    entry->failure_count = doublings + 1;
    entry_schedule(backlog, entry, backlog->now_ms + MIN(ESI_RETRY_MIN_MS << doublings, BACKOFF_MAX_MS));
}

/* A shard that comes back is read again. */
static void entry_start_waker(struct esi_backlog *backlog, struct esi_backlog_entry *entry)
{
    esi_assert(!entry->has_waker); /* I1 */
    entry->is_due_in_store = false;
    if (!backlog->service->shards[entry->shard].number) {
        entry_schedule(backlog, entry, ESI_NEVER);
        return;
    }
    const es_pid pid =
        es_spawn_opt(ES_WITH(.link = true, .label = "entities: waker"), waker_main,
                     ES_TUPLE(es_atom_text(backlog->service->name), es_bytes(entry->key, entry->key_size),
                              esi_jobs_timeout_ms(&backlog->wakers), entry->failure_count));
    if (es_pid_is_none(pid)) {
        entry_back_off(backlog, entry);
        return;
    }
    esi_jobs_add(&backlog->wakers, &entry->waker, pid, backlog->now_ms);
    entry->has_waker = true;
    entry_schedule(backlog, entry, backlog->now_ms + ESI_RETRY_MIN_MS); /* it may report on another node */
}

void esi_backlog_on_exit(struct esi_backlog *backlog, es_pid pid, es_term reason)
{
    struct esi_job *job = esi_jobs_find(&backlog->wakers, pid);
    if (!job)
        return;
    struct esi_backlog_entry *entry = ENTRY_OF(job, waker);
    esi_jobs_remove(&backlog->wakers, job);
    entry->has_waker = false;
    if (!es_is(reason, es_am_normal)) {
        entry_back_off(backlog, entry);
        return;
    }
    entry->failure_count = 0;
    entry_schedule(backlog, entry, entry->wake_ms);
}

int64_t esi_backlog_run(struct esi_backlog *backlog)
{
    for (struct esi_map_node *node; (node = esi_map_first(&backlog->timers));) {
        struct esi_backlog_entry *entry = ENTRY_OF(node, by_time);
        const int64_t free_ms = esi_jobs_next_start_ms(&backlog->wakers, backlog->now_ms);
        const int64_t start_ms = MAX(entry->wake_ms, free_ms);
        if (start_ms > backlog->now_ms)
            return start_ms;
        entry_start_waker(backlog, entry);
    }
    return ESI_NEVER;
}

bool esi_backlog_is_congested(const struct esi_backlog *backlog)
{
    const struct esi_map_node *first = esi_map_first(&backlog->timers);
    return first && (int64_t)first->key.a <= backlog->now_ms;
}

int64_t esi_backlog_survey(const struct esi_backlog *backlog)
{
    const int64_t wall_ms = es_wall_ms();
    const struct esi_backlog_entry *stalled = NULL;
    int64_t gauges[ESI_BACKLOG_GAUGES] = {0}, count = 0;
    ESI_MAP_EACH(node, &backlog->entries)
    {
        const struct esi_backlog_entry *entry = ENTRY_OF(node, by_key);
        const struct esi_work *work = &entry->work;
        count++;
        if (!backlog->service->shards[entry->shard].number)
            continue;
        gauges[ESI_UNSENT_MESSAGES] += work->message_count;
        if (work->posted_ms)
            gauges[ESI_MESSAGE_AGE_MS] = MAX(gauges[ESI_MESSAGE_AGE_MS], wall_ms - work->posted_ms);
        if (work->alarm_ms && work->alarm_ms <= wall_ms) {
            gauges[ESI_DUE_ALARMS]++;
            gauges[ESI_ALARM_AGE_MS] = MAX(gauges[ESI_ALARM_AGE_MS], wall_ms - work->alarm_ms);
        }
        if (entry->has_waker && backlog->now_ms - entry->waker.begun_ms > ESI_JOB_STALLED_MS)
            stalled = entry;
    }
    for (int i = 0; i < ESI_BACKLOG_GAUGES; i++)
        esi_writers_health(backlog->service)->backlog[i] = gauges[i];
    if (stalled)
        waker_report(backlog->service, es_bytes(stalled->key, stalled->key_size), "it is busy, or hangs");
    return count;
}
