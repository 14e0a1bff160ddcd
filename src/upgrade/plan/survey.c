/* survey.c - opens a survey, with the reports on pools, services, databases and applications. These run no code of the
 * next version, so the release handler makes the reports for them. */
#include "upgrade/plan/survey.h"

#include <engset/entity.h>
#include <engset/link.h>
#include <engset/service.h>
#include <engset/sql.h>
#include "behaviour/part.h"
#include "behaviour/retry.h"
#include "proc/node/status.h"
#include "proc/process/kin.h"
#include "supervise/application.h"
#include "upgrade/load/objects.h"
#include "upgrade/load/specs.h"
#include "upgrade/plan/reports.h"
#include "upgrade/plan/self_reports.h"

/* The setting `key` of `application`, as `version` would read it, replaces `*value`. Both names may be NULL. */
static void value_override(uint64_t *value, const struct esi_version *version, const char *application,
                           const char *key)
{
    struct esi_setting setting;
    if (!application || !key)
        return;
    ESI_RETRY(esi_application_read_in(esi_version_application(version, application), application,
                                      (es_atom){esi_value_of_name(key)}, &setting));
    if (!es_is_none(setting.value) && !es_is(setting.value, es_am_undefined))
        *value = esi_value_of_setting(setting.value);
    es_drop(setting.owner);
}

static void report_override_service(struct esi_spec_report *report, int side,
                                    const struct esi_version *version, const void *spec)
{
    const es_entities_spec *entities = report->fields == esi_entities_fields ? spec : NULL;
    const char *application = entities ? entities->settings : ((const es_service_spec *)spec)->settings;
    value_override(esi_spec_report_value(report, side, "nodes"), version, application, "nodes");
    value_override(esi_spec_report_value(report, side, "lease_ms"), version, application, "lease_ms");
    if (!entities)
        value_override(esi_spec_report_value(report, side, "number_folder"), version, application,
                       "number_folder");
    const bool has_database = entities ? entities->stored_version > 0 || entities->database
                                       : ((const es_service_spec *)spec)->database != NULL;
    if (has_database)
        value_override(esi_spec_report_value(report, side, "database"), version, application, "database");
}

/* The workers of an isolated pool are replaced anyway, so no field needs a restart. */
static void report_waive_restarts(struct esi_spec_report *report)
{
    for (int i = 0; report->fields[i].name; i++) {
        if (report->fields[i].rule == ESI_FIELD_RESTART)
            report->change.values[ESI_BEFORE][i] = report->change.values[ESI_AFTER][i];
    }
}

/* Reports each process of a pool, a service or entities. A pool's specification applies to its workers, which may have
 * started in different versions. */
static es_err survey_add_processes(const struct esi_version *const versions[2], const struct esi_part *before,
                                   const struct esi_part *after)
{
    const es_behaviour *behaviours[] = {before->what, after->what};
    const bool is_pool = before->kind == ESI_PART_POOL;
    const struct esi_spec_field *service_fields =
        behaviours[0]->state_bytes ? esi_entities_fields : esi_service_fields;
    struct esi_spec_report report;
    esi_spec_report_init(&report, before->name, is_pool ? esi_pool_fields : service_fields,
                         behaviours[ESI_BEFORE]->calls, behaviours[ESI_AFTER]->calls);
    for (int side = ESI_BEFORE; side <= ESI_AFTER && !is_pool; side++)
        report_override_service(&report, side, versions[side], behaviours[side]->calls);
    if (esi_part_is_isolated_pool(before) && esi_part_is_isolated_pool(after) && !esi_node_is_simulated())
        report_waive_restarts(&report);
    if (!esi_spec_change_may_matter(&report.change))
        return ES_OK;
    es_err error = ES_OK;
    struct esi_kin process;
    for (uint64_t index = 0; error == ES_OK && esi_kin_next(&index, &process);) {
        es_info owner;
        report.pid = process.pid;
        report.owner = is_pool ? (es_pid){.id = process.parent} : process.pid;
        if (es_process_info(report.owner, &owner) &&
            (uintptr_t)owner.function == (uintptr_t)behaviours[ESI_BEFORE]->main)
            error = esi_spec_report_submit_copy(&report);
    }
    return error;
}

/* Reports a running database. The part of ES_SQL() has only a function, so the behaviour is found by its symbol. */
static es_err survey_add_database(const struct esi_version *const versions[2], const char *name)
{
    const es_behaviour *behaviours[] = {esi_objects_find(versions[ESI_BEFORE]->objects, name),
                                        esi_objects_find(versions[ESI_AFTER]->objects, name)};
    const es_pid pid = es_whereis((es_atom){esi_value_of_name(name)});
    struct esi_spec_report report;
    if (!behaviours[ESI_BEFORE] || !behaviours[ESI_AFTER] || es_pid_is_none(pid))
        return ES_OK;
    esi_spec_report_init(&report, name, esi_sql_fields, behaviours[ESI_BEFORE]->calls,
                         behaviours[ESI_AFTER]->calls);
    report.pid = pid;
    report.owner = pid;
    const es_atom application = es_application_of(pid);
    for (int side = ESI_BEFORE; side <= ESI_AFTER && application.w; side++) {
        const es_sql_spec *spec = behaviours[side]->calls;
        value_override(esi_spec_report_value(&report, side, "address"), versions[side],
                       es_atom_text(application), spec->setting);
    }
    return esi_spec_report_submit_copy(&report);
}

/* Does a process of `version` run the supervisor that has the C name of `namesake`? */
static bool supervisor_runs(const struct esi_version *version, const es_behaviour *namesake)
{
    const struct esi_part *part =
        namesake ? esi_version_part(version, ESI_PART_SUPERVISOR, namesake->name) : NULL;
    struct esi_kin process;
    es_info info;
    for (uint64_t index = 0; part && esi_kin_next(&index, &process);) {
        if (es_process_info(process.pid, &info) &&
            (uintptr_t)info.function == (uintptr_t)((const es_behaviour *)part->what)->main)
            return true;
    }
    return false;
}

/* Reports a running application. Its specification does not show which supervisor a start function starts. */
static es_err survey_add_application(const struct esi_version *from, const es_application *before,
                                     const es_application *after)
{
    struct esi_spec_report report;
    esi_spec_report_init(&report, after->name, esi_application_fields, before, after);
    report.pid = esi_application_master_of((es_atom){esi_value_of_name(after->name)});
    report.owner = report.pid;
    if (after->start || (before->start && supervisor_runs(from, after->supervisor)))
        *esi_spec_report_value(&report, ESI_BEFORE, "supervisor") =
            *esi_spec_report_value(&report, ESI_AFTER, "supervisor");
    return es_pid_is_none(report.pid) ? ES_OK : esi_spec_report_submit_copy(&report);
}

es_err esi_survey_open(const struct esi_version *from, const struct esi_version *to)
{
    const struct esi_version *const versions[] = {from, to};
    es_err error = ES_OK;
    esi_survey_clear();
    esi_spec_reports_open();
    for (size_t i = 0; error == ES_OK && i < from->part_count; i++) {
        const struct esi_part *before = from->parts[i],
                              *after = esi_version_part(to, before->kind, before->name);
        if (after && (before->kind == ESI_PART_POOL || before->kind == ESI_PART_SERVICE))
            error = survey_add_processes(versions, before, after);
        else if (after && before->kind == ESI_PART_PREPARE)
            error = survey_add_database(versions, before->name);
    }
    for (const es_application *after = NULL;
         error == ES_OK && (after = esi_version_next_application(to, after));) {
        const es_application *before = esi_version_application(from, after->name);
        if (before)
            error = survey_add_application(from, before, after);
    }
    return error;
}
