/* responses.c - counts the responses of the version on trial, and compares them with its canary's baseline. */
#include "upgrade/trial/responses.h"

#include <engset/link.h>
#include <engset/logger.h>
#include "behaviour/reply_watch.h"
#include "listener/split.h"
#include "proc/node/hooks.h"
#include "proc/schedule/active_time.h"
#include "upgrade/load/version.h"
#include "upgrade/release/notes.h"

static const es_listener_spec *_Atomic watched;

/* relaxed: each count stands by itself, and a later check finds what this one misses. */
static _Atomic int64_t successes, errors;

static struct {
    struct esi_excess excess;
    struct esi_errors old;
} trial;

static struct watched_server {
    es_atom name; /* w 0: none */
    const void *function;
    es_pid pid; /* the last one that was asked to report */
} server;

static void responses_begin(const struct esi_excess *excess, struct esi_errors old)
{
    trial.excess = *excess;
    trial.old = old;
    successes = 0;
    errors = 0;
}

void esi_responses_watch(const es_listener_spec *listener, const struct esi_excess *excess,
                         struct esi_errors old)
{
    responses_begin(excess, old);
    watched = listener;
    esi_split_hooks.by_request = listener;
}

/* Follows a restart. Another kind of process may have the name, and must not get the request. */
static void server_follow(void)
{
    es_info info;
    const es_pid pid = es_whereis(server.name);
    if (es_pid_equal(pid, server.pid) || !es_process_info(pid, &info) || info.function != server.function)
        return;
    if (esi_reply_watch_begin(pid, esi_responses_count) == ES_OK)
        server.pid = pid;
}

void esi_responses_watch_server(es_atom name, const struct esi_excess *excess, struct esi_errors old)
{
    es_info info;
    if (!es_process_info(es_whereis(name), &info))
        return;
    responses_begin(excess, old);
    server = (struct watched_server){.name = name, .function = info.function};
    server_follow();
}

void esi_responses_unwatch(void)
{
    const es_listener_spec *listener = atomic_exchange(&watched, NULL);
    if (!listener && !server.name.w)
        return;
    if (listener)
        atomic_compare_exchange_strong(&esi_split_hooks.by_request, &listener, NULL);
    server = (struct watched_server){0};
    esi_reply_watch_end();
    esi_release_note_clear(ESI_NOTE_TRIAL_ERRORS);
}

const es_listener_spec *esi_responses_listener(void)
{
    return watched;
}

void esi_responses_count(bool is_error)
{
    atomic_fetch_add_explicit(is_error ? &errors : &successes, 1, memory_order_relaxed);
}

/* Returns the responses since the canary began. */
static struct esi_errors responses_take(void)
{
    const int64_t new_errors = atomic_exchange_explicit(&errors, 0, memory_order_relaxed);
    const int64_t new_successes = atomic_exchange_explicit(&successes, 0, memory_order_relaxed);
    const struct esi_errors before = trial.excess.counted;
    return (struct esi_errors){before.calls + new_successes + new_errors, before.errors + new_errors};
}

bool esi_responses_check(void)
{
    if (server.name.w)
        server_follow();
    else if (!watched)
        return false;
    const char *version = esi_version_current->name;
    const bool was_present = trial.excess.is_present;
    const struct esi_errors total = responses_take();
    esi_excess_update(&trial.excess, total, esi_excess_allowed_rate(trial.old), esi_active_now_ns());
    if (trial.excess.is_present) {
        esi_release_note_set(ESI_NOTE_TRIAL_ERRORS,
                             "version %s stays on trial while it has excess errors: %lld in %lld requests, "
                             "where the old version had %lld in %lld. Unless an outage explains them, roll "
                             "it back",
                             version, (long long)total.errors, (long long)total.calls,
                             (long long)trial.old.errors, (long long)trial.old.calls);
    } else if (was_present) {
        esi_release_note_clear(ESI_NOTE_TRIAL_ERRORS);
        es_log(ES_LOG_NOTICE, "release: version %s no longer has excess errors", version);
    }
    return trial.excess.is_present;
}

__attribute__((constructor(150))) static void responses_register(void)
{
    static struct esi_node_hooks hooks = {.without_processes = esi_responses_unwatch};
    esi_node_hooks_add(&hooks);
}
