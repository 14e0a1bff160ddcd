/* tree.c - finds a child by its pid, gives it a path, and propagates stops to siblings and descendants. */
#include "upgrade/plan/tree.h"

#include <engset/link.h>
#include <stdio.h>
#include <string.h>
#include "base/assert.h"

struct esi_plan_tree_node *esi_plan_tree_find(const struct esi_plan_tree *tree, es_pid pid)
{
    struct esi_map_node *node = esi_map_find(&tree->nodes, (struct esi_key){pid.id, 0});
    return node ? ESI_CONTAINER_OF(node, struct esi_plan_tree_node, by_pid) : NULL;
}

/* ---- paths ---- */

const char *esi_plan_tree_path_of(const struct esi_plan_tree *tree, const struct esi_spec_report *report)
{
    const struct esi_plan_tree_node *node = esi_plan_tree_find(tree, report->owner);
    return node ? node->path : report->name;
}

/* A path that is too long loses its beginning. */
const char *esi_plan_tree_new_path(const struct esi_plan_tree *tree, const struct esi_spec_report *report,
                                   const struct esi_reported_child *child)
{
    char whole[4 * ESI_SUBJECT_BYTES];
    char *path = esi_plan_alloc(tree->plan, ESI_SUBJECT_BYTES);
    snprintf(whole, sizeof whole, "%s/%s", esi_plan_tree_path_of(tree, report),
             child->id.w ? es_atom_text(child->id) : "*");
    const size_t size = strlen(whole) + 1;
    const size_t skipped = size > ESI_SUBJECT_BYTES ? size - ESI_SUBJECT_BYTES : 0;
    return memcpy(path, whole + skipped, size - skipped);
}

/* Gives paths to the descendants of a supervisor. The children without an id share one. */
static void tree_name_children(struct esi_plan_tree *tree, const struct esi_spec_report *report)
{
    const char *path = NULL;
    ESI_REPORT_EACH_CHILD(child, report)
    {
        struct esi_plan_tree_node *node = esi_plan_tree_find(tree, child->pid);
        if (!node)
            continue;
        if (child->id.w || !path)
            path = esi_plan_tree_new_path(tree, report, child);
        node->path = path;
        const struct esi_spec_report *below = esi_survey_find_supervisor(child->pid);
        if (below)
            tree_name_children(tree, below);
    }
}

/* ---- stops ---- */

void esi_plan_tree_stop(struct esi_plan_tree *tree, struct esi_plan_tree_node *node)
{
    esi_assert(!es_pid_is_none(node->child->pid)); /* I1 */
    node->stops = true;
    tree->has_stops = true;
}

/* A process without links outlives its parent. */
bool esi_plan_tree_is_below_stop(const struct esi_plan_tree *tree, es_pid pid)
{
    if (!tree->has_stops)
        return false;
    for (es_info info; es_process_info(pid, &info) && info.links > 0; pid = info.parent) {
        const struct esi_plan_tree_node *parent = esi_plan_tree_find(tree, info.parent);
        if (parent && parent->stops)
            return true;
    }
    return false;
}

bool esi_plan_tree_loses_state(const struct esi_plan_tree *tree, es_pid pid)
{
    const struct esi_plan_tree_node *node = esi_plan_tree_find(tree, pid);
    return (node && node->stops) || esi_plan_tree_is_below_stop(tree, pid);
}

/* Does the child restart in a way that its supervisor's strategy extends to siblings? */
static bool child_restarts(const struct esi_plan_tree *tree, const struct esi_reported_child *child)
{
    const struct esi_plan_tree_node *node = esi_plan_tree_find(tree, child->pid);
    if (!node || !node->stops)
        return false;
    return child->fate != ESI_FATE_REMOVED && !child->is_guest && !child->is_temporary;
}

/* Returns the position from which all children of a supervisor restart; INT64_MAX: there is none. */
static int64_t report_first_restart(const struct esi_plan_tree *tree, const struct esi_spec_report *report)
{
    int64_t first = INT64_MAX;
    if (report->strategy != ES_ONE_FOR_ALL && report->strategy != ES_REST_FOR_ONE)
        return first;
    ESI_REPORT_EACH_CHILD(child, report)
    {
        if (child_restarts(tree, child) && child->positions[ESI_AFTER] < first)
            first = report->strategy == ES_ONE_FOR_ALL ? 0 : child->positions[ESI_AFTER];
    }
    return first;
}

void esi_plan_tree_apply_strategies(struct esi_plan_tree *tree)
{
    for (const struct esi_spec_report *report = NULL; (report = esi_survey_next(report));) {
        const int64_t first = report_first_restart(tree, report);
        ESI_REPORT_EACH_CHILD(child, report)
        {
            if (child->is_temporary || child->positions[ESI_AFTER] < first)
                continue;
            struct esi_plan_tree_node *node = esi_plan_tree_find(tree, child->pid);
            if (node)
                esi_plan_tree_stop(tree, node);
        }
    }
}

/* ---- building ---- */

static bool child_must_stop(const struct esi_upgrade_plan *plan, const struct esi_reported_child *child)
{
    if (child->fate == ESI_FATE_REMOVED)
        return true;
    if (child->is_guest && plan->restarts_guests)
        return true;
    if (!plan->resumes_restarts || child->is_temporary)
        return false;
    return !es_process_info(child->pid, &(es_info){0});
}

static void tree_add_children(struct esi_plan_tree *tree, const struct esi_spec_report *report)
{
    ESI_REPORT_EACH_CHILD(child, report)
    {
        if (es_pid_is_none(child->pid))
            continue;
        struct esi_plan_tree_node *node = esi_plan_alloc(tree->plan, sizeof *node);
        node->child = child;
        node->path = report->name;
        esi_map_insert(&tree->nodes, &node->by_pid, (struct esi_key){child->pid.id, 0});
        if (child_must_stop(tree->plan, child))
            esi_plan_tree_stop(tree, node);
    }
}

bool esi_plan_tree_is_root(const struct esi_plan_tree *tree, const struct esi_spec_report *report)
{
    if (report->fields != esi_supervisor_fields || esi_plan_tree_find(tree, report->pid))
        return false;
    return !esi_plan_tree_is_below_stop(tree, report->pid);
}

void esi_plan_tree_init(struct esi_plan_tree *tree, struct esi_upgrade_plan *plan)
{
    *tree = (struct esi_plan_tree){.plan = plan};
    for (const struct esi_spec_report *report = NULL; (report = esi_survey_next(report));)
        tree_add_children(tree, report);
    for (const struct esi_spec_report *report = NULL; (report = esi_survey_next(report));) {
        if (esi_plan_tree_is_root(tree, report))
            tree_name_children(tree, report);
    }
}
