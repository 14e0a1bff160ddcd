/* route.c - see route.h. The newer of two versions declares both directions, so the search goes from the newer
 * one down to the older one. */
#include "code/route.h"

#include <engset/statem.h>
#include <string.h>
#include "base/alloc.h"
#include "proc/process/memory.h"
#include "term/struct.h"

ES_ATOMS(down);

/* ---- two parts ---- */

static bool have_same_type(const struct esi_part *a, const struct esi_part *b)
{
    if (!a->state_name)
        return true;
    return strcmp(a->state_name, b->state_name) == 0 && a->state_bytes == b->state_bytes &&
           (!*a->layout || !*b->layout || esi_struct_is_same(*a->layout, *b->layout));
}

/* Returns the states of a state machine that has a function for each; ends with an atom of 0. */
static const es_atom *states_of(const struct esi_part *part)
{
    const es_behaviour *machine = part->what;
    return ((const struct esi_statem_calls *)machine->calls)->names;
}

static bool keeps_all_states(const struct esi_route *route)
{
    for (const es_atom *state = states_of(route->from); state->w; state++) {
        const es_atom *same = states_of(route->to);
        while (same->w && same->w != state->w)
            same++;
        if (!same->w)
            return false;
    }
    return true;
}

bool esi_route_may_fail(const struct esi_route *route)
{
    const struct esi_part *changer = route->is_down ? route->from : route->to;
    void (*code_change)(void) = NULL;
    if (changer->code_change)
        memcpy((void *)&code_change, changer->code_change, sizeof code_change);
    return route->step_count > 0 || code_change || changer->kind == ESI_PART_SUPERVISOR ||
           (changer->kind == ESI_PART_STATEM && !keeps_all_states(route));
}

/* ---- one route ---- */

struct search {
    const es_release_options *release;
    const struct esi_version *oldest;
    const struct esi_part *goal; /* in `oldest` */
    struct esi_route *route;     /* has its steps from the newest version on */
};

/* Finds the conversion of `version` for the lowest version that is not below the goal's. */
static const struct esi_part *route_declared(const struct search *s, const struct esi_version *version)
{
    const struct esi_part *best = NULL;
    for (size_t i = 0; i < version->part_count; i++) {
        const struct esi_part *part = version->parts[i];
        if (part->kind == (s->route->is_down ? ESI_PART_BACK : ESI_PART_FROM) &&
            strcmp(part->name, s->goal->name) == 0 && strverscmp(part->version, s->oldest->name) >= 0 &&
            strverscmp(part->version, version->name) < 0 &&
            (!best || strverscmp(part->version, best->version) < 0))
            best = part;
    }
    return best;
}

static es_err route_missing(const struct search *s, const struct esi_version *version, const char *older)
{
    return es_fail(
        ES_EINVAL,
        "the state of %s has another type in version %s than in %s: version %s needs %s(%s, \"%s\", ...)",
        s->goal->name, version->name, older, version->name,
        s->route->is_down ? "ES_CONVERT_BACK" : "ES_CONVERT", s->goal->name, older);
}

static es_err route_add_step(const struct search *s, const struct esi_part *conversion,
                             const struct esi_part *newer, const struct esi_part *older)
{
    struct esi_route *route = s->route;
    if (conversion->state_bytes != older->state_bytes)
        return es_fail(ES_EINVAL,
                       "a conversion of %s expects %zu bytes in version %s, where the state has %zu",
                       older->name, conversion->state_bytes, conversion->version, older->state_bytes);
    if (route->step_count == ESI_ROUTE_STEPS)
        return es_fail(ES_EINVAL, "%s needs more than %d conversions in a row: upgrade in two steps",
                       older->name, ESI_ROUTE_STEPS);
    route->steps[route->step_count].convert = conversion->convert;
    route->steps[route->step_count++].to_bytes = route->is_down ? older->state_bytes : newer->state_bytes;
    return ES_OK;
}

/* Goes from `*version` to an older one on the way to the goal. */
static es_err route_step(const struct search *s, const struct esi_version **version)
{
    const struct esi_part *newer = esi_version_part(*version, s->goal->kind, s->goal->name);
    const struct esi_part *conversion = route_declared(s, *version);
    char name[ESI_VERSION_BYTES];
    struct esi_version *between;
    if (conversion)
        snprintf(name, sizeof name, "%s", conversion->version);
    else if (have_same_type(newer, s->goal) ||
             esi_version_highest(s->release, (*version)->name, name) != ES_OK ||
             strverscmp(name, s->oldest->name) < 0)
        memcpy(name, s->oldest->name, sizeof name);
    bool was_loaded = esi_version_named(name);
    es_err error = esi_version_load(s->release, name, false, &between);
    if (error != ES_OK)
        return esi_fail_within(error, "%s is converted by way of another version", s->goal->name);
    between->is_spent |= !was_loaded;
    const struct esi_part *older = esi_version_part(between, s->goal->kind, s->goal->name);
    if (!older || (!conversion && !have_same_type(newer, older)))
        return route_missing(s, *version, older ? name : s->oldest->name);
    *version = between;
    return conversion ? route_add_step(s, conversion, newer, older) : ES_OK;
}

static es_err route_find(const es_release_options *release, const struct esi_version *from,
                         const struct esi_version *to, struct esi_route *route)
{
    struct search s = {release, route->is_down ? to : from, route->is_down ? route->to : route->from, route};
    es_err error = ES_OK;
    if (route->from->kind == ESI_PART_STATEM && !states_of(route->from)->w != !states_of(route->to)->w)
        return es_fail(ES_EINVAL, "%s cannot change between .states and .handle_event", route->from->name);
    for (const struct esi_version *at = route->is_down ? from : to; at != s.oldest && error == ES_OK;)
        error = route_step(&s, &at);
    for (int i = 0, k = route->step_count - 1; !route->is_down && i < k; i++, k--) {
        __typeof__(route->steps[0]) first = route->steps[i];
        route->steps[i] = route->steps[k];
        route->steps[k] = first;
    }
    return error;
}

/* ---- all routes ---- */

static es_err route_keep_mark(struct esi_route *route, const char *older)
{
    return esi_keep_outside(route->is_down ? es_lend(ES_TUPLE(down, older)) : es_lend(ES_T(older)),
                            &route->old);
}

es_err esi_routes_open(const es_release_options *release, const struct esi_version *from,
                       const struct esi_version *to, es_term extra, struct esi_routes *out)
{
    const bool is_down = strverscmp(to->name, from->name) < 0;
    *out = (struct esi_routes){.all = esi_alloc_zeroed(from->part_count + 1, sizeof *out->all),
                               .extra = es_none()};
    es_err error = out->all ? esi_keep_outside(extra, &out->extra) : ES_ENOMEM;
    for (size_t i = 0; error == ES_OK && i < from->part_count; i++) {
        const struct esi_part *part = from->parts[i], *same = esi_version_part(to, part->kind, part->name);
        if (!same || part->kind > ESI_PART_HANDLER)
            continue;
        struct esi_route *route = &out->all[out->count++];
        *route = (struct esi_route){.from = part, .to = same, .is_down = is_down, .old = es_none()};
        error = route_keep_mark(route, is_down ? to->name : from->name);
        if (error == ES_OK)
            error = route_find(release, from, to, route);
    }
    if (error != ES_OK)
        esi_routes_close(out);
    return error == ES_ENOMEM ? es_fail(error, "there is no memory") : error;
}

void esi_routes_close(struct esi_routes *routes)
{
    for (size_t i = 0; i < routes->count; i++)
        esi_drop_outside(routes->all[i].old);
    esi_drop_outside(routes->extra);
    esi_free(routes->all);
    *routes = (struct esi_routes){.extra = es_none()};
}
