/* listener.c - tries a version on a share of a listener's connections or HTTP requests. comparison.h decides. */
#include <engset/link.h>
#include <engset/logger.h>
#include <stdio.h>
#include "base/text.h"
#include "listener/listener.h"
#include "platform/clock.h"
#include "proc/process/kin.h"
#include "proc/schedule/active_time.h"
#include "upgrade/canary/comparison.h"
#include "upgrade/canary/split.h"
#include "upgrade/canary/subject.h"
#include "upgrade/command/commands.h"
#include "upgrade/trial/trial.h"
#include "upgrade/release/client_output.h"
#include "upgrade/trial/scores.h"
#include "upgrade/release/state.h"
#include "upgrade/switch/changeover.h"

enum { GO_BACK_MS = 5000 };

/* A step of whole seconds ends first, and so prints its figures only once. */
enum { PRINT_MS = 5250, BRIEF_PRINT_MS = 60250 };

static struct {
    struct esi_version *version; /* NULL: no client has got it */
    bool is_http;
    int64_t printed_ns;
    int64_t ending_ns; /* since then the step only waits for earlier work; 0: it does not */
    struct esi_comparison comparison;
} trial;

/* ---- the beginning ---- */

es_err esi_canary_name_only_listener(struct esi_release_request *request)
{
    enum { NAMES_BYTES = 140 };
    es_pid pid;
    char bytes[NAMES_BYTES];
    struct esi_text names;
    es_atom name = {0};
    int count = 0;
    esi_text_init(&names, bytes, sizeof bytes);
    const es_term listeners = esi_listeners();
    for (es_term rest = listeners; es_match(rest, ES_CONS(ES_TUPLE(&pid, ES_ANY), &rest));) {
        es_info info;
        const struct esi_part *part =
            es_process_info(pid, &info) ? esi_version_part_by_main(esi_version_current, info.function) : NULL;
        if (!part)
            continue;
        name = info.name;
        esi_text_str(&names, count++ > 0 ? ", " : "");
        esi_text_str(&names, name.w ? es_atom_text(name) : part->name);
        esi_text_str(&names, name.w ? "" : " (it needs a .name)");
    }
    es_drop(listeners);
    if (count == 0)
        return es_fail(ES_EINVAL, "--canary needs a listener: name a server with --proxy");
    if (count > 1 || !name.w)
        return es_fail(ES_EINVAL, "--canary needs one listener with a name. Choose with --proxy: %s", bytes);
    snprintf(request->service, sizeof request->service, "%s", es_atom_text(name));
    return ES_OK;
}

static es_err listener_describe(es_pid pid, const struct esi_version *to, struct esi_split_options *out)
{
    es_info info;
    const struct esi_version *from = esi_version_current;
    const struct esi_part *old =
        es_process_info(pid, &info) ? esi_version_part_by_main(from, info.function) : NULL;
    const struct esi_part *new = old ? esi_version_part(to, old->kind, old->name) : NULL;
    if (!new)
        return es_fail(ES_EINVAL, "version %s does not define that listener", to->name);
    *out = (struct esi_split_options){
        .specs = {((const es_behaviour *)old->what)->calls, ((const es_behaviour *)new->what)->calls},
        .versions = {from->name, to->name}};
    out->is_http = esi_listener_http_spec(out->specs[ESI_OLD]) != NULL;
    if (out->is_http != (esi_listener_http_spec(out->specs[ESI_NEW]) != NULL))
        return es_fail(ES_EINVAL, "only one of the two versions is an ES_HTTP()");
    return ES_OK;
}

static es_err listener_check(es_pid pid, const struct esi_release_request *request,
                             struct esi_upgrade_plan *plan)
{
    const es_release_proxy *proxy = &request->command.proxy;
    struct esi_split_options options = {0};
    const es_err error = listener_describe(pid, plan->to, &options);
    if (error != ES_OK)
        return error;
    if ((proxy->sticky_cookie || proxy->sticky_header) && !options.is_http)
        return es_fail(ES_EINVAL, "it is no ES_HTTP(), so it has no cookies or headers");
    if (proxy->key || proxy->idle_ms != ESI_PROXY_IDLE_MS)
        esi_plan_add(plan, ESI_PLAN_WARNING, request->service, NULL, 0,
                     "--key and --idle-seconds have no effect on a listener");
    if (request->steps[0] == ESI_SPLIT_ALL)
        esi_plan_add(plan, ESI_PLAN_WARNING, request->service, NULL, 0,
                     "without a step below 100, only crashes are compared");
    return ES_OK;
}

static es_err listener_open(es_pid pid, const struct esi_release_request *request, const es_child_spec *spec)
{
    struct esi_split_options options = {0};
    trial.version = NULL;
    esi_comparison_init(&trial.comparison, esi_active_now_ns());
    es_err error = listener_describe(pid, esi_version_candidate, &options);
    if (error != ES_OK)
        return error;
    if (spec && !spec->start)
        options.args = spec->args ?: "[]";
    options.sticky_cookie = request->command.proxy.sticky_cookie;
    options.sticky_header = request->command.proxy.sticky_header;
    trial.is_http = options.is_http;
    error = esi_split_open(&options);
    if (error == ES_OK)
        trial.version = esi_version_candidate;
    return error;
}

/* ---- the steps ---- */

static void listener_print(void)
{
    static const char *const nouns[ESI_SPLIT_KINDS] = {"connections", "packets", "messages", "requests",
                                                       "probes"};
    const char *const versions[ESI_SIDES] = {esi_version_current->name, trial.version->name};
    for (int kind = 0; kind < ESI_SPLIT_KINDS; kind++) {
        const struct esi_figures *sides = trial.comparison.kinds[kind].step;
        if (sides[ESI_OLD].calls + sides[ESI_NEW].calls + sides[ESI_NEW].timeouts == 0)
            continue;
        for (enum esi_side side = 0; side < ESI_SIDES; side++) {
            const struct esi_figures *f = &sides[side];
            esi_release_reply(
                "  version %s: %lld %s, %lld errors, %lld crashes, %lld timeouts, 9 of 10 in %.3f ms",
                versions[side], (long long)f->calls + f->timeouts, nouns[kind], (long long)f->errors,
                (long long)f->crashes.count, (long long)f->timeouts, (double)f->latency_ns / ESI_NS_PER_MS);
        }
    }
    trial.printed_ns = esi_active_now_ns();
}

static void listener_begin_step(int share)
{
    if (share != trial.comparison.share)
        esi_split_begin_step(share);
    esi_split_read(trial.comparison.kinds);
    esi_comparison_begin_step(&trial.comparison, share, esi_active_now_ns());
    trial.printed_ns = esi_active_now_ns();
    trial.ending_ns = 0;
    esi_release_log("proxy: %d %% of the new %s go to version %s", share,
                    trial.is_http ? "requests" : "connections", trial.version->name);
}

static bool listener_is_worse(char reason[static ESI_REFUSAL_BYTES])
{
    const struct esi_figures new = {.violations = trial.version->scores.counts[ESI_SCORE_VIOLATIONS]};
    const struct esi_figures old = {.violations = esi_version_current->scores.counts[ESI_SCORE_VIOLATIONS]};
    if (esi_verdict_is_worse(&new, &old, reason, ESI_REFUSAL_BYTES))
        return true;
    return esi_comparison_update(&trial.comparison, esi_active_now_ns(), reason);
}

static es_err listener_poll(void)
{
    char reason[ESI_REFUSAL_BYTES];
    const int64_t print_ms = esi_release_client().is_brief ? BRIEF_PRINT_MS : PRINT_MS;
    esi_split_read(trial.comparison.kinds);
    const bool is_worse = listener_is_worse(reason);
    if (is_worse || (esi_active_now_ns() - trial.printed_ns) / ESI_NS_PER_MS > print_ms)
        listener_print();
    return is_worse ? es_fail(ES_EPROTO, "%s", reason) : ES_OK;
}

static struct esi_canary_progress listener_progress(void)
{
    const struct esi_comparison *c = &trial.comparison;
    const struct esi_figures new = esi_comparison_step_of(c, ESI_NEW);
    const bool is_alone = c->share < ESI_SPLIT_ALL && esi_comparison_step_of(c, ESI_OLD).timeouts == 0;
    return (struct esi_canary_progress){.calls = new.calls - c->earlier.calls,
                                        .unanswered = is_alone ? new.timeouts : 0,
                                        .total = esi_comparison_errors(c)};
}

/* Work that hangs shows only when it is overdue. */
static es_err listener_end_step(void)
{
    char reason[ESI_REFUSAL_BYTES];
    if (!trial.ending_ns)
        trial.ending_ns = esi_active_now_ns();
    if (trial.comparison.share < ESI_SPLIT_ALL && esi_split_has_work_from(trial.ending_ns))
        return ES_EBUSY;
    listener_print();
    if (!esi_comparison_end_step(&trial.comparison, esi_active_now_ns(), reason))
        return es_fail(ES_ETIMEOUT, "too few clients confirm that %s", reason);
    return ES_OK;
}

/* ---- the end ---- */

/* As in a fallback, a state that cannot be converted ends its connection, and so does a callback that hangs. */
static es_err listener_take_back(const struct esi_version *from)
{
    static struct esi_routes routes; /* static: the handler may exit at any point */
    const struct esi_route_options options = {
        .extra = es_nil(), .is_unchecked = from->is_unchecked, .is_fall_back = true};
    struct esi_changeover change = {.mode = ESI_CHANGEOVER_FORCED,
                                    .from = from,
                                    .to = esi_version_current,
                                    .timeout_ms = GO_BACK_MS,
                                    .kills = true};
    esi_routes_close(&routes);
    es_err error = esi_routes_open(&esi_release_options, from, change.to, options, &routes);
    if (error != ES_OK)
        return error;
    esi_routes_keep_servers(&routes);
    error = esi_changeover_run(&change, &routes);
    esi_changeover_kill_late(from, GO_BACK_MS);
    return error;
}

/* The old version may lack the server of a connection. */
static void listener_stop_rest(const struct esi_version *version)
{
    struct esi_kin process;
    es_info info;
    for (uint64_t index = 0; esi_kin_next(&index, &process);) {
        if (es_process_info(process.pid, &info) && esi_version_part_by_main(version, info.function) &&
            esi_is_listener(info.parent))
            es_send_exit(process.pid, es_am_shutdown);
    }
}

/* Waits for the canary's work, which still needs the settings and siblings of its version. */
static void listener_drain(void)
{
    esi_split_begin_step(0);
    const int64_t stopped_ns = esi_active_now_ns();
    while (esi_split_has_work_from(stopped_ns)) {
        es_sleep(1);
        esi_split_read(trial.comparison.kinds); /* it ends overdue work */
    }
}

static void listener_close(bool takes_new)
{
    if (esi_split_is_open() && !takes_new)
        listener_drain();
    esi_split_close();
    if (!trial.version || takes_new)
        return;
    esi_version_set_candidate(NULL); /* a connection that is still in its handshake starts the old server */
    if (listener_take_back(trial.version) != ES_OK)
        es_log(ES_LOG_ERROR, "release: the connections of version %s cannot be rolled back: %s",
               trial.version->name, es_last_detail());
    listener_stop_rest(trial.version);
}

const struct esi_canary_subject esi_canary_listener = {
    .check = listener_check,
    .open = listener_open,
    .begin_step = listener_begin_step,
    .poll = listener_poll,
    .progress = listener_progress,
    .end_step = listener_end_step,
    .close = listener_close,
};
