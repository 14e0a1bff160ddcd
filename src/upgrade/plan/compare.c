/* compare.c - decides the steps of a plan from the survey.
 *
 * It compares twice. The first pass only finds which processes stop, since nothing below those matters. The second
 * pass writes the entries and the updates. Two walks over the trees then order the stops and the starts. */
#include <engset/link.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include "behaviour/retry.h"
#include "proc/process/kin.h"
#include "supervise/application.h"
#include "upgrade/convert/warnings.h"
#include "upgrade/plan/plan.h"
#include "upgrade/release/state.h"

/* A running child of a supervisor that has reported. */
struct tree_node {
    struct esi_map_node by_pid;
    const char *path;
    const struct esi_reported_child *child;
    bool stops;
};

struct comparison {
    struct esi_upgrade_plan *plan;
    struct esi_map nodes;
    es_atom known_good;
    bool is_committed, is_second_pass;
    bool has_stops, has_renames, has_pending;
    bool has_passed_kept; /* the walk in the order of the start has passed a child that keeps running */
};

/* A process with one of its specifications. */
struct subject {
    const struct esi_spec_report *report;
    const struct esi_reported_child *child; /* NULL: the specification is that of the report itself */
    const char *path;
    es_pid pid, owner;
};

/* ---- the tree ---- */

static struct tree_node *tree_find(const struct comparison *c, es_pid pid)
{
    struct esi_map_node *node = esi_map_find(&c->nodes, (struct esi_key){pid.id, 0});
    return node ? ESI_CONTAINER_OF(node, struct tree_node, by_pid) : NULL;
}

static const char *tree_path_of(const struct comparison *c, const struct esi_spec_report *report)
{
    const struct tree_node *node = tree_find(c, report->owner);
    return node ? node->path : report->name;
}

/* A path that is too long loses its beginning. */
static const char *tree_new_path(const struct comparison *c, const struct esi_spec_report *report,
                                 const struct esi_reported_child *child)
{
    char whole[4 * ESI_SUBJECT_BYTES];
    char *path = esi_plan_alloc(c->plan, ESI_SUBJECT_BYTES);
    snprintf(whole, sizeof whole, "%s/%s", tree_path_of(c, report),
             child->id.w ? es_atom_text(child->id) : "*");
    const size_t size = strlen(whole) + 1, skipped = size > ESI_SUBJECT_BYTES ? size - ESI_SUBJECT_BYTES : 0;
    return memcpy(path, whole + skipped, size - skipped);
}

static void tree_stop(struct comparison *c, struct tree_node *node)
{
    node->stops = true;
    c->has_stops = true;
}

static void tree_add_children(struct comparison *c, const struct esi_spec_report *report)
{
    for (const struct esi_reported_child *child = report->children;
         child < report->children + report->child_count; child++) {
        if (es_pid_is_none(child->pid))
            continue;
        struct tree_node *node = esi_plan_alloc(c->plan, sizeof *node);
        node->child = child;
        node->path = report->name;
        esi_map_insert(&c->nodes, &node->by_pid, (struct esi_key){child->pid.id, 0});
        if (child->fate == ESI_FATE_REMOVED || (child->is_guest && c->plan->restarts_guests))
            tree_stop(c, node);
        if (c->plan->resumes_restarts && !child->is_temporary && !es_process_info(child->pid, &(es_info){0}))
            tree_stop(c, node);
    }
}

static void tree_name_children(struct comparison *c, const struct esi_spec_report *report)
{
    const char *path = NULL;
    for (const struct esi_reported_child *child = report->children;
         child < report->children + report->child_count; child++) {
        struct tree_node *node = tree_find(c, child->pid);
        if (!node)
            continue;
        if (child->id.w || !path)
            path = tree_new_path(c, report, child);
        node->path = path;
        const struct esi_spec_report *below = esi_survey_find_supervisor(child->pid);
        if (below)
            tree_name_children(c, below);
    }
}

static bool tree_is_root(const struct comparison *c, const struct esi_spec_report *report)
{
    return report->fields == esi_supervisor_fields && !tree_find(c, report->pid);
}

/* Does `pid` exit because one of its ancestors stops? A process without links outlives its parent. */
static bool tree_is_below_stop(const struct comparison *c, es_pid pid)
{
    for (es_info info; c->has_stops && es_process_info(pid, &info) && info.links > 0; pid = info.parent) {
        const struct tree_node *parent = tree_find(c, info.parent);
        if (parent && parent->stops)
            return true;
    }
    return false;
}

/* Siblings may have the pid of a child that restarts, so the strategy applies as after a crash. */
static void tree_apply_strategy(struct comparison *c, const struct esi_spec_report *report)
{
    const struct esi_reported_child *end = report->children + report->child_count;
    int64_t first = INT64_MAX;
    if (report->strategy != ES_ONE_FOR_ALL && report->strategy != ES_REST_FOR_ONE)
        return;
    for (const struct esi_reported_child *child = report->children; child < end; child++) {
        const struct tree_node *node = tree_find(c, child->pid);
        if (!node || !node->stops || child->fate == ESI_FATE_REMOVED || child->is_guest ||
            child->is_temporary)
            continue;
        if (child->positions[ESI_AFTER] < first)
            first = report->strategy == ES_ONE_FOR_ALL ? 0 : child->positions[ESI_AFTER];
    }
    for (const struct esi_reported_child *child = report->children; child < end; child++) {
        struct tree_node *node = tree_find(c, child->pid);
        if (node && !child->is_temporary && child->positions[ESI_AFTER] >= first)
            tree_stop(c, node);
    }
}

static bool tree_loses_state(const struct comparison *c, es_pid pid)
{
    const struct tree_node *node = tree_find(c, pid);
    return (node && node->stops) || tree_is_below_stop(c, pid);
}

/* Finds the processes that lose their states, and whether another one keeps running old code. */
static void tree_scan_processes(struct comparison *c, bool counts_dropped)
{
    struct esi_upgrade_plan *plan = c->plan;
    struct esi_kin process;
    es_info info;
    for (uint64_t index = 0; esi_kin_next(&index, &process);) {
        if (!es_process_info(process.pid, &info))
            continue;
        if (!tree_loses_state(c, process.pid))
            plan->has_old_code |=
                !counts_dropped && esi_function_stays_old(info.function, plan->from, plan->to);
        else if (counts_dropped)
            esi_plan_count_dropped(plan, info.function);
    }
}

/* ---- one field ---- */

static bool listener_can_move(const struct esi_spec_report *listener)
{
    const int address = esi_spec_field_index(esi_listener_fields, "address");
    const uint16_t port = listener->ports[ESI_AFTER];
    for (const struct esi_spec_report *other = NULL; (other = esi_survey_next(other));) {
        if (other->fields != esi_listener_fields)
            continue;
        const uint64_t taken = other->change.values[ESI_BEFORE][address];
        if (port ? other->ports[ESI_BEFORE] == port : taken == listener->change.values[ESI_AFTER][address])
            return false;
    }
    return true;
}

/* A start function may set limits of its own, which apply where the spec has none. They could not be restored. */
static bool limit_can_change(const struct subject *s, const struct esi_spec_field *field, uint64_t old)
{
    const es_child_spec *spec = s->child->change->specs[ESI_AFTER];
    const bool is_memory = field->offset == offsetof(es_child_spec, memory_limit_bytes);
    const int64_t limit = is_memory ? (int64_t)spec->memory_limit_bytes : spec->message_limit;
    es_info info;
    if (spec->isolated || !es_process_info(s->pid, &info))
        return false;
    if (spec->start && (limit == 0 || old == 0))
        return false;
    return limit == 0 || limit >= (is_memory ? info.memory_bytes : info.messages);
}

/* Returns why the field needs a restart, as the end of a sentence. NULL: a step can apply it. */
static const char *field_find_obstacle(struct comparison *c, const struct subject *s,
                                       const struct esi_spec_field *field, const struct esi_started *started)
{
    const bool is_pending = started->version.w != c->plan->from->atom.w;
    switch (field->rule) {
    case ESI_FIELD_LIMIT:
        return limit_can_change(s, field, started->value) ? NULL
                                                          : "; the running process cannot take that limit";
    case ESI_FIELD_NAME:
    case ESI_FIELD_VIA:
        c->has_renames = true;
        if (field->rule == ESI_FIELD_VIA && is_pending) /* the text of the old name is gone */
            return "";
        if (field->rule == ESI_FIELD_NAME ? !started->value : !s->child->change->specs[ESI_BEFORE]->via)
            return NULL;
        return c->plan->has_old_code ? "; old code may still use the name" : NULL;
    case ESI_FIELD_ADDRESS:
        return listener_can_move(s->report) ? NULL : "; a listener still has that port";
    case ESI_FIELD_SOCKET:
        return listener_can_move(s->report) ? NULL : "";
    case ESI_FIELD_LISTENER:
        return NULL;
    default:
        return "";
    }
}

static bool policy_restarts(const struct comparison *c, const struct esi_started *started)
{
    switch (c->plan->policy) {
    case ESI_RESTART_STARTED_IN_FROM:
        return started->version.w == c->plan->from->atom.w;
    case ESI_RESTART_STARTED_ON_TRIAL:
        return started->known_good.w == c->known_good.w && started->version.w != c->known_good.w;
    default:
        return c->plan->policy == ESI_RESTART_ALL;
    }
}

static const char *value_name(uint64_t value)
{
    return value ? es_atom_text((es_atom){value}) : "none";
}

static void field_add_entry(const struct comparison *c, const struct subject *s, enum esi_plan_action action,
                            const struct esi_spec_field *field, const uint64_t values[2], const char *remark)
{
    char change[120] = "changes";
    if (field->type == ESI_VALUE_NUMBER)
        snprintf(change, sizeof change, "%lld -> %lld", (long long)values[ESI_BEFORE],
                 (long long)values[ESI_AFTER]);
    else if (field->type == ESI_VALUE_NAME || field->type == ESI_VALUE_BEHAVIOUR)
        snprintf(change, sizeof change, "%.56s -> %.56s", value_name(values[ESI_BEFORE]),
                 value_name(values[ESI_AFTER]));
    const char *verdict = action == ESI_PLAN_PENDING ? "needs a restart: " : "";
    esi_plan_add(c->plan, action, s->path, field->name, !es_pid_is_none(s->pid), "%s.%s %s%s", verdict,
                 field->name, change, remark);
}

static void plan_add_step(struct esi_upgrade_plan *plan, const struct esi_plan_step *model)
{
    struct esi_plan_step *step = esi_plan_alloc(plan, sizeof *step);
    *step = *model;
    esi_list_push_back(&plan->steps, &step->in_plan);
}

/* A running process has got the field at its start, and `next` differs. */
static void field_decide(struct comparison *c, const struct subject *s, const struct esi_spec_field *field,
                         const struct esi_started *started, uint64_t next)
{
    const uint64_t values[] = {started->value, next};
    const char *obstacle = field_find_obstacle(c, s, field, started);
    struct tree_node *owner = tree_find(c, s->owner);
    const bool is_job = s->child && !s->child->id.w && s->child->is_temporary; /* it is never restarted */
    if (!c->is_second_pass) {
        if (obstacle && owner && !is_job && policy_restarts(c, started))
            tree_stop(c, owner);
        return;
    }
    if (obstacle && is_job) {
        field_add_entry(c, s, ESI_PLAN_UPDATE_NEW, field, values, ", for new processes");
        return;
    }
    if (c->is_committed)
        ESI_RETRY(esi_started_add(ESI_STARTED_FIELDS, started));
    if (tree_is_below_stop(c, s->owner) || (owner && owner->child->fate == ESI_FATE_REMOVED))
        return;
    if (owner && owner->stops) {
        field_add_entry(c, s, ESI_PLAN_RESTART, field, values, "");
    } else if (obstacle) {
        field_add_entry(c, s, ESI_PLAN_PENDING, field, values,
                        owner ? obstacle : "; no supervisor can restart it");
        c->plan->pending_count++;
    } else {
        field_add_entry(c, s, ESI_PLAN_UPDATE, field, values, "");
        plan_add_step(c->plan, &(struct esi_plan_step){.kind = ESI_PLAN_STEP_UPDATE,
                                                       .subject = s->path,
                                                       .pid = s->pid,
                                                       .child = s->child,
                                                       .field = field,
                                                       .values = {values[0], values[1]}});
    }
}

static void field_compare(struct comparison *c, const struct subject *s, const struct esi_spec_field *field,
                          const uint64_t values[2])
{
    const bool differs = values[ESI_BEFORE] != values[ESI_AFTER];
    if (field->rule < ESI_FIELD_RESTART || es_pid_is_none(s->pid)) {
        const bool is_live = field->rule == ESI_FIELD_LIVE;
        if (differs && c->is_second_pass && !tree_loses_state(c, s->owner))
            field_add_entry(c, s, is_live ? ESI_PLAN_UPDATE : ESI_PLAN_UPDATE_NEW, field, values,
                            is_live ? "" : ", for new processes");
        return;
    }
    if (!differs && !c->has_pending)
        return;
    struct esi_started started = {
        s->pid, s->owner, (uintptr_t)field, values[ESI_BEFORE], c->plan->from->atom, c->known_good, ""};
    snprintf(started.subject, sizeof started.subject, "%s", s->path);
    esi_started_find(ESI_STARTED_FIELDS, s->pid, started.key, &started);
    if (started.value != values[ESI_AFTER])
        field_decide(c, s, field, &started, values[ESI_AFTER]);
    else if (c->is_committed && c->is_second_pass)
        esi_started_remove(ESI_STARTED_FIELDS, s->pid, started.key);
}

/* ---- all fields ---- */

/* es_start_child() gives the arguments of a child without an id, and a start function gives the name. */
static bool child_ignores_field(const struct esi_reported_child *child, const struct esi_spec_field *field)
{
    if (field->offset == offsetof(es_child_spec, args))
        return !child->id.w;
    return field->rule == ESI_FIELD_NAME && child->change->specs[ESI_AFTER]->start;
}

static void subject_compare(struct comparison *c, const struct subject *s)
{
    const struct esi_spec_field *fields = s->child ? esi_child_fields : s->report->fields;
    const struct esi_spec_change *change = s->child ? s->child->change : &s->report->change;
    if (!es_pid_is_none(s->pid) && !es_process_info(s->pid, &(es_info){0}))
        return;
    for (int i = 0; fields[i].name; i++) {
        if (!s->child || !child_ignores_field(s->child, &fields[i]))
            field_compare(c, s, &fields[i],
                          (uint64_t[]){change->values[ESI_BEFORE][i], change->values[ESI_AFTER][i]});
    }
}

static void child_add_notes(const struct comparison *c, const struct subject *s)
{
    if (s->child->is_stopped)
        esi_plan_add(c->plan, ESI_PLAN_NOTE, s->path, NULL, 1, "does not run, and is not started");
    else if (s->child->change->specs[ESI_AFTER]->start && !s->child->is_guest && !tree_loses_state(c, s->pid))
        esi_plan_add(c->plan, ESI_PLAN_NOTE, s->path, "start", !es_pid_is_none(s->pid),
                     "its .start does not run again");
}

/* The report lists the declared children in their new order. A canary replaces a child that has a proxy. */
static void report_compare(struct comparison *c, const struct esi_spec_report *report)
{
    int64_t last_position = -1;
    bool is_reordered = false;
    subject_compare(c, &(struct subject){report, NULL, tree_path_of(c, report), report->pid, report->owner});
    for (const struct esi_reported_child *child = report->children;
         child < report->children + report->child_count; child++) {
        if (child->fate == ESI_FATE_GONE && c->is_second_pass)
            esi_plan_add(c->plan, ESI_PLAN_NOTE, tree_new_path(c, report, child), NULL, 0,
                         "has finished or was deleted, and is not started");
        if (child->fate != ESI_FATE_KEPT)
            continue;
        const struct tree_node *node = tree_find(c, child->pid);
        const struct subject s = {report, child, node ? node->path : tree_new_path(c, report, child),
                                  child->pid, child->pid};
        if (!child->is_proxied && !(node && es_pid_equal(child->pid, c->plan->replaced)))
            subject_compare(c, &s);
        if (c->is_second_pass)
            child_add_notes(c, &s);
        if (child->is_guest)
            continue;
        is_reordered |= child->positions[ESI_BEFORE] < last_position;
        last_position = child->positions[ESI_BEFORE];
    }
    if (is_reordered && c->is_second_pass)
        esi_plan_add(c->plan, ESI_PLAN_UPDATE, tree_path_of(c, report), "children", 1,
                     "the order of its children changes");
}

/* An upgrade only mentions a default that init has read. The way back restarts a child that has read a bad one. */
static void settings_compare(struct comparison *c)
{
    for (struct esi_started read = {0}; esi_started_next(ESI_STARTED_SETTINGS, &read);) {
        const es_application *application = esi_version_application(c->plan->to, read.subject);
        struct tree_node *node = tree_find(c, read.owner);
        const es_atom key = {read.key};
        struct esi_setting setting;
        if (!node || !application)
            continue;
        ESI_RETRY(esi_application_read_in(application, read.subject, key, &setting));
        const bool differs = esi_value_of_setting(setting.value) != read.value;
        es_drop(setting.owner);
        if (differs && !c->is_second_pass && policy_restarts(c, &read))
            tree_stop(c, node);
        if (differs && c->is_second_pass && node->child->fate != ESI_FATE_REMOVED &&
            !tree_is_below_stop(c, read.owner))
            esi_plan_add(c->plan, node->stops ? ESI_PLAN_RESTART : ESI_PLAN_NOTE, node->path,
                         es_atom_text(key), 1, "its init has read another value of the setting %s.%s",
                         read.subject, es_atom_text(key));
    }
}

static void survey_compare(struct comparison *c)
{
    for (const struct esi_spec_report *report = NULL; (report = esi_survey_next(report));)
        report_compare(c, report);
    settings_compare(c);
}

/* ---- stops and starts ---- */

static int child_compare_for_stop(const void *a, const void *b)
{
    const int64_t x = (*(const struct esi_reported_child *const *)a)->positions[ESI_BEFORE];
    const int64_t y = (*(const struct esi_reported_child *const *)b)->positions[ESI_BEFORE];
    return (x < y) - (x > y);
}

static void report_add_stops(struct comparison *c, const struct esi_spec_report *report)
{
    typedef const struct esi_reported_child *child_pointer;
    const size_t count = (size_t)report->child_count;
    child_pointer *children = (child_pointer *)esi_plan_alloc(c->plan, count * sizeof(child_pointer));
    for (size_t i = 0; i < count; i++)
        children[i] = &report->children[i];
    qsort((void *)children, count, sizeof(child_pointer), child_compare_for_stop);
    for (size_t i = 0; i < count; i++) {
        const struct esi_reported_child *child = children[i];
        const struct tree_node *node = tree_find(c, child->pid);
        const struct esi_spec_report *below = esi_survey_find_supervisor(child->pid);
        const bool stops = child->fate == ESI_FATE_REMOVED || (node && node->stops);
        if (!stops && below)
            report_add_stops(c, below);
        if (!stops || !child->id.w)
            continue;
        const char *path = tree_new_path(c, report, child);
        if (child->fate == ESI_FATE_REMOVED)
            esi_plan_add(c->plan, ESI_PLAN_STOP, path, NULL, 1,
                         node ? "stops, and its state is dropped" : "is removed");
        plan_add_step(c->plan, &(struct esi_plan_step){.kind = ESI_PLAN_STEP_STOP,
                                                       .subject = path,
                                                       .supervisor = report->pid,
                                                       .pid = child->pid,
                                                       .child = child});
    }
}

static es_atom report_find_next_kept(const struct esi_spec_report *report,
                                     const struct esi_reported_child *child)
{
    for (; child < report->children + report->child_count; child++) {
        if (child->fate == ESI_FATE_KEPT)
            return child->id;
    }
    return (es_atom){0};
}

static void report_add_starts(struct comparison *c, const struct esi_spec_report *report)
{
    for (const struct esi_reported_child *child = report->children;
         child < report->children + report->child_count; child++) {
        const struct tree_node *node = tree_find(c, child->pid);
        const struct esi_spec_report *below = esi_survey_find_supervisor(child->pid);
        const bool starts = child->fate == ESI_FATE_ADDED || (node && node->stops);
        if (!starts && below)
            report_add_starts(c, below);
        c->has_passed_kept |= node && !starts;
        if (!starts || child->fate == ESI_FATE_REMOVED)
            continue;
        const char *path = node ? node->path : tree_new_path(c, report, child);
        if (node && child->is_guest)
            esi_plan_add(c->plan, ESI_PLAN_NOTE, path, NULL, 1,
                         "starts again, because a new child has needed new code");
        else if (node)
            esi_plan_add(c->plan, ESI_PLAN_RESTART, path, NULL, 1, "restarts, and its state is dropped");
        else
            esi_plan_add(c->plan, ESI_PLAN_START, path, NULL, 1, "starts");
        const enum esi_plan_step_kind kind = child->id.w ? ESI_PLAN_STEP_START : ESI_PLAN_STEP_RESTART;
        plan_add_step(c->plan, &(struct esi_plan_step){.kind = kind,
                                                       .subject = path,
                                                       .supervisor = report->pid,
                                                       .pid = child->pid,
                                                       .child = child,
                                                       .next_id = child->fate == ESI_FATE_ADDED
                                                                      ? report_find_next_kept(report, child)
                                                                      : (es_atom){0},
                                                       .follows_kept = c->has_passed_kept});
    }
}

static void roots_visit(struct comparison *c,
                        void (*visit)(struct comparison *, const struct esi_spec_report *))
{
    for (const struct esi_spec_report *report = NULL; (report = esi_survey_next(report));) {
        if (tree_is_root(c, report) && !tree_is_below_stop(c, report->pid))
            visit(c, report);
    }
}

void esi_plan_compare(struct esi_upgrade_plan *plan)
{
    struct comparison c = {
        .plan = plan,
        .known_good = {esi_value_of_name(esi_release_good())},
        .is_committed = esi_version_current == plan->to,
        .has_pending = esi_started_next(ESI_STARTED_FIELDS, &(struct esi_started){.key = 0}),
    };
    esi_list_init(&plan->steps);
    plan->pending_count = 0;
    for (const struct esi_spec_report *report = NULL; (report = esi_survey_next(report));)
        tree_add_children(&c, report);
    roots_visit(&c, tree_name_children);

    survey_compare(&c);
    if (c.has_renames && !c.is_committed && !plan->is_way_back) {
        tree_scan_processes(&c, false);
        survey_compare(&c);
    }
    for (const struct esi_spec_report *report = NULL; (report = esi_survey_next(report));)
        tree_apply_strategy(&c, report);
    if (c.has_stops && !c.is_committed)
        tree_scan_processes(&c, true);

    c.is_second_pass = true;
    survey_compare(&c);
    roots_visit(&c, report_add_stops);
    roots_visit(&c, report_add_starts);
}
