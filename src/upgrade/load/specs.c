/* specs.c - checks the specifications that a module declares, while it is loaded.
 *
 * Supervisors and listeners check the rest of theirs before they change over. A removed field must be found here: only
 * if the known good version does not load does a node try the version that --version names. */
#include "upgrade/load/specs.h"

#include <engset/entity.h>
#include <engset/http.h>
#include <engset/pool.h>
#include "base/removed_field.h"
#include "behaviour/pool_spec.h"
#include "listener/http_hooks.h"
#include "platform/stack.h"

static bool supervisor_has_removed_field(const es_supervisor_spec *spec)
{
    for (int64_t i = 0; spec->children && i < spec->child_count; i++) {
        if (spec->children[i].esi_removed)
            return true;
    }
    return false;
}

static bool site_has_removed_field(const struct esi_http_site *site)
{
    return site && (site->spec->esi_removed_1 || site->spec->esi_removed_2);
}

/* Only the size of its state tells a listener from a supervisor, and entities from a service. */
static bool part_has_removed_field(const struct esi_part *part)
{
    const es_behaviour *behaviour = part->what;
    switch (part->kind) {
    case ESI_PART_SUPERVISOR:
        if (behaviour->state_bytes == sizeof(void *))
            return supervisor_has_removed_field(behaviour->calls);
        return ((const es_listener_spec *)behaviour->calls)->esi_removed;
    case ESI_PART_SERVICE:
        return behaviour->state_bytes > 0 && ((const es_entities_spec *)behaviour->calls)->esi_removed;
    case ESI_PART_POOL:
        return ((const es_pool_spec *)behaviour->calls)->esi_removed;
    case ESI_PART_SERVER:
        return site_has_removed_field(esi_http_site_of(behaviour));
    default:
        return false;
    }
}

bool esi_part_is_isolated_pool(const struct esi_part *part)
{
    return part->kind == ESI_PART_POOL &&
           ((const es_pool_spec *)((const es_behaviour *)part->what)->calls)->isolated;
}

es_err esi_specs_check_part(const struct esi_part *part)
{
    if (part_has_removed_field(part))
        return es_fail(ES_EINVAL, "%s: " ESI_REMOVED_FIELD, part->name);
    if (part->kind != ESI_PART_POOL)
        return ES_OK;
    const es_pool_spec *spec = ((const es_behaviour *)part->what)->calls;
    if (!spec->worker)
        return es_fail(ES_EINVAL, "pool %s needs .worker", part->name);
    if (spec->stack_size_bytes > ESI_STACK_MAX)
        return es_fail(ES_EINVAL, "pool %s: " ESI_STACK_TOO_LARGE, part->name);
    if (esi_pool_why_not(spec))
        return es_fail(ES_EINVAL, "pool %s: %s", part->name, esi_pool_why_not(spec));
    return ES_OK;
}

es_err esi_specs_check_application(const es_application *application)
{
    if (application->stack_size_bytes > ESI_STACK_MAX)
        return es_fail(ES_EINVAL, "application %s: " ESI_STACK_TOO_LARGE, application->name);
    return ES_OK;
}
