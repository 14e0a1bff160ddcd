/* server.c - tries a version on a share of one server's conversations, with a proxy and a second process. */
#include <engset/link.h>
#include <engset/table.h>
#include <stdio.h>
#include <string.h>
#include <sys/param.h>
#include "behaviour/retry.h"
#include "link/name.h"
#include "platform/clock.h"
#include "proc/process/memory.h"
#include "proc/schedule/active_time.h"
#include "supervise/proxied.h"
#include "supervise/spec.h"
#include "upgrade/canary/control.h"
#include "upgrade/canary/proxy.h"
#include "upgrade/canary/subject.h"
#include "upgrade/trial/trial.h"
#include "upgrade/release/client_output.h"
#include "upgrade/trial/scores.h"
#include "upgrade/release/record.h"
#include "upgrade/steps/names.h"
#include "upgrade/steps/renames.h"
#include "upgrade/trial/responses.h"

enum { ANSWERS_MS = 1000, PERCENT = 100 };

static struct {
    bool runs;
    es_atom name;
    int64_t earlier_calls;  /* of the new version, which do not count for this step */
    int64_t earlier_errors; /* likewise */
    es_term via;            /* the canary's name in a registry after its promotion, or none */
    struct esi_proxied child;
    const es_child_spec *spec; /* of the canary, during esi_canary_run() */
    es_pid proxy, pids[ESI_SIDES];
    int share;
    struct {
        struct esi_side_counts counts;
        struct esi_crashes crashes;
    } ignored[ESI_SIDES]; /* all before the last return from 100 %, where the versions were not comparable */
    struct esi_control control; /* of all steps below 100 % */
    struct esi_excess excess;   /* of the new version, over all steps */
} trial;

static struct esi_side_counts counts_of(enum esi_side side)
{
    struct esi_side_counts counts;
    esi_routing_table_read(side, &counts);
    return counts;
}

static const struct esi_version *version_of(enum esi_side side)
{
    return side == ESI_OLD ? esi_version_current : esi_version_candidate;
}

static struct esi_figures figures_of(enum esi_side side)
{
    struct esi_side_counts counts = counts_of(side);
    const struct esi_side_counts *ignored = &trial.ignored[side].counts;
    const struct esi_crashes crashes = esi_score_of(version_of(side), ESI_SCORE_CRASHES);
    for (int i = 0; i < ESI_TIME_CLASSES; i++)
        counts.times[i] = MAX(counts.times[i] - ignored->times[i], 0);
    return (struct esi_figures){.calls = counts.calls - ignored->calls,
                                .errors = counts.errors - ignored->errors,
                                .latency_ns = esi_verdict_latency_of(counts.times),
                                .violations = version_of(side)->scores.counts[ESI_SCORE_VIOLATIONS],
                                .crashes = {crashes.count - trial.ignored[side].crashes.count,
                                            crashes.time_ns - trial.ignored[side].crashes.time_ns},
                                .timeouts = counts.timeouts - ignored->timeouts};
}

static struct esi_errors errors_of(enum esi_side side)
{
    const struct esi_side_counts counts = counts_of(side);
    return (struct esi_errors){counts.calls + counts.timeouts, counts.errors + counts.timeouts};
}

static void trial_update_control(void)
{
    struct esi_control_reading now[ESI_SIDES];
    for (enum esi_side side = 0; side < ESI_SIDES; side++) {
        esi_routing_table_read(side, &now[side].counts);
        now[side].crashes = esi_score_of(version_of(side), ESI_SCORE_CRASHES).count;
    }
    if (trial.runs && trial.share < PERCENT)
        esi_control_update(&trial.control, now, esi_active_now_ns());
    else
        esi_control_skip(&trial.control, now, esi_active_now_ns());
}

static void trial_update_excess(void)
{
    const struct esi_errors total = errors_of(ESI_NEW);
    if (total.calls < trial.excess.counted.calls) /* the proxy has exited, and its counts are gone */
        return;
    esi_excess_update(&trial.excess, total, esi_excess_allowed_rate(errors_of(ESI_OLD)), esi_active_now_ns());
}

/* ---- the beginning ---- */

/* The canary cannot create a named table a second time, nor write to a protected one of its supervisor. */
static es_err trial_check_tables(es_pid pid)
{
    es_info info = {0};
    es_atom name;
    es_err error = ES_OK;
    const int64_t capacity = es_process_info(pid, &info) ? es_tables(NULL, 0) : 0;
    es_table_info *tables = esi_alloc_try((size_t)(capacity + 1) * sizeof *tables);
    if (!tables)
        return es_fail(ES_ENOMEM, "there is no memory");
    const int64_t count = es_tables(tables, capacity);
    for (const es_table_info *t = tables; t < tables + count && t < tables + capacity; t++) {
        const bool stays_usable =
            es_pid_equal(t->heir, info.parent) ? t->access == ES_TABLE_PUBLIC : !es_pid_is_none(t->heir);
        if (es_pid_equal(t->owner, pid) && !stays_usable && es_get_atom(t->table, &name))
            error = es_fail(ES_EINVAL,
                            "it owns the table %s, so it cannot run twice: let another process own that, or "
                            "upgrade without --proxy",
                            es_atom_text(name));
    }
    es_free(tables);
    return error;
}

static es_err trial_check(es_pid pid, const struct esi_release_request *request,
                          struct esi_upgrade_plan *plan)
{
    if (request->command.proxy.sticky_cookie || request->command.proxy.sticky_header)
        return es_fail(ES_EINVAL, "it is no ES_HTTP(), so it has no cookies or headers: use --key");
    esi_plan_add(plan, ESI_PLAN_RESTART, request->service, NULL, 1,
                 "the canary replaces it, and its state is dropped");
    return trial_check_tables(pid);
}

static es_term trial_keep_via(const es_child_spec *spec)
{
    es_term via = es_none(), kept = es_none();
    if (spec && spec->via)
        ESI_RETRY(esi_spec_via(spec, &via));
    if (!es_is_none(via))
        ESI_RETRY(esi_keep_outside(via, &kept));
    es_drop(via);
    return kept;
}

static es_err trial_open(es_pid old, const struct esi_release_request *request, const es_child_spec *spec)
{
    const es_atom name = {esi_value_of_name(request->service)};
    es_err error = esi_proxied_begin(old, &trial.child);
    if (error != ES_OK)
        return error;
    trial.spec = spec;
    trial.via = trial_keep_via(spec);
    trial.name = name;
    trial.excess = (struct esi_excess){.begun_ns = esi_active_now_ns()};
    memset(&trial.control, 0, sizeof trial.control);
    trial_update_control(); /* it skips the crashes so far */
    trial.runs = true;
    trial.share = 0;
    memset(trial.ignored, 0, sizeof trial.ignored);
    trial.pids[ESI_OLD] = old;
    trial.pids[ESI_NEW] = trial.proxy = ES_NO_PID;
    error = esi_proxied_canary(trial.child, trial.spec, &trial.pids[ESI_NEW]);
    if (error != ES_OK)
        return esi_fail_within(ES_EINVAL, "in version %s", esi_version_candidate->name);
    trial.proxy = esi_proxy_spawn(name, &request->command.proxy);
    if (es_pid_is_none(trial.proxy))
        return es_last_error();
    esi_proxy_control(trial.proxy, ESI_PROXY_SIDE, ESI_OLD, old);
    esi_proxy_control(trial.proxy, ESI_PROXY_SIDE, ESI_NEW, trial.pids[ESI_NEW]);
    return esi_name_move(name, trial.proxy) == ES_OK ? ES_OK : es_fail(ES_ECLOSED, "the proxy has exited");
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
                                                          : es_fail(ES_ECLOSED, "its supervisor has exited");
}

static bool trial_has_violation(void)
{
    return version_of(ESI_NEW)->scores.counts[ESI_SCORE_VIOLATIONS] > 0 &&
           version_of(ESI_OLD)->scores.counts[ESI_SCORE_VIOLATIONS] == 0;
}

/* Does an excess of errors continue in this step? The totals would hide one that follows many good calls. */
static bool trial_has_excess(char reason[static ESI_REFUSAL_BYTES])
{
    const struct esi_errors new = errors_of(ESI_NEW), old = errors_of(ESI_OLD);
    if (!trial.excess.is_present || new.errors <= trial.earlier_errors)
        return false;
    snprintf(reason, ESI_REFUSAL_BYTES, "it has had %lld errors in %lld calls, the old version %lld in %lld",
             (long long)new.errors, (long long)new.calls, (long long)old.errors, (long long)old.calls);
    return true;
}

/* Compares the totals. Below 100 % the control must confirm them, unless they show the violation of a contract. */
static bool trial_is_worse(char reason[static ESI_REFUSAL_BYTES])
{
    const struct esi_figures new = figures_of(ESI_NEW), old = figures_of(ESI_OLD);
    const bool seems_worse = esi_verdict_is_worse(&new, &old, reason, ESI_REFUSAL_BYTES);
    if (trial.share == PERCENT)
        return seems_worse || trial_has_excess(reason);
    if (!seems_worse)
        return false;
    return trial_has_violation() || esi_control_confirms(&trial.control);
}

/* Crashes need no control: they would also end the trial that follows. */
static bool trial_suspects_outage(void)
{
    if (trial_has_violation())
        return false;
    return !esi_verdict_crashes_too_often(figures_of(ESI_NEW).crashes, figures_of(ESI_OLD).crashes);
}

static es_err trial_poll(void)
{
    char reason[ESI_REFUSAL_BYTES];
    es_info info;
    trial_update_control();
    trial_update_excess();
    if (trial_is_worse(reason))
        return es_fail(ES_EPROTO, "%s", reason);
    if (!es_process_info(trial.proxy, &info))
        return es_fail(ES_ECLOSED, "the proxy has exited");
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

/* After a return from 100 %, the step also has to replace the calls that it ignores. Otherwise two short steps could
 * pass the version whose errors have caused the return. */
static void trial_begin_step(int share)
{
    enum { REPLACED_MAX = 100 };
    const int64_t replaced = share < trial.share ? figures_of(ESI_NEW).calls : 0;
    for (enum esi_side side = 0; side < ESI_SIDES && share < trial.share; side++) {
        trial.ignored[side].counts = counts_of(side);
        trial.ignored[side].crashes = esi_score_of(version_of(side), ESI_SCORE_CRASHES);
    }
    trial.share = share;
    trial.earlier_calls = counts_of(ESI_NEW).calls + MIN(replaced, REPLACED_MAX);
    trial.earlier_errors = errors_of(ESI_NEW).errors;
    esi_routing_table_set_share(share);
    esi_release_log("proxy: %d %% of the new conversations go to version %s", share,
                    esi_version_candidate->name);
}

static struct esi_canary_progress trial_progress(void)
{
    const struct esi_side_counts counts = counts_of(ESI_NEW);
    const bool hangs_alone = trial_seems_to_hang() && counts_of(ESI_OLD).timeouts == 0;
    return (struct esi_canary_progress){.calls = counts.calls - trial.earlier_calls,
                                        .unanswered = hangs_alone ? counts.unanswered : 0,
                                        .lacks_control = trial.control.sums[ESI_NEW].timeouts == 0,
                                        .total = errors_of(ESI_NEW)};
}

static es_err trial_end_step(void)
{
    trial_list_side(ESI_OLD, esi_version_current);
    trial_list_side(ESI_NEW, esi_version_candidate);
    return ES_OK;
}

/* Proxies of earlier trials may still stand for the service. */
static int64_t trial_proxies(void)
{
    es_info current, other;
    es_pid pid;
    int64_t same = 1;
    if (!es_process_info(trial.proxy, &current))
        return same;
    const es_term earlier = esi_proxies_left();
    for (es_term rest = earlier; es_match(rest, ES_CONS(ES_TUPLE(&pid, ES_ANY), &rest));)
        same += es_process_info(pid, &other) && strcmp(current.label, other.label) == 0;
    es_drop(earlier);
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

/* ---- the end ---- */

/* The alias covers the moment in which neither process has the name. */
static void trial_move_via(void)
{
    ESI_RETRY(esi_names_add_alias(esi_version_current, esi_version_current, trial.via, trial.pids[ESI_NEW]));
    es_err error = esi_steps_set_name(trial.pids[ESI_OLD], trial.via, false);
    if (error == ES_OK)
        error = esi_steps_set_name(trial.pids[ESI_NEW], trial.via, true);
    if (error != ES_OK)
        esi_release_log("warning: the canary gets its .via only when it restarts: %s", es_strerror(error));
}

static void trial_close(bool takes_new)
{
    const enum esi_side side = takes_new ? ESI_NEW : ESI_OLD, other = takes_new ? ESI_OLD : ESI_NEW;
    const int64_t deadline_ns = es_now_ns() + ANSWERS_MS * ESI_NS_PER_MS;
    const bool has_proxy = !es_pid_is_none(trial.proxy);
    if (!trial.runs)
        return;
    if (takes_new && !es_is_none(trial.via))
        trial_move_via();
    if (has_proxy)
        esi_proxy_control(trial.proxy, ESI_PROXY_ONLY, side, ES_NO_PID);
    while (has_proxy && counts_of(other).unanswered > 0 && es_now_ns() < deadline_ns)
        es_sleep(1);
    trial_update_excess();
    const struct esi_errors old = errors_of(ESI_OLD);
    const bool hangs = !takes_new && trial_seems_to_hang();
    es_pid pid = esi_proxied_end(trial.child, trial.pids[ESI_NEW], takes_new);
    /* The new version may have no such child. A process that hangs and traps exits ignores its shutdown. */
    if ((es_pid_is_none(pid) || hangs) && !es_pid_is_none(trial.pids[ESI_NEW]))
        es_send_exit(trial.pids[ESI_NEW], es_am_kill);
    if (has_proxy)
        esi_proxy_control(trial.proxy, ESI_PROXY_LAST, side, pid);
    if (takes_new && esi_version_is_on_trial())
        esi_responses_watch_server(trial.name, &trial.excess, old);
    trial.runs = false;
    esi_drop_outside(trial.via);
}

const struct esi_canary_subject esi_canary_server = {
    .check = trial_check,
    .open = trial_open,
    .begin_step = trial_begin_step,
    .poll = trial_poll,
    .suspects_outage = trial_suspects_outage,
    .progress = trial_progress,
    .end_step = trial_end_step,
    .old_conversations = trial_old_conversations,
    .close = trial_close,
};
