/* http/shed.h - rejects a request before it runs, if its route's breaker is open or holds the last threads.
 * Call from: the handler. */
#ifndef HTTP_SHED_H
#define HTTP_SHED_H

#include "http/backlog.h"
#include "http/request.h"
#include "http/thread_queue.h"
#include "listener/handler_control.h"

/* The slow path of the next function. */
bool esi_http_admit_slowly(es_http *request);

/* Notes the route of the calling process. False: the request has got 503. It may first wait for a thread. */
static inline bool esi_http_admit(es_http *r)
{
    const void *route = esi_http_route_key(r);
    const bool has_threads =
        esi_handler_start(route, r->route ? r->route->pattern : NULL, &r->transactions.observer);
    const bool is_calm = has_threads && esi_http_queued_count == 0 && !esi_http_backlog_may_exist(route);
    return is_calm || esi_http_admit_slowly(r);
}

#endif
