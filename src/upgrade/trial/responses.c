/* responses.c - compares the errors of the version on trial with those of the known good one. */
#include "upgrade/trial/responses.h"

#include <engset/link.h>
#include <engset/logger.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include "behaviour/reply_watch.h"
#include "listener/response_counts.h"
#include "proc/node/hooks.h"
#include "proc/schedule/active_time.h"
#include "upgrade/load/version.h"
#include "upgrade/trial/trial.h"
#include "upgrade/release/notes.h"

struct watch {
    struct esi_errors old;
    struct esi_errors before; /* the counts when the period began */
    struct esi_errors usual;  /* of this trial, while it had no excess: an outage excuses no later version */
    struct esi_excess excess;
};

enum { VIEWS_MAX = ESI_COUNTED_SERVERS_MAX * ESI_COUNTED_VIEWS };

static struct watch listeners[VIEWS_MAX]; /* by the index of their counts, and then by view */
static bool had_excess;

/* ---- a server ---- */

static struct watched_server {
    es_atom name; /* w 0: none */
    const void *function;
    es_pid pid; /* the last one that was asked to report */
    struct watch watch;
} server;

/* relaxed: each count stands by itself, and a later check finds what this one misses. */
static struct {
    _Atomic int64_t successes, errors;
} replies;

static void server_count(bool is_error)
{
    atomic_fetch_add_explicit(is_error ? &replies.errors : &replies.successes, 1, memory_order_relaxed);
}

/* Follows a restart. Another kind of process may have the name, and must not get the request. */
static void server_follow(void)
{
    es_info info;
    const es_pid pid = es_whereis(server.name);
    if (es_pid_equal(pid, server.pid) || !es_process_info(pid, &info) || info.function != server.function)
        return;
    if (esi_reply_watch_begin(pid, server_count) == ES_OK)
        server.pid = pid;
}

void esi_responses_watch_server(es_atom name, const struct esi_excess *excess, struct esi_errors old)
{
    es_info info;
    if (!es_process_info(es_whereis(name), &info))
        return;
    replies.successes = 0;
    replies.errors = 0;
    server = (struct watched_server){
        .name = name, .function = info.function, .watch = {.old = old, .excess = *excess}};
    server_follow();
}

static void server_unwatch(void)
{
    if (server.name.w)
        esi_reply_watch_end();
    server = (struct watched_server){0};
}

/* Returns the replies since the canary began. */
static struct esi_errors server_take(void)
{
    const int64_t new_errors = atomic_exchange_explicit(&replies.errors, 0, memory_order_relaxed);
    const int64_t new_successes = atomic_exchange_explicit(&replies.successes, 0, memory_order_relaxed);
    const struct esi_errors before = server.watch.excess.counted;
    return (struct esi_errors){before.calls + new_successes + new_errors, before.errors + new_errors};
}

/* ---- listeners ---- */

/* Returns the responses of this period. */
static struct esi_errors listener_read(int index)
{
    const struct esi_response_counts counts =
        esi_response_counts_read(index / ESI_COUNTED_VIEWS, index % ESI_COUNTED_VIEWS);
    const struct esi_errors before = listeners[index].before;
    return (struct esi_errors){counts.successes + counts.errors - before.calls,
                               counts.errors - before.errors};
}

static struct esi_errors errors_add(struct esi_errors a, struct esi_errors b)
{
    return (struct esi_errors){a.calls + b.calls, a.errors + b.errors};
}

void esi_responses_end_period(enum esi_responses_period period)
{
    for (int i = 0; i < VIEWS_MAX; i++) {
        struct watch *watch = &listeners[i];
        const struct esi_errors responses = listener_read(i);
        if (period == ESI_RESPONSES_OF_GOOD)
            watch->old = errors_add(watch->old, responses);
        else if (period == ESI_RESPONSES_OF_PROMOTED)
            watch->old = watch->usual;
        else if (period == ESI_RESPONSES_OF_REPLACED)
            watch->old = (struct esi_errors){0};
        watch->before = errors_add(watch->before, responses);
        watch->usual = (struct esi_errors){0};
        watch->excess = (struct esi_excess){.begun_ns = esi_active_now_ns()};
    }
    server_unwatch();
    had_excess = false;
    esi_release_note_clear(ESI_NOTE_TRIAL_ERRORS);
}

/* ---- a restart ---- */

enum { LINE_BYTES = ESI_COUNTED_NAME_BYTES + 48 };

static char *inherited; /* ES_SUCCESSOR_RATES, until a release opens; NULL: none */

/* Has a line "VIEW CALLS ERRORS NAME" for each server, followed by those of its probes. */
char *esi_responses_describe(void)
{
    static const char start[] = "ES_SUCCESSOR_RATES=";
    char *text = es_alloc(sizeof start + (size_t)VIEWS_MAX * LINE_BYTES);
    char *end = stpcpy(text, start);
    for (int i = 0; i < VIEWS_MAX; i++) {
        const int view = i % ESI_COUNTED_VIEWS;
        const char *name = esi_response_counts_name(i / ESI_COUNTED_VIEWS, view);
        if (!name)
            continue;
        struct esi_errors good = listeners[i].old;
        if (!esi_version_is_on_trial())
            good = errors_add(good, listener_read(i));
        end += snprintf(end, LINE_BYTES, "%d %lld %lld %s\n", view, (long long)good.calls,
                        (long long)good.errors, name);
    }
    return text;
}

/* A server's line also sets the views that have no probe yet. */
static void listeners_inherit(const char *server_name, const char *pattern, struct esi_errors good)
{
    struct watch *views =
        &listeners[(ptrdiff_t)esi_response_counts_find_server(server_name) * ESI_COUNTED_VIEWS];
    if (pattern) {
        views[esi_response_counts_find_probe(server_name, pattern)].old = good;
        return;
    }
    for (int view = 0; view < ESI_COUNTED_VIEWS; view++)
        views[view].old = good;
}

/* Returns the number at `*text`, and moves past it and its space. */
static int64_t number_take(char **text)
{
    const int64_t number = strtoll(*text, text, 10);
    *text += **text == ' ';
    return number;
}

void esi_responses_inherit(void)
{
    const char *server_name = NULL;
    for (char *rest = inherited, *line; (line = strsep(&rest, "\n")) && *line;) {
        const bool is_probe = number_take(&line) != 0;
        const int64_t calls = number_take(&line);
        const int64_t error_count = number_take(&line);
        if (!is_probe)
            server_name = line;
        if (server_name && error_count >= 0 && error_count <= calls)
            listeners_inherit(server_name, is_probe ? line : NULL, (struct esi_errors){calls, error_count});
    }
    free(inherited);
    inherited = NULL;
}

/* ---- the verdict ---- */

static bool watch_update(struct watch *watch, struct esi_errors total)
{
    const struct esi_excess before = watch->excess;
    esi_excess_update(&watch->excess, total, esi_excess_allowed_rate(watch->old), esi_active_now_ns());
    if (!watch->excess.is_present) {
        watch->usual.calls += total.calls - before.counted.calls;
        watch->usual.errors += before.is_present ? 0 : total.errors - before.counted.errors;
    }
    return watch->excess.is_present;
}

/* Returns a watch that has excess errors, or NULL. */
static const struct watch *watches_update(void)
{
    const struct watch *found = NULL;
    if (server.name.w) {
        server_follow();
        found = watch_update(&server.watch, server_take()) ? &server.watch : NULL;
    }
    for (int i = VIEWS_MAX - 1; i >= 0; i--) { /* view 0 comes last, and is reported */
        if (watch_update(&listeners[i], listener_read(i)))
            found = &listeners[i];
    }
    return found;
}

bool esi_responses_check(void)
{
    const char *version = esi_version_current->name;
    const struct watch *watch = watches_update();
    if (watch) {
        const struct esi_errors total = watch->excess.counted;
        esi_release_note_set(ESI_NOTE_TRIAL_ERRORS,
                             "version %s stays on trial while it has excess errors: %lld in %lld requests, "
                             "where the old version had %lld in %lld. Unless an outage explains them, roll "
                             "it back: engset rollback NODE %s",
                             version, (long long)total.errors, (long long)total.calls,
                             (long long)watch->old.errors, (long long)watch->old.calls, version);
    } else if (had_excess) {
        esi_release_note_clear(ESI_NOTE_TRIAL_ERRORS);
        es_log(ES_LOG_NOTICE, "release: version %s no longer has excess errors", version);
    }
    had_excess = watch != NULL;
    return had_excess;
}

__attribute__((constructor(150))) static void responses_register(void)
{
    static struct esi_node_hooks hooks = {.without_processes = server_unwatch};
    esi_node_hooks_add(&hooks);
    const char *rates = secure_getenv("ES_SUCCESSOR_RATES");
    inherited = rates ? strdup(rates) : NULL;
    (void)unsetenv("ES_SUCCESSOR_RATES"); /* it fails only for an invalid name */
}
