/* change_version.c - makes another version the current one, begins its trial, and updates the record. */
#include "upgrade/command/change_version.h"

#include <engset/logger.h>
#include <string.h>
#include "platform/clock.h"
#include "proc/process/process.h"
#include "supervise/application.h"
#include "upgrade/convert/warnings.h"
#include "upgrade/release/alarm.h"
#include "upgrade/release/client_output.h"
#include "upgrade/release/rates.h"
#include "upgrade/release/record_io.h"
#include "upgrade/release/state.h"
#include "upgrade/trial/promotion.h"

/* ---- the record ---- */

static struct esi_record record_before;

void esi_change_version_back_up_record(void)
{
    record_before = esi_release_record;
}

void esi_change_version_restore_record(void)
{
    esi_release_record = record_before;
}

es_err esi_change_version_save_record(void)
{
    es_err error = esi_release_save();
    if (error != ES_OK)
        esi_change_version_restore_record();
    return error;
}

void esi_change_version_refuse(const char *version, const char *reason)
{
    esi_record_refuse(&esi_release_record, version, reason);
    if (esi_release_save() != ES_OK)
        es_log(ES_LOG_ERROR,
               "release: version %s is refused only until the node ends: the record cannot be written",
               version);
}

/* ---- the change ---- */

/* Holds the routes until a change takes them. It is static because the handler may end before that. */
static struct esi_routes routes;

es_err esi_change_version_find_routes(const struct esi_version *from, const struct esi_version *to,
                                      struct esi_route_options options)
{
    esi_routes_close(&routes);
    return esi_routes_open(&esi_release_options, from, to, options, &routes);
}

static void change_list_route(const struct esi_route *route, int64_t processes)
{
    const char *how = !route                                     ? "their handlers change over"
                      : route->from->kind == ESI_PART_SUPERVISOR ? "new specification"
                      : route->step_count > 0                    ? "state converted"
                      : esi_route_may_fail(route)                ? "state checked"
                                                                 : "state as it is";
    esi_release_reply("  %-24s %7lld %s  %s", route ? route->from->name : "event managers",
                      (long long)processes, processes == 1 ? "process  " : "processes", how);
}

void esi_change_version_begin_count(struct esi_version *version)
{
    version->crashes = 0;
    version->violations = 0;
    version->starts = 0;
    esi_release_begin_rates(version);
}

/* The trial begins before the commit: the first crashes may come at once. */
es_err esi_change_version_run(struct esi_changeover *change)
{
    struct esi_version *from = esi_version_current;
    const bool was_on_trial = esi_release_is_on_trial();
    const bool is_good = strcmp(change->to->name, esi_release_good()) == 0;
    if (!was_on_trial)
        esi_release_keep_good_rates(from);
    esi_change_version_begin_count(change->to);
    esi_release_set_on_trial(was_on_trial || !is_good);
    es_err error = esi_changeover_run(change, &routes);
    if (error != ES_OK) {
        esi_release_set_on_trial(was_on_trial);
        if (!was_on_trial)
            esi_release_end_alarm(ESI_ALARM_NONE);
        return error;
    }
    esi_release_set_on_trial(!is_good);
    const int64_t faults = change->to->crashes + esi_release_timeouts_of(change->to).count +
                           esi_release_failures_of(change->to).count;
    if (is_good || esi_release_alarm() == ESI_ALARM_STUCK || esi_release_alarm() == ESI_ALARM_HEALTH ||
        faults == 0)
        esi_release_end_alarm(ESI_ALARM_NONE);
    from->may_retire = change->to->may_retire = true;
    esi_promotion_reset();
    esi_applications_renew();
    esi_promotion_count_work(is_good ? NULL : change->to);
    return ES_OK;
}

es_err esi_change_version_by_request(struct esi_version *to, const struct esi_release_request *request)
{
    const es_release_command *command = &request->command;
    const struct esi_version *from = esi_version_current;
    const bool kills = command->kill && command->verb == ES_RELEASE_ROLLBACK;
    struct esi_changeover change = {.mode = command->dry_run ? ESI_CHANGEOVER_DRY : ESI_CHANGEOVER_WHOLE,
                                    .to = to,
                                    .timeout_ms = command->timeout_ms && !command->proxy.service
                                                      ? command->timeout_ms
                                                      : ESI_CHANGE_VERSION_MS,
                                    .skips = command->skip_busy || kills,
                                    .kills = kills,
                                    .on_route = change_list_route};
    const struct esi_route_options options = {
        .extra = request->extra,
        .is_unchecked = command->unchecked || (command->verb == ES_RELEASE_ROLLBACK && from->is_unchecked),
        .shows_warnings = true};
    es_err error = esi_change_version_find_routes(from, to, options);
    const int64_t begun_ns = es_now_ns();
    if (error == ES_OK)
        error = command->dry_run ? esi_changeover_run(&change, &routes) : esi_change_version_run(&change);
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
                        to->name, esi_release_is_on_trial() ? ", on trial" : "",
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
