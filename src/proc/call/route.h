/* proc/call/route.h - names whose process is found by a higher module, which may have to wait for it:
 * {via, Service} and {via, Service, Key}, where Service is a binary. */
#ifndef PROC_CALL_ROUTE_H
#define PROC_CALL_ROUTE_H

#include <engset/term.h>
#include "proc/call/timeout.h"

/* All are called outside the runtime. They give errors a detail, and report their timeouts (timeout.h). */
struct esi_router {
    /* As es_try_call(), by a process. `label` is '$gen_call' or that of another request.
     *   ES_EBUSY     the request was certainly not carried out
     *   ES_ETIMEOUT  it may have been
     *   ES_ECLOSED   `*out` is the reason */
    es_err (*call)(es_term name, es_term label, es_term request, int64_t timeout_ms, es_term *out);
    /* Delivers `message` at most once, and does not wait for a holder. Any thread. */
    es_err (*send)(es_term name, es_term message);
    /* Describes the timeout of a request that another process has made by `call`, and that was abandoned after
     * `waited_ms`. By a process. */
    struct esi_timeout (*describe_timeout)(es_term name, int64_t waited_ms);
};

extern struct esi_router esi_service_router, esi_entity_router;

/* Returns the router of `name`; NULL: it is no such name. Any thread. */
const struct esi_router *esi_router_of(es_term name);

/* Returns the exit reason for a router's last error, other than ES_ECLOSED. The caller owns it. Outside the
 * runtime. */
es_term esi_route_reason(es_err error);

#endif
