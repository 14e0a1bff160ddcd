/* dashboard/routes.h - answers the requests that have passed access.h. */
#ifndef CLI_DASHBOARD_ROUTES_H
#define CLI_DASHBOARD_ROUTES_H

#include <stdio.h>

#include "cli/dashboard/cache.h"

/* `doctor` and a trace take seconds, so each has a connection of its own. A scrape belongs to no period of a
 * cache, and has one too. */
struct esi_routes {
    bool has_actions;
    struct esi_cache pages, doctor, tracer;
    struct esi_source scraper;
    pthread_mutex_t trace_lock; /* guards the next two; it is taken before the lock of `tracer` */
    json_t *trace;              /* the last one */
    json_int_t trace_id;
};

struct esi_http_request {
    bool is_post;
    const char *path;         /* after "/TOKEN/" */
    json_t *arguments;        /* of the address */
    FILE *response;           /* takes the body */
    const char *content_type; /* of the response; plain text unless a route changes it */
};

void esi_routes_init(struct esi_routes *routes, const struct esi_target_options *options,
                     const char *pid_file, bool has_actions);
void esi_routes_fini(struct esi_routes *routes);

/* Writes the response, and returns its status. Threads may call it at the same time. */
unsigned esi_routes_answer(struct esi_routes *routes, struct esi_http_request *request);

/* Writes `text` as the response, and returns `status`. */
unsigned esi_http_refuse(struct esi_http_request *request, unsigned status, const char *text);

#endif
