/* queues.c - decides which pair of entities gets the next relay.
 *
 * Receivers are known by a hash. Two that have the same one only wait for each other. */
#include "entity/outbox/queues.h"

#include <engset/external.h>
#include <sys/param.h>
#include "base/assert.h"
#include "entity/outbox/relay.h"
#include "entity/server/directory.h"

enum { RELAYS_MAX = 1024, WINDOW_MIN = 4, WINDOW_MAX = 256, QUICK_MS = 1000 };

struct receiver {
    struct esi_map_node by_hash;
    struct esi_list in_ready, waiting;
    int relay_count, window;
};

struct delivery {
    struct esi_map_node by_pair; /* {the sender's serial number, the receiver's hash} */
    struct esi_list in_waiting;
    struct esi_job relay;
    struct esi_backlog_entry *sender;
    es_term name;           /* of the receiver; owned */
    uint64_t due_in_report; /* the last report that has named it since its relay started; 0: none */
    int64_t progress_ms;
    bool is_in_window; /* its relay counts there */
};

void esi_queues_init(struct esi_queues *queues, struct esi_backlog *backlog, struct esi_marks *marks)
{
    *queues = (struct esi_queues){.backlog = backlog, .marks = marks};
    esi_list_init(&queues->ready);
    esi_jobs_init(&queues->relays, RELAYS_MAX);
}

/* ---- receivers ---- */

static uint64_t receiver_hash(es_term name)
{
    const es_term encoded = es_term_to_binary(name, 0);
    es_bin bytes = {0};
    es_get_bin(encoded, &bytes);
    const uint64_t hash = esi_entity_key_hash(bytes);
    es_drop(encoded);
    return hash;
}

static struct receiver *receiver_of(struct esi_queues *queues, uint64_t hash)
{
    struct esi_map_node *node = esi_map_find(&queues->receivers, (struct esi_key){hash, 0});
    if (node)
        return ESI_CONTAINER_OF(node, struct receiver, by_hash);
    struct receiver *receiver = es_alloc(sizeof *receiver);
    receiver->window = WINDOW_MIN;
    esi_list_init(&receiver->in_ready);
    esi_list_init(&receiver->waiting);
    esi_map_insert(&queues->receivers, &receiver->by_hash, (struct esi_key){hash, 0});
    return receiver;
}

/* Follows each change. Frees a receiver that has no delivery. */
static void receiver_update(struct esi_queues *queues, struct receiver *receiver)
{
    const bool has_waiting = !esi_list_is_empty(&receiver->waiting);
    esi_assert(receiver->relay_count >= 0);
    if (!has_waiting || receiver->relay_count >= receiver->window)
        esi_list_remove(&receiver->in_ready);
    else if (!esi_list_is_linked(&receiver->in_ready))
        esi_list_push_back(&queues->ready, &receiver->in_ready);
    if (has_waiting || receiver->relay_count > 0)
        return;
    esi_map_remove(&queues->receivers, &receiver->by_hash);
    es_free(receiver);
}

/* ---- deliveries ---- */

static void delivery_enqueue(struct esi_queues *queues, struct delivery *delivery)
{
    struct receiver *receiver = receiver_of(queues, delivery->by_pair.key.b);
    esi_list_push_back(&receiver->waiting, &delivery->in_waiting);
    receiver_update(queues, receiver);
}

static void delivery_leave_window(struct esi_queues *queues, struct delivery *delivery, bool widens)
{
    if (!delivery->is_in_window)
        return;
    struct receiver *receiver = receiver_of(queues, delivery->by_pair.key.b);
    delivery->is_in_window = false;
    receiver->relay_count--;
    receiver->window = widens ? MIN(receiver->window + 1, WINDOW_MAX) : MAX(receiver->window - 1, WINDOW_MIN);
    receiver_update(queues, receiver);
}

void esi_queues_add(struct esi_queues *queues, struct esi_backlog_entry *sender, es_term receiver)
{
    const struct esi_key pair = {sender->by_key.key.b, receiver_hash(receiver)};
    struct esi_map_node *node = esi_map_find(&queues->deliveries, pair);
    if (node) {
        ESI_CONTAINER_OF(node, struct delivery, by_pair)->due_in_report = sender->report_count;
        return;
    }
    struct delivery *delivery = es_alloc(sizeof *delivery);
    delivery->sender = sender;
    delivery->name = es_keep(receiver);
    sender->delivery_count++;
    esi_map_insert(&queues->deliveries, &delivery->by_pair, pair);
    delivery_enqueue(queues, delivery);
}

/* After a failure the sender says when to try again. */
static void delivery_free(struct esi_queues *queues, struct delivery *delivery, bool has_failed)
{
    if (has_failed)
        esi_backlog_expect_report(queues->backlog, delivery->sender);
    esi_backlog_end_delivery(queues->backlog, delivery->sender);
    esi_map_remove(&queues->deliveries, &delivery->by_pair);
    es_drop(delivery->name);
    es_free(delivery);
}

static struct esi_relay_task delivery_task(const struct esi_queues *queues, const struct delivery *delivery)
{
    return (struct esi_relay_task){.service = queues->backlog->service,
                                   .key = es_bytes(delivery->sender->key, delivery->sender->key_size),
                                   .receiver = delivery->name,
                                   .hash = 3 * delivery->sender->by_key.key.a + delivery->by_pair.key.b,
                                   .timeout_ms = esi_jobs_timeout_ms(&queues->relays)};
}

static void delivery_start(struct esi_queues *queues, struct receiver *receiver, struct delivery *delivery)
{
    struct esi_relay_task task = delivery_task(queues, delivery);
    const bool is_held = task.service->shards[delivery->sender->shard].number != 0;
    const es_err error = esi_marks_find_keeper(queues->marks, es_tuple_get(task.receiver, 0), &task.keeper);
    const es_pid pid = is_held && error == ES_OK ? esi_relay_spawn(&task) : ES_NO_PID;
    if (es_pid_is_none(pid)) {
        delivery_free(queues, delivery, true);
        return;
    }
    delivery->due_in_report = 0;
    delivery->progress_ms = queues->backlog->now_ms;
    delivery->is_in_window = true;
    receiver->relay_count++;
    esi_jobs_add(&queues->relays, &delivery->relay, pid, queues->backlog->now_ms);
}

int64_t esi_queues_run(struct esi_queues *queues)
{
    while (!esi_list_is_empty(&queues->ready)) {
        const int64_t start_ms = esi_jobs_next_start_ms(&queues->relays, queues->backlog->now_ms);
        if (start_ms > queues->backlog->now_ms)
            return start_ms;
        struct receiver *receiver =
            ESI_CONTAINER_OF(esi_list_pop_front(&queues->ready), struct receiver, in_ready);
        struct esi_list *first = esi_list_pop_front(&receiver->waiting);
        esi_assert(first);
        delivery_start(queues, receiver, ESI_CONTAINER_OF(first, struct delivery, in_waiting));
        receiver_update(queues, receiver);
    }
    return ESI_NEVER;
}

void esi_queues_on_progress(struct esi_queues *queues, es_pid pid)
{
    struct esi_job *job = esi_jobs_find(&queues->relays, pid);
    if (job)
        ESI_CONTAINER_OF(job, struct delivery, relay)->progress_ms = queues->backlog->now_ms;
}

void esi_queues_on_slow_sender(struct esi_queues *queues, es_pid pid)
{
    struct esi_job *job = esi_jobs_find(&queues->relays, pid);
    if (job)
        delivery_leave_window(queues, ESI_CONTAINER_OF(job, struct delivery, relay), true);
}

void esi_queues_on_exit(struct esi_queues *queues, es_pid pid, es_term reason)
{
    struct esi_job *job = esi_jobs_find(&queues->relays, pid);
    if (!job)
        return;
    struct delivery *delivery = ESI_CONTAINER_OF(job, struct delivery, relay);
    const enum esi_relay_outcome outcome = esi_relay_outcome_of(reason);
    const bool was_quick = outcome != ESI_RELAY_FAILED && queues->backlog->now_ms - job->begun_ms < QUICK_MS;
    const bool has_new_message = delivery->due_in_report == delivery->sender->report_count;
    esi_jobs_remove(&queues->relays, job);
    delivery_leave_window(queues, delivery, was_quick);
    if (outcome == ESI_RELAY_YIELDED || (outcome == ESI_RELAY_DONE && has_new_message))
        delivery_enqueue(queues, delivery);
    else
        delivery_free(queues, delivery, outcome == ESI_RELAY_FAILED);
}

void esi_queues_survey(const struct esi_queues *queues)
{
    const struct delivery *oldest = NULL;
    ESI_MAP_EACH(node, &queues->relays.all)
    {
        const struct delivery *delivery = ESI_CONTAINER_OF(node, struct delivery, relay.by_pid);
        if (!oldest || delivery->progress_ms < oldest->progress_ms)
            oldest = delivery;
    }
    if (!oldest || queues->backlog->now_ms - oldest->progress_ms <= ESI_JOB_STALLED_MS)
        return;
    const struct esi_relay_task task = delivery_task(queues, oldest);
    esi_relay_report_stall(&task);
}
