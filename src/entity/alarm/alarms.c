/* alarms.c - the event loop that joins the scan of the store, the backlog and the queues of the receivers. */
#include "entity/alarm/alarms.h"

#include <engset/link.h>
#include <engset/receive.h>
#include <sys/param.h>
#include "base/assert.h"
#include "entity/alarm/scan.h"
#include "entity/outbox/queues.h"
#include "entity/store/writer.h"
#include "platform/clock.h"

ES_ATOMS(due, committing, report, progress, slow_sender, orphans);

enum {
    EVENTS_MAX = 4096, /* between two runs of the timers */
    SURVEY_MS = 1000,
    SURVEYED_PER_MS = 100, /* a large backlog is surveyed less often */
    FIRST_AUDIT_MS = 5000, /* the node's other services have started by then */
    AUDIT_MS = 30000,
};

struct alarms {
    es_pid parent;
    struct esi_backlog backlog;
    struct esi_queues queues;
    struct esi_marks marks;
    struct esi_scan *scan;
    int64_t survey_ms, audit_ms; /* of the next one, or ESI_NEVER */
    bool has_checked_orphans;
};

static int64_t alarms_read_clock(struct alarms *a)
{
    a->backlog.now_ms = es_now_ns() / ESI_NS_PER_MS;
    return a->backlog.now_ms;
}

static void alarms_on_report(struct alarms *a, int32_t shard, es_bin key, struct esi_work work,
                             es_term receivers)
{
    struct esi_backlog_entry *entry = esi_backlog_entry_of(&a->backlog, shard, key);
    esi_backlog_on_report(&a->backlog, entry, work);
    if (work.wait_ms < 0) {
        if (work.alarm_ms) /* the scan may have passed it before the clock went back */
            esi_scan_expect(a->scan, shard, work.alarm_ms);
        return;
    }
    for (es_term receiver; es_get_cons(receivers, &receiver, &receivers);)
        esi_queues_add(&a->queues, entry, receiver);
}

static void alarms_on_exit(struct alarms *a, es_pid pid, es_term reason)
{
    if (es_pid_equal(pid, a->parent))
        es_exit(es_am_shutdown);
    esi_backlog_on_exit(&a->backlog, pid, reason);
    esi_queues_on_exit(&a->queues, pid, reason);
    esi_marks_on_exit(&a->marks, pid);
}

static void alarms_on_shard_message(struct alarms *a, int32_t shard, es_term message)
{
    struct esi_work work;
    es_term receivers;
    int64_t due_ms;
    es_bin key;
    if (es_match(message, ES_TUPLE(due, shard, &due_ms)))
        esi_scan_expect(a->scan, shard, due_ms);
    else if (es_match(message, ES_TUPLE(committing, shard, &key)))
        esi_backlog_expect_report(&a->backlog, esi_backlog_entry_of(&a->backlog, shard, key));
    else if (es_match(message, ES_TUPLE(report, shard, &key, &receivers, &work.wait_ms, &work.alarm_ms,
                                        &work.message_count, &work.posted_ms)))
        alarms_on_report(a, shard, key, work, receivers);
}

static void alarms_handle(struct alarms *a, es_term message)
{
    es_term reason;
    uint32_t shard;
    es_pid pid;
    alarms_read_clock(a);
    if (es_match(message, ES_TUPLE(es_am_EXIT, &pid, &reason)))
        alarms_on_exit(a, pid, reason);
    else if (es_match(message, ES_TUPLE(progress, &pid)))
        esi_queues_on_progress(&a->queues, pid);
    else if (es_match(message, ES_TUPLE(slow_sender, &pid)))
        esi_queues_on_slow_sender(&a->queues, pid);
    else if (es_match(es_tuple_get(message, 1), &shard) && shard < (uint32_t)a->backlog.service->shard_count)
        alarms_on_shard_message(a, (int32_t)shard, message);
}

static void alarms_receive(struct alarms *a, int64_t until_ms)
{
    const int64_t now_ms = alarms_read_clock(a);
    const int64_t timeout_ms = until_ms == ESI_NEVER ? ES_INFINITY : MAX(until_ms - now_ms, 0);
    for (int i = 0; i < EVENTS_MAX; i++) {
        es_term message;
        es_receive {
            es_case(&message)
                alarms_handle(a, message);
            es_after(i == 0 ? timeout_ms : 0)
                return;
        }
    }
}

/* This and the next function return when to call them again. */
static int64_t alarms_survey(struct alarms *a)
{
    if (a->survey_ms == ESI_NEVER && a->backlog.entries.root)
        a->survey_ms = a->backlog.now_ms + SURVEY_MS;
    if (a->backlog.now_ms < a->survey_ms)
        return a->survey_ms;
    const int64_t count = esi_backlog_survey(&a->backlog);
    esi_queues_survey(&a->queues);
    a->survey_ms = count ? a->backlog.now_ms + MAX(SURVEY_MS, count / SURVEYED_PER_MS) : ESI_NEVER;
    return a->survey_ms;
}

/* A restore can lose messages although none is pending. */
static int64_t alarms_audit(struct alarms *a)
{
    struct esi_entities *service = a->backlog.service;
    if (a->backlog.now_ms < a->audit_ms)
        return a->audit_ms;
    if (service->is_migrated)
        esi_marks_audit(&a->marks);
    if (!a->has_checked_orphans)
        a->has_checked_orphans =
            es_try_ask(esi_writer_of(service, 0), orphans, ES_INFINITY, es_am_ok) == ES_OK;
    a->audit_ms = a->backlog.now_ms + AUDIT_MS;
    return a->audit_ms;
}

static void alarms_main(es_term start)
{
    struct alarms *a = es_alloc(sizeof *a);
    es_bin name = {0};
    const bool is_valid = es_match(start, ES_TUPLE(&name, &a->parent));
    esi_assert(is_valid);
    es_trap_exit(true);
    es_link(a->parent); /* which may have exited normally already */
    struct esi_entities *service = esi_entities_find(name);
    esi_backlog_init(&a->backlog, service);
    esi_queues_init(&a->queues, &a->backlog, &a->marks);
    a->marks.service = service;
    a->scan = esi_scan_new(&a->backlog);
    a->audit_ms = esi_writers_have_extension(service) ? alarms_read_clock(a) + FIRST_AUDIT_MS : ESI_NEVER;
    for (;;) {
        alarms_read_clock(a);
        const int64_t relay_ms = esi_queues_run(&a->queues);
        const int64_t waker_ms = esi_backlog_run(&a->backlog);
        const int64_t scan_ms = esi_scan_run(a->scan);
        const int64_t survey_ms = alarms_survey(a);
        const int64_t audit_ms = alarms_audit(a);
        const int64_t job_ms = MIN(relay_ms, waker_ms), check_ms = MIN(survey_ms, audit_ms);
        alarms_receive(a, MIN(scan_ms, MIN(job_ms, check_ms)));
    }
}

es_err esi_alarms_start(struct esi_entities *service)
{
    service->alarms = 0;
    if (!esi_writers_can_migrate(service))
        return ES_OK;
    const es_pid pid = es_spawn_opt(ES_WITH(.link = true, .label = "entities: alarms"), alarms_main,
                                    ES_TUPLE(es_atom_text(service->name), es_self()));
    service->alarms = pid.id;
    return es_pid_is_none(pid) ? es_last_error() : ES_OK;
}
