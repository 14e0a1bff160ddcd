/* steps.c - raises the canary's share of the conversations step by step, and compares the two versions. */
#include <engset/link.h>
#include <stdio.h>
#include <string.h>
#include "base/assert.h"
#include "link/name.h"
#include "platform/clock.h"
#include "proc/schedule/active_time.h"
#include "supervise/proxied.h"
#include "upgrade/canary/proxy.h"
#include "upgrade/command/commands.h"
#include "upgrade/release/alarm.h"
#include "upgrade/release/record.h"
#include "upgrade/release/client_output.h"
#include "upgrade/release/rates.h"

enum { POLL_MS = 5, DRAIN_MS = 600000, ANSWERS_MS = 1000, PROXIES_MAX = 64 };

/* Static: the next handler ends a trial whose handler has ended. */
static struct {
    bool runs;
    struct esi_proxied child;
    const es_child_spec *spec; /* of the canary, during esi_canary_run() */
    es_pid proxy, pids[ESI_SIDES];
} trial;

static struct esi_side_counts counts_of(enum esi_side side)
{
    struct esi_side_counts counts;
    esi_routing_table_read(side, &counts);
    return counts;
}

static struct esi_figures figures_of(enum esi_side side)
{
    const struct esi_side_counts counts = counts_of(side);
    const struct esi_version *version = side == ESI_OLD ? esi_version_current : esi_version_candidate;
    return (struct esi_figures){counts.calls,
                                counts.errors,
                                esi_verdict_latency_of(counts.times),
                                version->violations,
                                esi_release_crashes_of(version),
                                counts.timeouts};
}

/* ---- the beginning ---- */

static es_err trial_open(const struct esi_release_request *request, struct esi_version *version)
{
    es_atom name;
    es_pid old = es_atom_find(request->service, strlen(request->service), &name) == ES_OK ? es_whereis(name)
                                                                                          : ES_NO_PID;
    if (es_pid_is_none(old))
        return es_fail(ES_ENOTFOUND, "no process has that name");
    es_err error = esi_proxied_begin(old, &trial.child);
    if (error != ES_OK)
        return error;
    esi_assert(!trial.runs); /* esi_canary_end() follows each trial */
    trial.runs = true;
    trial.pids[ESI_OLD] = old;
    trial.pids[ESI_NEW] = trial.proxy = ES_NO_PID;
    error = esi_proxied_canary(trial.child, trial.spec, &trial.pids[ESI_NEW]);
    if (error != ES_OK)
        return esi_fail_within(ES_EINVAL, "in version %s", version->name);
    trial.proxy = esi_proxy_spawn(name, &request->command.proxy);
    if (es_pid_is_none(trial.proxy))
        return es_last_error();
    esi_proxy_control(trial.proxy, ESI_PROXY_SIDE, ESI_OLD, old);
    esi_proxy_control(trial.proxy, ESI_PROXY_SIDE, ESI_NEW, trial.pids[ESI_NEW]);
    return esi_name_move(name, trial.proxy) == ES_OK ? ES_OK : es_fail(ES_ECLOSED, "the proxy has ended");
}

/* ---- the steps ---- */

static es_err trial_renew(enum esi_side side)
{
    es_info info;
    es_pid pid;
    if (es_process_info(trial.pids[side], &info))
        return ES_OK;
    es_err error = side == ESI_OLD ? esi_proxied_pid(trial.child, &pid)
                                   : esi_proxied_canary(trial.child, trial.spec, &pid);
    if (error == ES_OK) {
        trial.pids[side] = pid;
        esi_proxy_control(trial.proxy, ESI_PROXY_SIDE, side, pid);
    }
    return es_process_info(trial.child.supervisor, &info) ? ES_OK
                                                          : es_fail(ES_ECLOSED, "its supervisor has ended");
}

/* Waits a moment, and checks whether the trial may go on. */
static es_err trial_poll(void)
{
    char reason[ESI_REFUSAL_BYTES];
    es_info info;
    es_sleep(POLL_MS);
    const struct esi_figures new = figures_of(ESI_NEW), old = figures_of(ESI_OLD);
    if (esi_release_alarm() == ESI_ALARM_ASKED)
        return es_fail(ES_EPROTO, "it was rolled back by command");
    if (esi_release_alarm_is_raised())
        return es_fail(ES_ECLOSED, "the node goes back to its known good version");
    if (esi_verdict_is_worse(&new, &old, reason, sizeof reason))
        return es_fail(ES_EPROTO, "%s", reason);
    if (!es_process_info(trial.proxy, &info))
        return es_fail(ES_ECLOSED, "the proxy has ended");
    es_err error = trial_renew(ESI_OLD);
    return error == ES_OK ? trial_renew(ESI_NEW) : error;
}

static void trial_list_side(enum esi_side side, const struct esi_version *version)
{
    const struct esi_figures f = figures_of(side);
    esi_release_reply("  version %s: %lld calls, %lld errors, %lld crashes, 9 of 10 in %.3f ms",
                      version->name, (long long)f.calls, (long long)f.errors, (long long)f.crashes.count,
                      (double)f.latency_ns / ESI_NS_PER_MS);
}

/* Callers without a time limit wait for ever, so they cause too few timeouts for a comparison. */
static bool trial_seems_to_hang(void)
{
    const struct esi_side_counts counts = counts_of(ESI_NEW);
    return counts.timeouts > 0 && counts.unanswered > 0;
}

static es_err trial_step(const es_release_proxy *options, int share, int64_t limit_ms)
{
    const int64_t begun_ns = esi_active_now_ns(),
                  calls = counts_of(ESI_NEW).calls + (share > 0 ? options->step_calls : 0);
    es_err error = ES_OK;
    esi_routing_table_set_share(share);
    esi_release_log("proxy: %d %% of the new conversations go to version %s", share,
                    esi_version_candidate->name);
    for (int64_t passed_ms = 0;
         error == ES_OK && (passed_ms < options->step_ms || counts_of(ESI_NEW).calls < calls);) {
        if (passed_ms >= options->step_ms + limit_ms && trial_seems_to_hang() &&
            counts_of(ESI_OLD).timeouts == 0)
            return es_fail(ES_EPROTO, "it has not answered %lld calls",
                           (long long)counts_of(ESI_NEW).unanswered);
        if (passed_ms >= options->step_ms + limit_ms)
            return es_fail(ES_ETIMEOUT,
                           "the new version has had too few calls for a comparison: lower --step-calls");
        error = trial_poll();
        passed_ms = (esi_active_now_ns() - begun_ns) / ESI_NS_PER_MS;
    }
    if (error == ES_OK) {
        trial_list_side(ESI_OLD, esi_version_current);
        trial_list_side(ESI_NEW, esi_version_candidate);
    }
    return error;
}

/* Proxies of earlier trials may still stand for the service. */
static int64_t trial_proxies(void)
{
    es_pid earlier[PROXIES_MAX];
    es_info current, other;
    int64_t count = es_members(esi_proxy_group(), earlier, PROXIES_MAX), same = 1;
    for (int64_t i = 0; i < count && i < PROXIES_MAX && es_process_info(trial.proxy, &current); i++)
        same += es_process_info(earlier[i], &other) && strcmp(current.label, other.label) == 0;
    return same;
}

/* A monitor of the old process is a conversation, too. */
static int64_t trial_old_conversations(void)
{
    es_info info;
    const int64_t watchers =
        es_process_info(trial.pids[ESI_OLD], &info) ? info.monitored_by - trial_proxies() : 0;
    return counts_of(ESI_OLD).conversations + (watchers > 0 ? watchers : 0);
}

static es_err trial_drain(int64_t limit_ms)
{
    const int64_t deadline_ns = es_now_ns() + limit_ms * ESI_NS_PER_MS;
    es_err error = ES_OK;
    if (trial_old_conversations() > 0)
        esi_release_log("proxy: %lld old conversations finish", (long long)trial_old_conversations());
    while (error == ES_OK && trial_old_conversations() > 0 && es_now_ns() < deadline_ns)
        error = trial_poll();
    if (error == ES_OK && trial_old_conversations() > 0)
        esi_release_log("proxy: the time is over: %lld old conversations go on with the new version",
                        (long long)trial_old_conversations());
    return error;
}

es_err esi_canary_run(const struct esi_release_request *request, struct esi_version *version,
                      const es_child_spec *spec)
{
    const int64_t limit_ms = request->command.timeout_ms ? request->command.timeout_ms : DRAIN_MS;
    const es_release_proxy *options = &request->command.proxy;
    trial.spec = spec;
    es_err error = trial_open(request, version);
    if (error != ES_OK)
        return esi_fail_within(error, "no proxy for %s", request->service);
    error = trial_step(options, 0, limit_ms); /* the proxy learns which conversations exist */
    for (const int *share = request->steps; error == ES_OK && *share; share++)
        error = trial_step(options, *share, limit_ms);
    return error == ES_OK ? trial_drain(limit_ms) : error;
}

/* ---- the end ---- */

void esi_canary_end(bool takes_new)
{
    const enum esi_side side = takes_new ? ESI_NEW : ESI_OLD, other = takes_new ? ESI_OLD : ESI_NEW;
    const int64_t deadline_ns = es_now_ns() + ANSWERS_MS * ESI_NS_PER_MS;
    const bool has_proxy = !es_pid_is_none(trial.proxy);
    if (!trial.runs)
        return;
    if (has_proxy)
        esi_proxy_control(trial.proxy, ESI_PROXY_ONLY, side, ES_NO_PID);
    while (has_proxy && counts_of(other).unanswered > 0 && es_now_ns() < deadline_ns)
        es_sleep(1);
    const bool hangs = !takes_new && trial_seems_to_hang();
    es_pid pid = esi_proxied_end(trial.child, trial.pids[ESI_NEW], takes_new);
    /* The new version may have no such child. A process that hangs and traps exits ignores its shutdown. */
    if ((es_pid_is_none(pid) || hangs) && !es_pid_is_none(trial.pids[ESI_NEW]))
        es_send_exit(trial.pids[ESI_NEW], es_am_kill);
    if (has_proxy)
        esi_proxy_control(trial.proxy, ESI_PROXY_LAST, side, pid);
    trial.runs = false;
    if (esi_release_alarm() == ESI_ALARM_ASKED)
        esi_release_end_alarm(ESI_ALARM_NONE);
}
