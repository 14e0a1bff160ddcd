/* listener.c - tries a version on a share of a listener's connections or HTTP requests.
 *
 * Both versions serve random samples of the same clients at the same time. So an outage or a bad client affects both,
 * and only a difference that chance does not explain counts. */
#include <engset/link.h>
#include <engset/logger.h>
#include <stdio.h>
#include <sys/param.h>
#include "listener/listener.h"
#include "platform/clock.h"
#include "proc/process/kin.h"
#include "proc/schedule/active_time.h"
#include "upgrade/canary/split.h"
#include "upgrade/canary/subject.h"
#include "upgrade/release/client_output.h"
#include "upgrade/release/rates.h"
#include "upgrade/release/state.h"
#include "upgrade/switch/changeover.h"

enum { ALL = 100, GO_BACK_MS = 5000 };

enum { PRINT_MS = 5250 }; /* a step of whole seconds ends first, and so prints its figures only once */

static struct {
    struct esi_version *version; /* NULL: no client has got it */
    int share, lower_share;      /* the latter: of the step before */
    struct esi_figures earlier;  /* of the new version, before the step was last repeated */
    int64_t step_ns, printed_ns;
    int64_t ending_ns;              /* since then the step only waits for earlier work; 0: it does not */
    struct esi_crashes old_crashes; /* of the finished steps; the time is scaled to all clients */
    struct esi_split_figures kinds[ESI_SPLIT_KINDS];
} trial;

/* ---- the beginning ---- */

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
    if (request->steps[0] == ALL)
        esi_plan_add(plan, ESI_PLAN_WARNING, request->service, NULL, 0,
                     "without a step below 100, only crashes are compared");
    return ES_OK;
}

static es_err listener_open(es_pid pid, const struct esi_release_request *request, const es_child_spec *spec)
{
    struct esi_split_options options = {0};
    trial.version = NULL;
    trial.share = -1;
    trial.old_crashes = (struct esi_crashes){0};
    es_err error = listener_describe(pid, esi_version_candidate, &options);
    if (error != ES_OK)
        return error;
    if (spec && !spec->start)
        options.args = spec->args ?: "[]";
    options.sticky_cookie = request->command.proxy.sticky_cookie;
    options.sticky_header = request->command.proxy.sticky_header;
    error = esi_split_open(&options);
    if (error == ES_OK)
        trial.version = esi_version_candidate;
    return error;
}

/* ---- the steps ---- */

static void listener_print(void)
{
    static const char *const nouns[ESI_SPLIT_KINDS] = {"connections", "packets", "messages", "requests"};
    const char *const versions[ESI_SIDES] = {esi_version_current->name, trial.version->name};
    for (int kind = 0; kind < ESI_SPLIT_KINDS; kind++) {
        const struct esi_figures *sides = trial.kinds[kind].sides;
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

static struct esi_figures listener_sum(enum esi_side side)
{
    struct esi_figures sum = {.crashes.time_ns = esi_active_now_ns() - trial.step_ns};
    for (int kind = 0; kind < ESI_SPLIT_KINDS; kind++) {
        const struct esi_figures *f = &trial.kinds[kind].sides[side];
        if (kind != ESI_SPLIT_MESSAGE)
            sum.calls = MAX(sum.calls, f->calls);
        sum.errors += f->errors + f->timeouts;
        sum.crashes.count += f->crashes.count;
        sum.timeouts += f->timeouts;
    }
    return sum;
}

/* A step that is repeated keeps its figures. */
static void listener_begin_step(int share)
{
    if (share != trial.share) {
        esi_split_begin_step(share);
        trial.lower_share = trial.share;
        trial.share = share;
        trial.step_ns = esi_active_now_ns();
    }
    esi_split_read(trial.kinds);
    trial.earlier = listener_sum(ESI_NEW);
    trial.printed_ns = esi_active_now_ns();
    trial.ending_ns = 0;
    esi_release_log("proxy: %d %% of the new %s go to version %s", share,
                    esi_split_hooks.by_request ? "requests" : "connections", trial.version->name);
}

static bool listener_is_worse(char reason[static ESI_REFUSAL_BYTES])
{
    struct esi_figures new = {.violations = trial.version->violations};
    const struct esi_figures old = {.violations = esi_version_current->violations,
                                    .crashes = trial.old_crashes};
    if (trial.share == ALL)
        new.crashes = listener_sum(ESI_NEW).crashes;
    if (esi_verdict_is_worse(&new, &old, reason, ESI_REFUSAL_BYTES))
        return true;
    for (int kind = 0; kind < ESI_SPLIT_KINDS && trial.share < ALL; kind++) {
        const struct esi_split_figures *f = &trial.kinds[kind];
        if (f->evidence >= ESI_EVIDENCE_MIN &&
            esi_verdict_sample_is_worse(f->sides[ESI_NEW], f->sides[ESI_OLD], reason, ESI_REFUSAL_BYTES))
            return true;
    }
    return false;
}

/* More clients would not explain failures that have ceased. */
static bool listener_is_suspect(char reason[static ESI_REFUSAL_BYTES])
{
    const bool still_fails = listener_sum(ESI_NEW).errors > trial.earlier.errors;
    for (int kind = 0; kind < ESI_SPLIT_KINDS && trial.share < ALL; kind++) {
        const struct esi_split_figures *f = &trial.kinds[kind];
        struct esi_figures new = f->sides[ESI_NEW];
        if (!still_fails)
            new = (struct esi_figures){.calls = new.calls, .latency_ns = new.latency_ns};
        if (esi_verdict_sample_is_suspect(new, f->sides[ESI_OLD], f->evidence, reason, ESI_REFUSAL_BYTES))
            return true;
    }
    return false;
}

/* At 100 % there is no second sample, so crashes lead back to a share that has one. */
static es_err listener_poll(void)
{
    char reason[ESI_REFUSAL_BYTES];
    esi_split_read(trial.kinds);
    const bool is_worse = listener_is_worse(reason);
    if (is_worse || (esi_active_now_ns() - trial.printed_ns) / ESI_NS_PER_MS > PRINT_MS)
        listener_print();
    if (!is_worse)
        return ES_OK;
    if (trial.share < ALL || trial.lower_share == 0)
        return es_fail(ES_EPROTO, "%s", reason);
    listener_begin_step(trial.lower_share);
    return ES_OK;
}

static struct esi_canary_progress listener_progress(void)
{
    const struct esi_figures new = listener_sum(ESI_NEW);
    const bool is_alone = trial.share < ALL && listener_sum(ESI_OLD).timeouts == 0;
    return (struct esi_canary_progress){new.calls - trial.earlier.calls, is_alone ? new.timeouts : 0};
}

/* Work that hangs shows only when it is overdue. */
static es_err listener_end_step(void)
{
    char reason[ESI_REFUSAL_BYTES];
    if (!trial.ending_ns)
        trial.ending_ns = esi_active_now_ns();
    if (trial.share < ALL && esi_split_has_work_from(trial.ending_ns))
        return ES_EBUSY;
    listener_print();
    if (listener_is_suspect(reason))
        return es_fail(ES_ETIMEOUT, "too few clients confirm that %s", reason);
    const struct esi_crashes crashes = listener_sum(ESI_OLD).crashes;
    trial.old_crashes.count += crashes.count;
    trial.old_crashes.time_ns += crashes.time_ns / ALL * (ALL - trial.share);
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

static void listener_close(bool takes_new)
{
    const bool is_open = esi_split_hooks.by_connection || esi_split_hooks.by_request;
    if (is_open && !takes_new) { /* its requests still need their version's settings and siblings */
        esi_split_begin_step(0);
        const int64_t stopped_ns = esi_active_now_ns();
        while (esi_split_has_work_from(stopped_ns)) {
            es_sleep(1);
            esi_split_read(trial.kinds); /* it ends overdue work */
        }
    }
    esi_split_close();
    if (takes_new || !trial.version)
        return;
    esi_version_set_candidate(NULL); /* a connection that is still in its handshake starts the old server */
    if (listener_take_back(trial.version) != ES_OK)
        es_log(ES_LOG_ERROR, "release: the connections of version %s cannot go back: %s", trial.version->name,
               es_last_detail());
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
