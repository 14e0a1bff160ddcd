/* subtree.c - walks the static specifications below a child. */
#include "upgrade/steps/subtree.h"

#include "behaviour/part.h"

bool esi_subtree_visit(const struct esi_upgrade_plan *plan, const es_child_spec *spec,
                       esi_subtree_visitor *visit, int depth)
{
    enum { DEPTH_MAX = 8 };
    if (!visit(plan, spec))
        return false;
    const struct esi_part *part = spec->behaviour ? esi_part_of(spec->behaviour) : NULL;
    if (!part || part->kind != ESI_PART_SUPERVISOR)
        return true;
    const es_supervisor_spec *below = spec->behaviour->calls;
    if (below->init || depth == DEPTH_MAX || (below->child_count > 0 && !below->children))
        return false;
    for (int64_t i = 0; below->strategy != ES_SIMPLE_ONE_FOR_ONE && i < below->child_count; i++) {
        if (!esi_subtree_visit(plan, &below->children[i], visit, depth + 1))
            return false;
    }
    return true;
}
