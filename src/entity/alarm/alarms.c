/* alarms.c - reads the due records of the shards that this node holds, and starts a job for each.
 *
 * It keeps one time for each shard, and nothing for each alarm. When that time has come it makes a pass: it reads the
 * shard's records in pages, in the order of their times, up to the first one that is not due. A *waker* calls each of
 * those entities, which first runs its alarm, and then names the receivers that need a *courier*.
 *
 * A job may fail, or be left out for a limit. Its record then stays due. So each pass that has found a due record is
 * followed by a *full* one, which begins at the first record. The other passes begin at their own time, and so do not
 * try the failed records again. */
#include "entity/alarm/alarms.h"

#include <engset/external.h>
#include <engset/link.h>
#include <engset/logger.h>
#include <engset/receive.h>
#include <stdio.h>
#include <sys/param.h>
#include "base/assert.h"
#include "entity/alarm/courier.h"
#include "entity/server/route.h"
#include "entity/store/writer.h"

ES_ATOMS(due, wake, receivers, not_migrated, failed);

enum {
    PAGE_ROWS = 64,
    WAKERS_MAX = 256,
    COURIERS_MAX = 1024,
    WAKE_MS = 5000,
    PASS_GAP_MS = 10, /* lets the records that become due under load share a pass */
    AGAIN_MIN_MS = 1000,
    AGAIN_MAX_MS = 30000,
    REPORTED_AGAIN_MS = 4000, /* two full passes in a row have followed a failure */
    CLOCK_CHECK_MS = 500,     /* the wall clock may jump */
};

#define NEVER INT64_MAX

struct shard {
    int64_t due_ms;   /* of the first record that no pass has found due, or NEVER */
    int64_t full_ms;  /* of the next full pass, or NEVER */
    int64_t ended_ms; /* of the last pass */
    int64_t again_ms; /* the pause after a pass that has found a due record */
    es_term cursor;   /* {Ms, Key}, the last record of the pass; none: no pass is under way */
    bool has_found;   /* that pass, a due record */
    bool has_failed;  /* a waker has, since a full pass began */
};

#define IDLE_SHARD \
    ((struct shard){.due_ms = NEVER, .full_ms = NEVER, .again_ms = AGAIN_MIN_MS, .cursor = es_none()})

struct job {
    struct esi_map_node by_pid;
    struct esi_map_node by_task; /* {the hash of the key, that of a courier's receiver or 0} */
    int32_t shard;
};

struct alarms {
    struct esi_entities *service;
    es_pid parent;
    struct esi_map jobs_by_pid, jobs_by_task;
    int waker_count, courier_count;
    int32_t turn; /* the shard that is looked at first */
    struct shard shards[];
};

/* ---- jobs ---- */

static struct esi_entities *service_at(es_term address)
{
    uint64_t number = 0;
    es_get_uint64(address, &number);
    return (struct esi_entities *)(uintptr_t)number;
}

static __attribute__((noinline)) void waker_report(const struct esi_entities *service, es_term key,
                                                   uint64_t hash)
{
    char name[ESI_REPEATED_KEY_BYTES], text[ESI_REPEATED_TEXT_BYTES];
    es_print(name, sizeof name, key);
    snprintf(
        text, sizeof text,
        "the entity %s cannot be woken for its alarm or its messages, and is tried again. The cause: %.200s",
        name, es_last_detail());
    esi_health_note_repeated(esi_writers_health(service), hash, text);
}

/* {Alarms, Service, EncodedKey, ReportsFailure} */
static void waker_main(es_term start)
{
    const struct esi_entities *service = service_at(es_tuple_get(start, 1));
    es_pid alarms = ES_NO_PID;
    es_bin encoded = {0};
    es_term answer = es_none();
    bool reports = false;
    es_match(start, ES_TUPLE(&alarms, ES_ANY, &encoded, &reports));
    const uint64_t hash =
        ~esi_entity_key_hash(encoded); /* the entity reports its alarm under the plain one */
    const es_term key = esi_entity_key_decode(encoded);
    if (es_is_none(key))
        es_exit(ES_TUPLE(es_am_shutdown, failed));
    const es_term entity = es_lend(ES_TUPLE(es_atom_text(service->name), key));
    const es_err error = esi_route_call_internal(entity, es_from_atom(wake), WAKE_MS, &answer);
    if (error != ES_OK && reports)
        waker_report(service, key, hash);
    if (error != ES_OK || !es_is_list(answer))
        es_exit(ES_TUPLE(es_am_shutdown, failed));
    esi_health_note_done(esi_writers_health(service), hash);
    if (!es_is_nil(answer))
        es_send(alarms, ES_TUPLE(receivers, es_self(), entity, answer));
}

/* {Service, Sender, Receiver, Hash} */
static void courier_main(es_term start)
{
    uint64_t hash = 0;
    es_sensitive(true); /* it has the messages of entities */
    es_get_uint64(es_tuple_get(start, 3), &hash);
    esi_courier_run(service_at(es_tuple_get(start, 0)), es_tuple_get(start, 1), es_tuple_get(start, 2), hash);
}

static bool job_is_courier(const struct job *job)
{
    return job->by_task.key.b != 0;
}

static void alarms_add_job(struct alarms *a, es_pid pid, struct esi_key task, int32_t shard)
{
    if (es_pid_is_none(pid))
        return;
    struct job *job = es_alloc(sizeof *job);
    job->shard = shard;
    esi_map_insert(&a->jobs_by_pid, &job->by_pid, (struct esi_key){pid.id, 0});
    esi_map_insert(&a->jobs_by_task, &job->by_task, task);
    if (job_is_courier(job))
        a->courier_count++;
    else
        a->waker_count++;
}

static struct job *alarms_find_job(const struct alarms *a, es_pid pid)
{
    struct esi_map_node *node = esi_map_find(&a->jobs_by_pid, (struct esi_key){pid.id, 0});
    return node ? ESI_CONTAINER_OF(node, struct job, by_pid) : NULL;
}

static void alarms_start_waker(struct alarms *a, int32_t shard, es_bin key)
{
    const struct esi_key task = {esi_entity_key_hash(key), 0};
    if (esi_map_find(&a->jobs_by_task, task))
        return;
    const bool reports = a->shards[shard].again_ms >= REPORTED_AGAIN_MS;
    const es_pid pid = es_spawn_opt(ES_WITH(.link = true, .label = "entities: waker"), waker_main,
                                    ES_TUPLE(es_self(), (uint64_t)(uintptr_t)a->service, key, reports));
    alarms_add_job(a, pid, task, shard);
}

static uint64_t term_hash(es_term term)
{
    const es_term encoded = es_term_to_binary(term, 0);
    es_bin bytes = {0};
    es_get_bin(encoded, &bytes);
    const uint64_t hash = esi_entity_key_hash(bytes);
    es_drop(encoded);
    return hash;
}

static void alarms_start_couriers(struct alarms *a, const struct job *waker, es_term sender, es_term list)
{
    for (es_term receiver; a->courier_count < COURIERS_MAX && es_get_cons(list, &receiver, &list);) {
        const struct esi_key task = {waker->by_task.key.a, term_hash(receiver) | 1};
        if (esi_map_find(&a->jobs_by_task, task))
            continue;
        const es_pid pid =
            es_spawn_opt(ES_WITH(.link = true, .label = "entities: courier"), courier_main,
                         ES_TUPLE((uint64_t)(uintptr_t)a->service, sender, receiver, task.a ^ task.b));
        alarms_add_job(a, pid, task, waker->shard);
    }
}

static void alarms_on_exit(struct alarms *a, es_pid pid, es_term reason)
{
    struct job *job = alarms_find_job(a, pid);
    if (es_pid_equal(pid, a->parent))
        es_exit(es_am_shutdown);
    if (!job)
        return;
    if (job_is_courier(job)) {
        a->courier_count--;
    } else {
        a->waker_count--;
        if (!es_is(reason, es_am_normal))
            a->shards[job->shard].has_failed = true;
    }
    esi_map_remove(&a->jobs_by_pid, &job->by_pid);
    esi_map_remove(&a->jobs_by_task, &job->by_task);
    es_free(job);
}

/* ---- passes ---- */

static void shard_expect(struct shard *s, int64_t due_ms)
{
    s->due_ms = MIN(s->due_ms, due_ms);
}

/* An entity that cannot start stores no time for its next attempt. So the pause of its shard grows. */
static void shard_begin_pass(struct shard *s)
{
    const int64_t now_ms = es_wall_ms();
    const bool is_full = s->full_ms <= now_ms || s->due_ms > now_ms; /* the latter: the clock has gone back */
    if (is_full) {
        s->again_ms = s->has_failed ? MIN(2 * s->again_ms, AGAIN_MAX_MS) : AGAIN_MIN_MS;
        s->has_failed = false;
        s->full_ms = NEVER;
    }
    s->cursor = es_keep(ES_TUPLE(is_full ? 0 : s->due_ms, ""));
    s->due_ms = NEVER;
    s->has_found = false;
}

static void shard_end_pass(struct shard *s)
{
    es_drop(s->cursor);
    s->cursor = es_none();
    s->ended_ms = es_wall_ms();
    if (s->has_found)
        s->full_ms = MIN(s->full_ms, s->ended_ms + s->again_ms);
}

static void shard_abort_pass(struct shard *s)
{
    shard_end_pass(s);
    s->full_ms = MIN(s->full_ms, s->ended_ms + AGAIN_MIN_MS);
}

static void alarms_on_page(struct alarms *a, int32_t shard, es_term page)
{
    struct shard *s = &a->shards[shard];
    const int64_t now_ms = es_wall_ms();
    es_term record = es_none();
    int count = 0;
    int64_t due_ms;
    es_bin key;
    while (es_get_cons(page, &record, &page) && es_match(record, ES_TUPLE(&due_ms, &key))) {
        if (due_ms > now_ms) {
            shard_expect(s, due_ms);
            break;
        }
        alarms_start_waker(a, shard, key);
        s->has_found = true;
        count++;
    }
    if (count < PAGE_ROWS) {
        shard_end_pass(s);
        return;
    }
    es_drop(s->cursor);
    s->cursor = es_keep(record);
}

/* This answer holds for each shard that had opened before the question. */
static void alarms_on_not_migrated(struct alarms *a)
{
    for (struct shard *s = a->shards; s < a->shards + a->service->shard_count; s++) {
        es_drop(s->cursor);
        *s = IDLE_SHARD;
    }
}

/* The writer answers within a bounded time. A shard without a lease gets {due, ...} when it opens again. A lease that
 * seems to have ended may have been renewed, and then the shard does not open again. */
static void alarms_read_page(struct alarms *a, int32_t shard)
{
    struct shard *s = &a->shards[shard];
    const int64_t lease = a->service->shards[shard].number;
    es_term answer = es_none(), page;
    if (es_is_none(s->cursor))
        shard_begin_pass(s);
    if (!lease) {
        es_drop(s->cursor);
        *s = IDLE_SHARD;
        return;
    }
    if (!esi_shard_is_held(a->service, shard, lease)) {
        shard_abort_pass(s);
        return;
    }
    const es_literal query =
        ES_TUPLE(due, shard, lease, es_tuple_get(s->cursor, 0), es_tuple_get(s->cursor, 1), PAGE_ROWS);
    const es_err error = es_try_call(esi_writer_of(a->service, shard), query, ES_INFINITY, &answer);
    if (error == ES_OK && es_match(answer, ES_TUPLE(es_am_ok, &page))) {
        alarms_on_page(a, shard, page);
    } else if (error == ES_OK && es_is(answer, not_migrated)) {
        alarms_on_not_migrated(a);
    } else {
        shard_abort_pass(s);
    }
    es_drop(answer);
}

/* Returns the time until the shard needs a page, or NEVER. */
static int64_t shard_wait_ms(const struct shard *s, int64_t now_ms)
{
    if (!es_is_none(s->cursor))
        return 0;
    const int64_t next_ms = MIN(s->due_ms, s->full_ms);
    if (next_ms == NEVER)
        return NEVER;
    const int64_t gap_ms = now_ms >= s->ended_ms ? s->ended_ms + PASS_GAP_MS - now_ms : 0;
    return MAX(MAX(next_ms - now_ms, gap_ms), 0);
}

/* Reads one page, if one is needed. The shards take turns. Returns how long to wait for messages. */
static int64_t alarms_step(struct alarms *a)
{
    const int32_t shard_count = a->service->shard_count;
    const int64_t now_ms = es_wall_ms();
    int64_t wait_ms = NEVER;
    if (a->waker_count > WAKERS_MAX - PAGE_ROWS)
        return ES_INFINITY;
    for (int32_t i = 0; i < shard_count; i++) {
        const int32_t shard = (a->turn + i) % shard_count;
        wait_ms = MIN(wait_ms, shard_wait_ms(&a->shards[shard], now_ms));
        if (wait_ms == 0) {
            a->turn = (shard + 1) % shard_count;
            alarms_read_page(a, shard);
            return 0;
        }
    }
    return wait_ms == NEVER ? ES_INFINITY : MIN(wait_ms, CLOCK_CHECK_MS);
}

/* ---- the process ---- */

static void alarms_check(const struct alarms *a) /* after each step */
{
    esi_check(a->waker_count >= 0 && a->waker_count <= WAKERS_MAX);
    esi_check(a->courier_count >= 0 && a->courier_count <= COURIERS_MAX);
    esi_check((a->waker_count + a->courier_count > 0) == (a->jobs_by_pid.root != NULL));
}

/* Takes one message. False: none came in time. */
static bool alarms_receive(struct alarms *a, int64_t timeout_ms)
{
    uint32_t shard;
    int64_t due_ms;
    es_term sender, list, reason;
    es_pid pid;
    es_receive {
        es_case_when(ES_TUPLE(due, &shard, &due_ms), shard < (uint32_t)a->service->shard_count)
            shard_expect(&a->shards[shard], due_ms);
        es_case_when(ES_TUPLE(receivers, &pid, &sender, &list), alarms_find_job(a, pid))
            alarms_start_couriers(a, alarms_find_job(a, pid), sender, list);
        es_case(ES_TUPLE(es_am_EXIT, &pid, &reason))
            alarms_on_exit(a, pid, reason);
        es_case(ES_ANY)
            break;
        es_after(timeout_ms)
            return false;
    }
    return true;
}

/* {Service, Parent} */
static void alarms_main(es_term start)
{
    struct esi_entities *service = service_at(es_tuple_get(start, 0));
    struct alarms *a = es_alloc(sizeof *a + (size_t)service->shard_count * sizeof *a->shards);
    a->service = service;
    es_get_pid(es_tuple_get(start, 1), &a->parent);
    es_trap_exit(true);
    es_link(a->parent); /* which may have ended normally already */
    for (int32_t i = 0; i < service->shard_count; i++)
        a->shards[i] = IDLE_SHARD;
    for (;;) {
        int64_t timeout_ms = alarms_step(a);
        alarms_check(a);
        while (alarms_receive(a, timeout_ms))
            timeout_ms = 0;
    }
}

es_err esi_alarms_start(struct esi_entities *service)
{
    service->alarms = 0;
    if (!esi_writers_can_migrate(service))
        return ES_OK;
    const es_pid pid = es_spawn_opt(ES_WITH(.link = true, .label = "entities: alarms"), alarms_main,
                                    ES_TUPLE((uint64_t)(uintptr_t)service, es_self()));
    service->alarms = pid.id;
    return es_pid_is_none(pid) ? es_last_error() : ES_OK;
}
