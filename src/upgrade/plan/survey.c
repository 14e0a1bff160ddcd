/* survey.c - turns the specifications of two versions into reports. */
#include "upgrade/plan/survey.h"

#include <engset/entity.h>
#include <engset/http.h>
#include <engset/link.h>
#include <engset/service.h>
#include <engset/sql.h>
#include <netinet/in.h>
#include <stdio.h>
#include <string.h>
#include "base/alloc.h"
#include "base/uninterrupted.h"
#include "behaviour/part.h"
#include "behaviour/retry.h"
#include "listener/listener.h"
#include "port/address.h"
#include "proc/process/kin.h"
#include "proc/process/own.h"
#include "proc/schedule/schedule.h"
#include "supervise/application.h"
#include "supervise/spec.h"
#include "supervise/supervisor.h"
#include "supervise/transition.h"
#include "upgrade/load/objects.h"

/* Guards the following. */
static pthread_mutex_t lock = PTHREAD_MUTEX_INITIALIZER;
static struct esi_map reports; /* by pid and table of fields */
static bool is_open;

/* ---- reports ---- */

#define REPORT_OF(node) ((node) ? ESI_CONTAINER_OF((node), struct esi_spec_report, in_survey) : NULL)

static void report_free(void *memory)
{
    struct esi_spec_report *report = memory;
    for (int64_t i = 0; report && i < report->child_count; i++) {
        struct esi_spec_change *change = report->children[i].change;
        const bool is_shared = !report->children[i].id.w && i > 0;
        if (!change || is_shared)
            continue;
        esi_free(change->specs[ESI_BEFORE]);
        esi_free(change->specs[ESI_AFTER]);
        esi_free(change);
    }
    esi_free(report);
}

/* Stores zeroed memory in `*slot` before a kill can arrive. */
static bool report_allocate(void *slot, size_t size)
{
    esi_enter();
    void *memory = esi_alloc_zeroed(1, size);
    memcpy(slot, (void *)&memory, sizeof memory);
    esi_leave();
    return memory != NULL;
}

/* The caller owns the copy until report_submit(). NULL: no memory. */
static struct esi_spec_report *report_new(const struct esi_spec_report *model, int64_t child_capacity)
{
    struct esi_process *self = esi_enter();
    struct esi_spec_report *report =
        esi_alloc_zeroed(1, sizeof *report + (size_t)child_capacity * sizeof *report->children);
    if (report && esi_own(self, report, report_free) != ES_OK) {
        esi_free(report);
        report = NULL;
    }
    esi_leave();
    if (report)
        *report = *model;
    return report;
}

static void report_init(struct esi_spec_report *report, const char *name, const struct esi_spec_field *fields,
                        const void *before, const void *after)
{
    *report = (struct esi_spec_report){.pid = es_self(), .owner = es_self(), .fields = fields};
    snprintf(report->name, sizeof report->name, "%s", name);
    esi_values_read(fields, before, report->change.values[ESI_BEFORE]);
    esi_values_read(fields, after, report->change.values[ESI_AFTER]);
}

static uint64_t *report_value(struct esi_spec_report *report, int side, const char *field)
{
    return &report->change.values[side][esi_spec_field_index(report->fields, field)];
}

/* A process may prepare several times, and its last report counts. */
static es_err report_submit(struct esi_spec_report *report, bool is_complete)
{
    if (report) {
        const struct esi_key key = {report->pid.id, (uintptr_t)report->fields};
        esi_disown(esi_enter(), report, report_free);
        pthread_mutex_lock(&lock);
        if (is_open && is_complete) {
            report_free(esi_map_take(&reports, key));
            esi_map_insert(&reports, &report->in_survey, key);
        } else {
            report_free(report);
        }
        pthread_mutex_unlock(&lock);
        esi_leave();
    }
    return report && is_complete ? ES_OK : es_fail(ES_ENOMEM, "there is no memory for the plan");
}

static es_err report_submit_copy(const struct esi_spec_report *model)
{
    return report_submit(report_new(model, 0), true);
}

/* False: no process of this specification can differ from the next version, so none has to be listed. */
static bool change_may_matter(const struct esi_spec_change *change)
{
    return memcmp(change->values[ESI_BEFORE], change->values[ESI_AFTER], sizeof change->values[0]) != 0 ||
           esi_started_next(ESI_STARTED_FIELDS, &(struct esi_started){0});
}

/* ---- supervisors ---- */

static bool child_describe(struct esi_reported_child *child, int side, const es_child_spec *spec)
{
    if (!child->change && !report_allocate((void *)&child->change, sizeof *child->change))
        return false;
    if (!report_allocate((void *)&child->change->specs[side], esi_spec_size(spec)))
        return false;
    esi_spec_copy(spec, child->change->specs[side]);
    esi_values_read(esi_child_fields, spec, child->change->values[side]);
    child->is_temporary = spec->restart == ES_TEMPORARY;
    return true;
}

static struct esi_reported_child *report_add_child(struct esi_spec_report *report,
                                                   const struct esi_child *child, enum esi_child_fate fate)
{
    struct esi_reported_child *reported = &report->children[report->child_count++];
    *reported = (struct esi_reported_child){
        .id = {child->is_named ? esi_child_id(child).w : 0},
        .pid = child->state == ESI_CHILD_UP ? child->pid : ES_NO_PID,
        .fate = fate,
        .positions = {child->number, INT32_MAX + child->number}, /* after all declared ones */
        .is_guest = child->is_guest,
        .is_stopped = child->state == ESI_CHILD_DOWN,
        .is_temporary = child->spec->restart == ES_TEMPORARY,
        .is_proxied = child->is_proxied,
    };
    return reported;
}

static bool report_add_unnamed(struct esi_spec_report *report, const struct esi_supervisor *s,
                               const es_child_spec *next)
{
    struct esi_reported_child *first = &report->children[report->child_count++];
    first->fate = ESI_FATE_KEPT; /* it stands for the children that start later */
    if (!child_describe(first, ESI_BEFORE, s->spec.children) || !child_describe(first, ESI_AFTER, next))
        return false;
    ESI_LIST_EACH(node, &s->children.order)
    {
        report_add_child(report, ESI_CHILD_OF(node), ESI_FATE_KEPT)->change = first->change;
    }
    return true;
}

static bool report_add_declared(struct esi_spec_report *report, const struct esi_supervisor *s,
                                const es_child_spec *spec, int64_t position)
{
    const es_atom id = {esi_value_of_name(spec->id)};
    const struct esi_child *child = esi_child_list_by_id(&s->children, es_from_atom(id));
    if (!child && esi_child_list_is_gone(&s->children, id, spec->restart)) {
        report->children[report->child_count++] =
            (struct esi_reported_child){.id = id, .fate = ESI_FATE_GONE};
        return true;
    }
    struct esi_reported_child *reported = &report->children[report->child_count];
    if (child && !child->is_due) {
        if (!child_describe(report_add_child(report, child, ESI_FATE_KEPT), ESI_BEFORE, child->spec))
            return false;
    } else {
        *reported = (struct esi_reported_child){.id = id, .fate = ESI_FATE_ADDED, .is_due = child != NULL};
        report->child_count++;
    }
    reported->positions[ESI_AFTER] = position;
    return child_describe(reported, ESI_AFTER, spec);
}

static bool report_add_named(struct esi_spec_report *report, const struct esi_supervisor *s,
                             const es_supervisor_spec *next)
{
    for (int64_t i = 0; i < next->child_count; i++) {
        if (!report_add_declared(report, s, &next->children[i], i))
            return false;
    }
    const int64_t declared_count = report->child_count;
    ESI_LIST_EACH(node, &s->children.order)
    {
        const struct esi_child *child = ESI_CHILD_OF(node);
        int64_t i = 0;
        while (i < declared_count && report->children[i].id.w != esi_child_id(child).w)
            i++;
        if (i == declared_count)
            report_add_child(report, child,
                             child->has_own_spec && !child->is_guest ? ESI_FATE_DYNAMIC : ESI_FATE_REMOVED);
    }
    return true;
}

static es_err survey_add_supervisor(const struct esi_supervisor *s, const es_supervisor_spec *next)
{
    struct esi_spec_report model;
    struct esi_spec_change unnamed = {0};
    if (esi_sup_is_on_top(next, s->partition)) /* each partition reports */
        return ES_OK;
    report_init(&model, s->name, esi_supervisor_fields, &s->spec, next);
    model.strategy = next->strategy;
    if (esi_sup_is_simple(s)) {
        esi_values_read(esi_child_fields, s->spec.children, unnamed.values[ESI_BEFORE]);
        esi_values_read(esi_child_fields, next->children, unnamed.values[ESI_AFTER]);
        if (!change_may_matter(&unnamed))
            return report_submit_copy(&model);
    }
    struct esi_spec_report *report = report_new(&model, s->children.count + next->child_count);
    if (!report)
        return report_submit(NULL, false);
    const bool is_complete = esi_sup_is_simple(s) ? report_add_unnamed(report, s, next->children)
                                                  : report_add_named(report, s, next);
    return report_submit(report, is_complete);
}

/* ---- listeners ---- */

static void report_take_config(struct esi_spec_report *report, int side,
                               const struct esi_listener_config *config)
{
    char address[ESI_ADDRESS_TEXT] = "";
    struct sockaddr_in inet; /* IPv6 has its port at the same offset */
    if (config->address.length > 0)
        esi_address_text(&config->address, address);
    memcpy(&inet, &config->address.storage, sizeof inet);
    if (inet.sin_family == AF_INET || inet.sin_family == AF_INET6)
        report->ports[side] = ntohs(inet.sin_port);
    *report_value(report, side, "address") = esi_value_of_name(address);
    *report_value(report, side, "tls") = config->tls_hash;
    if (config->max_connections)
        *report_value(report, side, "max_connections") = (uint64_t)config->max_connections;
}

static es_err survey_add_listener(const es_behaviour *const behaviours[2],
                                  const struct esi_listener_config configs[2])
{
    const es_behaviour *before = behaviours[ESI_BEFORE], *after = behaviours[ESI_AFTER];
    struct esi_spec_report report;
    report_init(&report, after->name, esi_listener_fields, before->calls, after->calls);
    report_take_config(&report, ESI_BEFORE, &configs[ESI_BEFORE]);
    report_take_config(&report, ESI_AFTER, &configs[ESI_AFTER]);
    const es_err error = report_submit_copy(&report);
    const es_http_spec *http[] = {esi_listener_http_spec(before->calls),
                                  esi_listener_http_spec(after->calls)};
    if (error != ES_OK || !http[ESI_BEFORE] || !http[ESI_AFTER])
        return error;
    report_init(&report, after->name, esi_http_fields, http[ESI_BEFORE], http[ESI_AFTER]);
    return report_submit_copy(&report);
}

void esi_survey_register(void)
{
    esi_transition_hooks.report = survey_add_supervisor;
    esi_listener_report_hook = survey_add_listener;
}

/* ---- pools, services, databases and applications ---- */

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
    value_override(report_value(report, side, "nodes"), version, application, "nodes");
    value_override(report_value(report, side, "lease_ms"), version, application, "lease_ms");
    if (!entities)
        value_override(report_value(report, side, "number_folder"), version, application, "number_folder");
    else if (entities->stored_version)
        value_override(report_value(report, side, "database"), version, application, "database");
}

/* What a pool's specification says applies to its workers, which may have started in different versions. */
static es_err survey_add_processes(const struct esi_version *const versions[2], const struct esi_part *before,
                                   const struct esi_part *after)
{
    const es_behaviour *behaviours[] = {before->what, after->what};
    const bool is_pool = before->kind == ESI_PART_POOL;
    const struct esi_spec_field *service_fields =
        behaviours[0]->state_bytes ? esi_entities_fields : esi_service_fields;
    struct esi_spec_report report;
    report_init(&report, before->name, is_pool ? esi_pool_fields : service_fields,
                behaviours[ESI_BEFORE]->calls, behaviours[ESI_AFTER]->calls);
    for (int side = ESI_BEFORE; side <= ESI_AFTER && !is_pool; side++)
        report_override_service(&report, side, versions[side], behaviours[side]->calls);
    if (!change_may_matter(&report.change))
        return ES_OK;
    es_err error = ES_OK;
    struct esi_kin process;
    for (uint64_t index = 0; error == ES_OK && esi_kin_next(&index, &process);) {
        es_info owner;
        report.pid = process.pid;
        report.owner = is_pool ? (es_pid){.id = process.parent} : process.pid;
        if (es_process_info(report.owner, &owner) &&
            (uintptr_t)owner.function == (uintptr_t)behaviours[ESI_BEFORE]->main)
            error = report_submit_copy(&report);
    }
    return error;
}

/* The part of ES_SQL() has only a function, so the behaviour is found by its symbol. */
static es_err survey_add_database(const struct esi_version *const versions[2], const char *name)
{
    const es_behaviour *behaviours[] = {esi_objects_find(versions[ESI_BEFORE]->objects, name),
                                        esi_objects_find(versions[ESI_AFTER]->objects, name)};
    const es_pid pid = es_whereis((es_atom){esi_value_of_name(name)});
    struct esi_spec_report report;
    if (!behaviours[ESI_BEFORE] || !behaviours[ESI_AFTER] || es_pid_is_none(pid))
        return ES_OK;
    report_init(&report, name, esi_sql_fields, behaviours[ESI_BEFORE]->calls, behaviours[ESI_AFTER]->calls);
    report.pid = pid;
    report.owner = pid;
    const es_atom application = es_application_of(pid);
    for (int side = ESI_BEFORE; side <= ESI_AFTER && application.w; side++) {
        const es_sql_spec *spec = behaviours[side]->calls;
        value_override(report_value(&report, side, "address"), versions[side], es_atom_text(application),
                       spec->setting);
    }
    return report_submit_copy(&report);
}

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

/* The specification does not show which supervisor a start function starts. */
static es_err survey_add_application(const struct esi_version *from, const es_application *before,
                                     const es_application *after)
{
    struct esi_spec_report report;
    report_init(&report, after->name, esi_application_fields, before, after);
    report.pid = esi_application_master_of((es_atom){esi_value_of_name(after->name)});
    report.owner = report.pid;
    if (after->start || (before->start && supervisor_runs(from, after->supervisor)))
        *report_value(&report, ESI_BEFORE, "supervisor") = *report_value(&report, ESI_AFTER, "supervisor");
    return es_pid_is_none(report.pid) ? ES_OK : report_submit_copy(&report);
}

/* ---- the survey ---- */

static void survey_set_open(bool value)
{
    const uint32_t before = esi_uninterrupted_lock(&lock);
    is_open = value;
    esi_uninterrupted_unlock(&lock, before);
}

void esi_survey_close(void)
{
    survey_set_open(false);
}

void esi_survey_clear(void)
{
    const uint32_t before = esi_uninterrupted_lock(&lock);
    is_open = false;
    while (reports.root)
        report_free(esi_map_take(&reports, reports.root->key));
    esi_uninterrupted_unlock(&lock, before);
}

es_err esi_survey_open(const struct esi_version *from, const struct esi_version *to)
{
    const struct esi_version *const versions[] = {from, to};
    es_err error = ES_OK;
    esi_survey_clear();
    survey_set_open(true);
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

struct esi_spec_report *esi_survey_next(const struct esi_spec_report *after)
{
    struct esi_map_node *node =
        after ? esi_map_next_after(&reports, after->in_survey.key) : esi_map_first(&reports);
    return REPORT_OF(node);
}

struct esi_spec_report *esi_survey_find_supervisor(es_pid pid)
{
    struct esi_map_node *node =
        esi_map_find(&reports, (struct esi_key){pid.id, (uintptr_t)esi_supervisor_fields});
    return REPORT_OF(node);
}
