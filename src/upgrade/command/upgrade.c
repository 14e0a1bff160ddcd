/* upgrade.c - the commands that change the current or the known good version. */
#include <engset/logger.h>
#include <stdio.h>
#include <string.h>
#include "platform/clock.h"
#include "proc/process/process.h"
#include "supervise/application.h"
#include "upgrade/command/commands.h"
#include "upgrade/convert/warnings.h"
#include "upgrade/switch/changeover.h"
#include "upgrade/switch/process_name.h"
#include "upgrade/trial/hang.h"
#include "upgrade/trial/health.h"
#include "upgrade/trial/promotion.h"

enum { CHANGE_MS = 5000, RETRY_MS = 10000 };

static struct esi_release *const release = &esi_release;

/* ---- the record ---- */

static struct esi_record record_before;

/* Writes the record. If that fails, the record in memory is restored from record_before. */
static es_err upgrade_save(void)
{
    es_err error = esi_release_save();
    if (error != ES_OK)
        release->record = record_before;
    return error;
}

/* ---- the change ---- */

/* Holds the routes until a change takes them. It is static because the handler may end before that. */
static struct esi_routes routes;

static es_err upgrade_find_routes(const struct esi_version *from, const struct esi_version *to,
                                  struct esi_route_options options)
{
    esi_routes_close(&routes);
    return esi_routes_open(&release->options, from, to, options, &routes);
}

static void upgrade_list_route(const struct esi_route *route, int64_t processes)
{
    const char *how = !route                                     ? "their handlers change over"
                      : route->from->kind == ESI_PART_SUPERVISOR ? "new specification"
                      : route->step_count > 0                    ? "state converted"
                      : esi_route_may_fail(route)                ? "state checked"
                                                                 : "state as it is";
    esi_release_reply("  %-24s %7lld %s  %s", route ? route->from->name : "event managers",
                      (long long)processes, processes == 1 ? "process  " : "processes", how);
}

static void upgrade_begin_count(struct esi_version *version)
{
    version->crashes = 0;
    version->violations = 0;
    version->starts = 0;
    release->timeouts[version - esi_versions] = 0;
    version->since_ns = es_now_ns();
}

/* The trial begins before the commit: the first crashes may come at once. */
static es_err upgrade_change(struct esi_changeover *change)
{
    struct esi_version *from = esi_version_current;
    const bool was_on_trial = release->is_on_trial,
               is_good = strcmp(change->to->name, esi_release_good()) == 0;
    int64_t processes;
    if (!was_on_trial) {
        release->has_good_rates = true;
        release->good_crashes = from->crashes;
        release->good_timeouts = esi_release_timeouts_of(from).count;
        release->good_time_ns = esi_release_crashes_of(from).time_ns;
    }
    upgrade_begin_count(change->to);
    release->is_on_trial = was_on_trial || !is_good;
    es_err error = esi_changeover_run(change, &routes);
    if (error != ES_OK) {
        release->is_on_trial = was_on_trial;
        if (!was_on_trial)
            esi_release_end_alarm(ESI_ALARM_NONE);
        return error;
    }
    release->is_on_trial = !is_good;
    if (is_good || release->alarm == ESI_ALARM_STUCK || release->alarm == ESI_ALARM_HEALTH ||
        change->to->crashes + esi_release_timeouts_of(change->to).count == 0)
        esi_release_end_alarm(ESI_ALARM_NONE);
    from->may_retire = change->to->may_retire = true;
    esi_promotion_reset();
    esi_applications_renew();
    release->reductions = is_good ? 0 : esi_release_reductions(change->to, &processes);
    return ES_OK;
}

static es_err upgrade_change_to(struct esi_version *to, const struct esi_release_request *request)
{
    const es_release_command *command = &request->command;
    const struct esi_version *from = esi_version_current;
    const bool kills = command->kill && command->verb == ES_RELEASE_ROLLBACK;
    struct esi_changeover change = {
        .mode = command->dry_run ? ESI_CHANGEOVER_DRY : ESI_CHANGEOVER_WHOLE,
        .to = to,
        .timeout_ms = command->timeout_ms && !command->proxy.service ? command->timeout_ms : CHANGE_MS,
        .skips = command->skip_busy || kills,
        .kills = kills,
        .on_route = upgrade_list_route};
    const struct esi_route_options options = {
        .extra = request->extra,
        .is_unchecked = command->unchecked || (command->verb == ES_RELEASE_ROLLBACK && from->is_unchecked),
        .shows_warnings = true};
    es_err error = upgrade_find_routes(from, to, options);
    const int64_t begun_ns = es_now_ns();
    if (error == ES_OK)
        error = command->dry_run ? esi_changeover_run(&change, &routes) : upgrade_change(&change);
    if (error != ES_OK)
        return esi_fail_within(error, "version %s stays", from->name);
    const int64_t time_ns = es_now_ns() - begun_ns;
    esi_warnings_on_processes(from, to);
    if (command->dry_run)
        esi_release_reply("dry run: %lld processes can change from %s to %s; nothing has changed",
                          (long long)change.processes, from->name, to->name);
    else
        esi_release_log("version %s runs%s: %lld processes changed over from %s in %.1f ms; the longest "
                        "pause was %.1f ms",
                        to->name, release->is_on_trial ? ", on trial" : "",
                        (long long)(change.processes - change.late), from->name,
                        (double)time_ns / ESI_NS_PER_MS, (double)change.longest_pause_ns / ESI_NS_PER_MS);
    if (change.late == 0 || command->dry_run)
        return ES_OK;
    if (kills)
        esi_changeover_kill_late(from, change.timeout_ms);
    else
        esi_release_reply("%lld more change over when their callback has returned", (long long)change.late);
    if (!kills && command->verb == ES_RELEASE_ROLLBACK)
        esi_release_reply("if they hang, engset rollback NODE %s --kill ends them", from->name);
    return ES_OK;
}

/* ---- load and upgrade ---- */

static es_err upgrade_needs_version(const struct esi_release_request *request)
{
    return request->command.version ? ES_OK : es_fail(ES_EINVAL, "the version is missing");
}

es_err esi_command_load(const struct esi_release_request *request)
{
    struct esi_version *version;
    es_err error = upgrade_needs_version(request);
    if (error == ES_OK)
        error = esi_version_load(&release->options, request->version, true, &version);
    if (error != ES_OK)
        return error;
    version->may_retire = false;
    esi_release_reply("version %s is loaded", version->name);
    return ES_OK;
}

/* Makes all checks that involve no process. */
static es_err upgrade_check(struct esi_version *to, bool is_unchecked)
{
    struct esi_route_options options = {.extra = es_nil(), .is_unchecked = is_unchecked};
    struct esi_version *good;
    es_term settings = es_none();
    if (to == esi_version_current)
        return es_fail(ES_EEXIST, "version %s runs already", to->name);
    for (const char *const *need = to->application->needs; need && *need; need++)
        if (!es_application_runs(*need))
            return es_fail(ES_EINVAL,
                           "version %s needs the application %s, which does not run: upgrade with --restart",
                           to->name, *need);
    es_err error = to->application->env ? es_parse_term(to->application->env, &settings) : ES_OK;
    es_drop(settings);
    if (error != ES_OK)
        return esi_fail_within(error == ES_ENOMEM ? error : ES_EINVAL, "the .env of version %s", to->name);
    if ((error = upgrade_find_routes(esi_version_current, to, options)) != ES_OK)
        return error;
    options.is_unchecked |= release->is_on_trial && esi_version_current->is_unchecked;
    if ((error = esi_version_load(&release->options, esi_release_good(), false, &good)) == ES_OK &&
        good != to) {
        error = upgrade_find_routes(to, good, options);
        to->has_way_back = error == ES_OK;
        to->is_unchecked = options.is_unchecked;
    }
    return error == ES_OK ? ES_OK : esi_fail_within(error, "there is no way back");
}

/* A later start must find the known good version, and must not refuse the new one for its earlier crashes. */
static es_err upgrade_prepare_record(const char *version)
{
    const bool is_refused = esi_record_refusal(&release->record, version);
    if (!is_refused && release->is_recorded)
        return ES_OK;
    record_before = release->record;
    if (is_refused) {
        esi_record_forget(&release->record, version);
        esi_release_forget_crashes();
    }
    return upgrade_save();
}

static void upgrade_refuse(const char *version, const char *reason)
{
    esi_record_refuse(&release->record, version, reason);
    if (esi_release_save() != ES_OK)
        es_log(ES_LOG_ERROR,
               "release: version %s is refused only until the node ends: the record cannot be written",
               version);
}

static es_err upgrade_by_proxy(struct esi_version *to, const struct esi_release_request *request)
{
    char reason[ESI_DETAIL_BYTES];
    upgrade_begin_count(to);
    es_err error = esi_canary_run(request, to);
    if (error == ES_OK)
        error = upgrade_change_to(to, request);
    snprintf(reason, sizeof reason, "%s", es_last_detail());
    esi_canary_end(error == ES_OK);
    if (error == ES_EPROTO) {
        upgrade_refuse(to->name, reason);
        return es_fail(error, "version %s is refused, and %s stays: %.150s", to->name,
                       esi_version_current->name, reason);
    }
    return error == ES_OK ? ES_OK : es_fail(error, "%s", reason);
}

static es_err upgrade_execute(const struct esi_release_request *request)
{
    const es_release_command *command = &request->command;
    struct esi_version *to;
    es_err error;
    if (command->restart && (command->dry_run || command->proxy.service))
        return es_fail(ES_EINVAL, "a restart has no dry run and no proxy");
    if (command->restart && (command->skip_busy || command->unchecked))
        return es_fail(ES_EINVAL, "a restart changes no process over: leave out --skip-busy and --unchecked");
    if (command->restart)
        return (error = upgrade_prepare_record(request->version)) == ES_OK ? esi_restart(request) : error;
    const bool was_loaded = esi_version_named(request->version);
    if ((error = esi_version_load(&release->options, request->version, true, &to)) != ES_OK)
        return error;
    to->may_retire |= !was_loaded;
    if ((error = upgrade_check(to, command->unchecked)) != ES_OK ||
        (!command->dry_run && (error = upgrade_prepare_record(to->name)) != ES_OK))
        return error;
    return command->proxy.service && !command->dry_run ? upgrade_by_proxy(to, request)
                                                       : upgrade_change_to(to, request);
}

/* A refused version stays refused if the upgrade fails. */
es_err esi_command_upgrade(const struct esi_release_request *request)
{
    const char *refusal = esi_record_refusal(&release->record, request->version);
    char before[ESI_REFUSAL_BYTES], reason[ESI_DETAIL_BYTES];
    es_err error = upgrade_needs_version(request);
    if (error != ES_OK)
        return error;
    if (refusal && !request->command.again && !request->command.dry_run)
        return es_fail(ES_EINVAL, "version %s is refused: %.150s. --again tries it once more",
                       request->version, refusal);
    snprintf(before, sizeof before, "%s", refusal ? refusal : "");
    error = upgrade_execute(request);
    if (error == ES_OK || !refusal || esi_record_refusal(&release->record, request->version))
        return error;
    snprintf(reason, sizeof reason, "%s", es_last_detail());
    upgrade_refuse(request->version, before);
    return es_fail(error, "%s", reason);
}

/* ---- known good ---- */

es_err esi_command_promote(const struct esi_release_request *request)
{
    const struct esi_version *current = esi_version_current;
    if (request && request->command.version && strcmp(request->version, current->name) != 0)
        return es_fail(ES_EINVAL, "version %s runs, not %s: upgrade first", current->name, request->version);
    record_before = release->record;
    esi_record_promote(&release->record, current->name);
    es_err error = upgrade_save();
    if (error != ES_OK)
        return error;
    esi_release_forget_crashes();
    release->is_on_trial = false;
    esi_release_end_alarm(ESI_ALARM_NONE);
    esi_promotion_reset();
    esi_release_log("version %s is known good", current->name);
    return ES_OK;
}

int64_t esi_upgrade_check_trial(void)
{
    int64_t wait_ms = ES_INFINITY;
    if (!release->is_on_trial || release->alarm != ESI_ALARM_NONE || !esi_promotion_check(&wait_ms) ||
        esi_command_promote(NULL) == ES_OK)
        return wait_ms;
    es_log(ES_LOG_ERROR, "release: version %s stays on trial: the record cannot be written",
           esi_version_current->name);
    return RETRY_MS;
}

/* ---- rollback and fall-back ---- */

/* The version to leave does not run, but processes may still hang in it. */
static es_err upgrade_roll_back_nothing(const struct esi_release_request *request)
{
    const es_release_command *command = &request->command;
    esi_release_reply("version %s does not run: version %s stays", request->version,
                      esi_version_current->name);
    if (command->kill && !command->dry_run)
        esi_changeover_kill_late(esi_version_named(request->version),
                                 command->timeout_ms ? command->timeout_ms : CHANGE_MS);
    return ES_OK;
}

/* The next start would run the version that the node leaves, so the record is written first. */
static es_err upgrade_roll_back_good(struct esi_version *to, const struct esi_release_request *request)
{
    char cause[ESI_DETAIL_BYTES];
    const char *name = esi_version_current->name;
    es_err error = upgrade_save();
    if (error != ES_OK)
        return esi_fail_within(error, "version %s stays (an upgrade to %s leaves it until the next start)",
                               name, to->name);
    if ((error = upgrade_change_to(to, request)) == ES_OK)
        return ES_OK;
    snprintf(cause, sizeof cause, "%s", es_last_detail());
    release->record = record_before;
    if (esi_release_save() != ES_OK)
        esi_release_log("the record cannot be written: the next start runs version %s", to->name);
    return es_fail(error, "%s", cause);
}

es_err esi_command_rollback(const struct esi_release_request *request)
{
    const struct esi_version *from = esi_version_current;
    const char *name = esi_record_good(&release->record, release->is_on_trial ? 0 : 1);
    struct esi_version *to;
    if (request->command.kill && request->command.skip_busy)
        return es_fail(ES_EINVAL,
                       "--kill ends busy processes, and --skip-busy lets them go on: give one of them");
    if (request->command.version && strcmp(request->version, from->name) != 0)
        return upgrade_roll_back_nothing(request);
    if (!name)
        return es_fail(ES_ENOTFOUND, "no version was good before %s: name another one by upgrade",
                       from->name);
    es_err error = esi_version_load(&release->options, name, false, &to);
    if (error != ES_OK)
        return error;
    to->may_retire = true;
    if (request->command.dry_run)
        return upgrade_change_to(to, request);
    record_before = release->record;
    esi_record_refuse(&release->record, from->name, "it was rolled back by command");
    if (!release->is_on_trial)
        return upgrade_roll_back_good(to, request);
    if ((error = upgrade_change_to(to, request)) != ES_OK)
        release->record = record_before;
    else if (esi_release_save() != ES_OK)
        esi_release_log(
            "the record cannot be written: after a restart the node does not know of this rollback");
    return error;
}

static void upgrade_explain(const struct esi_version *bad, char reason[static ESI_REFUSAL_BYTES])
{
    const struct esi_crashes crashes = esi_release_crashes_of(bad);
    const long long timeouts = esi_release_timeouts_of(bad).count;
    if (release->alarm == ESI_ALARM_HEALTH)
        snprintf(reason, ESI_REFUSAL_BYTES, "its health check has failed: %s", esi_health_failure());
    else if (release->alarm == ESI_ALARM_HANG)
        esi_hang_explain(reason, ESI_REFUSAL_BYTES);
    else if (release->alarm == ESI_ALARM_TIMEOUTS)
        snprintf(reason, ESI_REFUSAL_BYTES,
                 "it has timed out %lld times in %.1f s, and version %s %lld times in %.1f s; last in ",
                 timeouts, (double)crashes.time_ns / ESI_NS_PER_S, esi_release_good(),
                 (long long)release->good_timeouts, (double)release->good_time_ns / ESI_NS_PER_S);
    else if (release->alarm == ESI_ALARM_INTENSITY && timeouts > 0)
        snprintf(reason, ESI_REFUSAL_BYTES,
                 "a supervisor would have given up, after %lld crashes and %lld timeouts",
                 (long long)crashes.count, timeouts);
    else if (release->alarm == ESI_ALARM_INTENSITY)
        snprintf(reason, ESI_REFUSAL_BYTES, "a supervisor would have given up, after %lld crashes",
                 (long long)crashes.count);
    else
        snprintf(reason, ESI_REFUSAL_BYTES,
                 "it has crashed %lld times in %.1f s, and version %s %lld times in %.1f s",
                 (long long)crashes.count, (double)crashes.time_ns / ESI_NS_PER_S, esi_release_good(),
                 (long long)release->good_crashes, (double)release->good_time_ns / ESI_NS_PER_S);
    if (release->alarm == ESI_ALARM_TIMEOUTS)
        esi_process_describe((es_pid){.id = release->timed_out}, reason + strlen(reason),
                             ESI_REFUSAL_BYTES - strlen(reason));
}

void esi_upgrade_fall_back(void)
{
    const struct esi_version *bad = esi_version_current;
    struct esi_changeover change = {.mode = ESI_CHANGEOVER_FORCED, .timeout_ms = CHANGE_MS, .kills = true};
    char reason[ESI_REFUSAL_BYTES], cause[ESI_DETAIL_BYTES];
    if (!release->is_on_trial || release->alarm == ESI_ALARM_ASKED) {
        esi_release_end_alarm(ESI_ALARM_NONE);
        return;
    }
    upgrade_explain(bad, reason);
    const struct esi_route_options options = {.extra = es_nil(),
                                              .is_unchecked = bad->is_unchecked,
                                              .is_fall_back = true,
                                              .is_loaded = bad->has_way_back};
    es_err error = esi_version_load(&release->options, esi_release_good(), false, &change.to);
    if (error == ES_OK && (error = upgrade_find_routes(bad, change.to, options)) == ES_OK)
        error = upgrade_change(&change);
    if (error == ES_EBUSY || error == ES_ENOMEM) { /* the handler tries again */
        if (!esi_record_refusal(&release->record, bad->name))
            upgrade_refuse(bad->name, reason);
        return;
    }
    snprintf(cause, sizeof cause, "%s", es_last_detail());
    if (error == ES_OK) {
        es_log(ES_LOG_ERROR, "release: version %s is refused, and %s runs again: %s", bad->name,
               change.to->name, reason);
    } else {
        esi_release_end_alarm(ESI_ALARM_STUCK);
        es_log(ES_LOG_ERROR, "release: version %s is refused: %s. Only a restart leads back: %s", bad->name,
               reason, cause);
    }
    upgrade_refuse(bad->name, reason);
    esi_changeover_kill_late(bad, CHANGE_MS);
}
