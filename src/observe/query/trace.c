/* trace.c - the queries `trace` and `trace_read`.
 *
 * A trace lasts as long as its query, so it ends with its watcher. A watcher that wants events as they come
 * gives the trace an `id`, and asks `trace_read` over a second connection. */
#include <pthread.h>
#include <stdlib.h>
#include <string.h>
#include "observe/queries.h"
#include "observe/query.h"
#include "platform/clock.h"
#include "trace/recorder.h"

enum {
    TRACE_MS = 5000,
    TRACE_MS_MAX = 600000,
    TRACE_EVENTS = 1000,
    TRACE_EVENTS_MAX = 20000,
    TRACE_POLL_MS = 10
};

struct running_trace {
    struct esi_recorder recorder;
    int64_t id;
    _Atomic(bool) is_interrupted;
    struct running_trace *next;
};

static pthread_mutex_t traces_lock = PTHREAD_MUTEX_INITIALIZER; /* guards the list; no process takes it */
static struct running_trace *traces;

/* ---- arguments ---- */

static bool trace_add_kinds(struct esi_query *query, const char *name, struct esi_recorder *recorder)
{
    static const struct {
        const char *name;
        unsigned kinds;
    } groups[] = {
        {"messages", 1U << ESI_TRACE_SEND | 1U << ESI_TRACE_CALL | 1U << ESI_TRACE_REPLY},
        {"spawns", 1U << ESI_TRACE_SPAWN | 1U << ESI_TRACE_SPAWN_LINK},
        {"links", 1U << ESI_TRACE_LINK | 1U << ESI_TRACE_UNLINK | 1U << ESI_TRACE_SPAWN_LINK},
        {"exits", 1U << ESI_TRACE_EXIT | 1U << ESI_TRACE_EXIT_SIGNAL},
        {"all", ~0U},
    };
    for (size_t i = 0; i < sizeof groups / sizeof *groups; i++) {
        if (strcmp(name, groups[i].name) == 0) {
            recorder->kinds |= groups[i].kinds;
            return true;
        }
    }
    esi_query_fail(query, "there are no events '%s': choose among messages, spawns, links and exits", name);
    return false;
}

static bool trace_add_process(struct esi_query *query, const char *name, struct esi_recorder *recorder)
{
    es_pid pid;
    if (recorder->process_count == ESI_RECORDER_PROCESSES_MAX) {
        esi_query_fail(query, "a trace can follow at most %d processes, or all", ESI_RECORDER_PROCESSES_MAX);
        return false;
    }
    if (!esi_query_process(query, name, &pid))
        return false;
    recorder->processes[recorder->process_count++] = pid.id;
    return true;
}

static bool trace_add_each(struct esi_query *query, const char *list,
                           bool (*add)(struct esi_query *, const char *, struct esi_recorder *),
                           struct esi_recorder *recorder)
{
    char *copy = strdup(list), *rest = copy;
    bool is_valid = copy != NULL;
    if (!copy)
        esi_query_fail(query, "the node has no memory for a trace");
    while (is_valid && rest) {
        rest += strspn(rest, " ");
        is_valid = add(query, strsep(&rest, ","), recorder);
    }
    free(copy);
    return is_valid;
}

static bool trace_read_arguments(struct esi_query *query, struct esi_recorder *recorder)
{
    const int64_t duration_ms = esi_query_int(query, "duration_ms", TRACE_MS);
    const int64_t max = esi_query_int(query, "max", TRACE_EVENTS);
    const char *processes = esi_query_text(query, "processes", "all");
    if (duration_ms < 1 || duration_ms > TRACE_MS_MAX || max < 1 || max > TRACE_EVENTS_MAX) {
        esi_query_fail(query, "a trace must last from 1 ms to %d s, and have from 1 to %d events",
                       TRACE_MS_MAX / 1000, TRACE_EVENTS_MAX);
        return false;
    }
    recorder->duration_ns = (uint64_t)duration_ms * ESI_NS_PER_MS;
    recorder->capacity = (size_t)max;
    return trace_add_each(query, esi_query_text(query, "events", "all"), trace_add_kinds, recorder) &&
           (strcmp(processes, "all") == 0 || trace_add_each(query, processes, trace_add_process, recorder));
}

/* ---- replies ---- */

static void trace_put_party(struct esi_query *query, const char *key, const char *name_key,
                            const struct esi_trace_party *party)
{
    struct esi_trace_party_text text;
    esi_trace_party_print(party, &text);
    esi_put_text(query, key, text.id);
    esi_put_text(query, name_key, text.name[0] ? text.name : NULL);
}

static void trace_put_events(struct esi_query *query, const struct esi_recorder *recorder, size_t first)
{
    esi_put_list(query, "events");
    for (size_t i = first, count = recorder->count; i < count; i++) {
        const struct esi_trace_record *record = &recorder->records[i];
        esi_put_object(query, NULL);
        esi_put_int(query, "time_ns", (int64_t)record->time_ns);
        esi_put_text(query, "kind", esi_trace_kind_name(record->kind));
        trace_put_party(query, "from", "from_name", &record->from);
        trace_put_party(query, "to", "to_name", &record->to);
        esi_put_text(query, "text", record->text[0] ? record->text : NULL);
        esi_put_end(query);
    }
    esi_put_end(query);
}

/* Returns whether the trace has reached a bound. */
static bool trace_wait(struct esi_query *query, const struct running_trace *trace)
{
    const struct esi_recorder *recorder = &trace->recorder;
    while (recorder->count < recorder->capacity &&
           esi_clock_now_ns() - recorder->start_ns < recorder->duration_ns)
        if (trace->is_interrupted || !esi_query_sleep(query, TRACE_POLL_MS))
            return false;
    return true;
}

/* The recorder has started. */
static void trace_run(struct esi_query *query, struct running_trace *trace)
{
    struct esi_recorder *recorder = &trace->recorder;
    pthread_mutex_lock(&traces_lock);
    trace->next = traces;
    traces = trace;
    pthread_mutex_unlock(&traces_lock);

    const bool is_at_bound = trace_wait(query, trace);
    esi_recorder_stop(recorder);
    const uint64_t elapsed_ns = esi_clock_now_ns() - recorder->start_ns;

    pthread_mutex_lock(&traces_lock);
    struct running_trace **link = &traces;
    while (*link != trace)
        link = &(*link)->next;
    *link = trace->next;
    pthread_mutex_unlock(&traces_lock);

    if (recorder->count == recorder->capacity)
        esi_put_text(query, "ended_by", "max");
    else
        esi_put_text(query, "ended_by", is_at_bound ? "duration" : "interrupt");
    const uint64_t traced_ns = elapsed_ns < recorder->duration_ns ? elapsed_ns : recorder->duration_ns;
    esi_put_int(query, "elapsed_ms", (int64_t)(traced_ns / ESI_NS_PER_MS));
    esi_put_int(query, "dropped", recorder->dropped);
    trace_put_events(query, recorder, 0);
}

void esi_answer_trace(struct esi_query *query)
{
    struct running_trace trace = {.id = esi_query_int(query, "id", 0)};
    if (!trace_read_arguments(query, &trace.recorder))
        return;
    trace.recorder.records = calloc(trace.recorder.capacity, sizeof *trace.recorder.records);
    if (!trace.recorder.records)
        esi_query_fail(query, "the node has no memory for so many events");
    else if (!esi_recorder_start(&trace.recorder))
        esi_query_fail(query, "%d traces run already: wait until one of them ends", ESI_RECORDERS_MAX);
    else
        trace_run(query, &trace);
    free(trace.recorder.records);
}

/* Gives the events after the first `after`, if that is an argument. `interrupt` ends the trace. */
void esi_answer_trace_read(struct esi_query *query)
{
    const int64_t id = esi_query_int(query, "id", 0);
    pthread_mutex_lock(&traces_lock);
    struct running_trace *trace = id ? traces : NULL;
    while (trace && trace->id != id)
        trace = trace->next;
    esi_put_bool(query, "is_running", trace != NULL);
    if (trace)
        trace_put_events(query, &trace->recorder, (size_t)esi_query_int(query, "after", TRACE_EVENTS_MAX));
    if (trace && esi_query_int(query, "interrupt", 0))
        trace->is_interrupted = true;
    pthread_mutex_unlock(&traces_lock);
}
