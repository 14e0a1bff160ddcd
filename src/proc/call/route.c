/* route.c - chooses the router of a name: see route.h. */
#include "proc/call/route.h"

#include <engset/atoms.h>
#include <engset/match.h>
#include <engset/proc.h>

struct esi_router esi_service_router, esi_entity_router;

static es_err route_send_nowhere(es_term name, es_term message)
{
    (void)name, (void)message;
    return es_fail(ES_EINVAL, "the program has no such service");
}

static es_err route_call_nowhere(es_term name, es_term label, es_term request, int64_t timeout_ms,
                                 es_term *out)
{
    (void)label, (void)timeout_ms, (void)out;
    return route_send_nowhere(name, request);
}

static struct esi_timeout route_describe_nowhere(es_term name, int64_t waited_ms)
{
    (void)name, (void)waited_ms;
    return (struct esi_timeout){0};
}

const struct esi_router *esi_router_of(es_term name)
{
    static const struct esi_router unlinked = {route_call_nowhere, route_send_nowhere,
                                               route_describe_nowhere};
    const size_t size = es_tuple_size(name);
    es_bin service;
    if (size < 2 || size > 3 || !es_is(es_tuple_get(name, 0), es_am_via) ||
        !es_get_bin(es_tuple_get(name, 1), &service))
        return NULL;
    const struct esi_router *router = size == 2 ? &esi_service_router : &esi_entity_router;
    return router->call ? router : &unlinked;
}
