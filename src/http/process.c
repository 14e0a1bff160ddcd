/* process.c - the process of one request: finds its route, and runs it. */
#include <stdio.h>
#include "http/request.h"
#include "http/route.h"
#include "http/site.h"
#include "http/trial.h"

ES_ATOMS(no_answer);

enum { ALLOW_BYTES = 512 };

static bool process_has_path(const es_http *r, const es_http_route *route)
{
    return esi_http_route_matches(route->pattern, r->head.path, NULL, NULL);
}

static ES_NORETURN void process_reject(es_http *r)
{
    char allowed[ALLOW_BYTES] = "", name[32];
    if (esi_http_is(r->head.path, "*"))
        es_http_reply(r, 204, NULL, "");
    for (const es_http_route *route = r->spec->routes; route && route->pattern; route++) {
        const es_bin method = esi_http_route_method(route->pattern);
        const size_t used = strlen(allowed);
        (void)snprintf(name, sizeof name, "%.*s", (int)method.size, route->pattern); /* no method is longer */
        if (!process_has_path(r, route) || esi_http_list_has(esi_http_text(allowed), name))
            continue;
        (void)snprintf(allowed + used, sizeof allowed - used, "%s%s%s", used ? ", " : "",
                       name, /* all methods fit */
                       strcmp(name, "GET") == 0 ? ", HEAD" : "");
    }
    if (!*allowed)
        es_http_refuse(r, 404, "there is no such path");
    es_http_add_header(r, "Allow", allowed);
    es_http_refuse(r, 405, "this path does not take this method");
}

void esi_http_request_main(const struct esi_http_site *site, es_term args)
{
    es_atom version;
    es_bin start, bytes;
    if (!es_match(args, ES_TUPLE(&start, &bytes))) {
        if (!es_match(args, ES_T(&version)))
            es_exit(es_am_badarg);
        esi_http_trial_main(site, version);
    }
    es_http *r = es_alloc(sizeof *r);
    assert(start.size == sizeof r->start);
    memcpy(&r->start, start.data, sizeof r->start);
    r->spec = site->spec;
    r->head = esi_http_head_split(es_bytes(bytes.data, r->start.head_bytes));
    r->unread = es_bytes(bytes.data + r->start.head_bytes, bytes.size - r->start.head_bytes);
    r->reply = es_none();
    r->length = ESI_HTTP_UNKNOWN_LENGTH;
    esi_http_site_warn(site);
    r->route = esi_http_route_find(r->spec->routes, r->head.method, r->head.path);
    if (r->route)
        es_label("%s", r->route->pattern);
    r->is_in_before = true;
    if (r->spec->before)
        r->spec->before(r);
    r->is_in_before = false;
    if (r->has_begun)
        esi_http_end(r);
    if (!r->route)
        process_reject(r);
    r->route->function(r);
    if (r->has_begun)
        esi_http_end(r);
    es_exit(ES_TUPLE(no_answer, r->route->pattern));
}
