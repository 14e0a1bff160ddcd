/* replaced.c - finds the children that a canary or a new child replaces.
 *
 * Whoever only removes a child means to lose its state. But a renamed or moved child looks like a removed one and a
 * new one, and nothing shows whether the two belong together. So if a plan adds any child, each removed one counts. */
#include "upgrade/plan/replaced.h"

#include <engset/event.h>
#include <engset/link.h>
#include "proc/process/kin.h"
#include "upgrade/convert/plan_steps.h"

static bool plan_adds_child(const struct esi_upgrade_plan *plan)
{
    ESI_LIST_EACH(node, &plan->steps)
    {
        const struct esi_plan_step *step = ESI_PLAN_STEP_OF(node);
        if (step->kind == ESI_PLAN_STEP_START && step->child->fate == ESI_FATE_ADDED)
            return true;
    }
    return false;
}

/* Does a process with that function keep data of the program that no database has? */
static bool function_has_state(const void *function)
{
    const struct esi_version *version = esi_version_at((uintptr_t)function);
    if (!version)
        return (uintptr_t)function == (uintptr_t)es_event_manager.main;
    if (esi_version_is_http_request(function) || esi_version_http_hooks(function))
        return false;
    const struct esi_part *part = esi_version_part_by_main(version, function);
    if (!part)
        return true;
    const bool is_server = part->kind == ESI_PART_SERVER || part->kind == ESI_PART_STATEM;
    return is_server && !esi_version_stores(version, part);
}

/* Returns the removed child with which a process exits, or NULL. A process without links outlives its parent. */
static const struct esi_plan_tree_node *tree_find_removed(const struct esi_plan_tree *tree, es_pid pid)
{
    for (es_info info; es_process_info(pid, &info) && info.links > 0; pid = info.parent) {
        const struct esi_plan_tree_node *node = esi_plan_tree_find(tree, pid);
        if (node && node->child->fate == ESI_FATE_REMOVED)
            return node;
    }
    return NULL;
}

void esi_plan_find_replaced(const struct esi_plan_tree *tree)
{
    const struct esi_upgrade_plan *plan = tree->plan;
    const struct esi_plan_tree_node *proxied = esi_plan_tree_find(tree, plan->replaced);
    struct esi_kin process;
    es_info info;
    if (proxied)
        esi_losses_add(plan->losses, ESI_LOSS_CHILD, proxied->path, NULL);
    if (!tree->has_stops || !plan_adds_child(plan))
        return;
    for (uint64_t index = 0; esi_kin_next(&index, &process);) {
        if (!es_process_info(process.pid, &info) || !function_has_state(info.function))
            continue;
        const struct esi_plan_tree_node *removed = tree_find_removed(tree, process.pid);
        if (removed)
            esi_losses_add(plan->losses, ESI_LOSS_CHILD, removed->path, NULL);
    }
}
