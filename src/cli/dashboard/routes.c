/* dashboard/routes.c - the table of paths, and the response for each. */
#include "cli/dashboard/routes.h"

#include <microhttpd.h>
#include <string.h>

#include "cli/dashboard/assets.h"
#include "cli/dashboard/escape.h"
#include "cli/observe/metrics.h"
#include "cli/observe/subcommands/trace.h"

enum { PAGES_PERIOD_MS = 2000, DOCTOR_PERIOD_MS = 15000 };

/* The node's errors replace this one. */
#define NO_MEMORY                                    \
    {                                                \
        .text = "`engset observe` is out of memory." \
    }

struct route {
    const char *path;
    unsigned (*answer)(struct esi_routes *, const struct route *, struct esi_http_request *);
    bool is_post;
    enum esi_chart_format format; /* of a trace */
    const char *content_type;
};

unsigned esi_http_refuse(struct esi_http_request *request, unsigned status, const char *text)
{
    rewind(request->response);
    fprintf(request->response, "%s\n", text);
    return status;
}

static unsigned respond_error(struct esi_http_request *request, const struct esi_target_error *error)
{
    char escaped[sizeof error->text * ESI_ESCAPE_GROWTH_MAX];
    esi_page_escape(error->text, strlen(error->text), false, escaped);
    return esi_http_refuse(request, error->is_lost ? MHD_HTTP_SERVICE_UNAVAILABLE : MHD_HTTP_BAD_REQUEST,
                           escaped);
}

/* Takes `reply`, which is NULL after an error. */
static unsigned respond_json(struct esi_http_request *request, json_t *reply,
                             const struct esi_target_error *error)
{
    if (!reply)
        return respond_error(request, error);
    bool is_written = esi_reply_escape(reply) && json_dumpf(reply, request->response, JSON_COMPACT) == 0;
    json_decref(reply);
    if (!is_written)
        return respond_error(request, &(struct esi_target_error)NO_MEMORY);
    request->content_type = "application/json";
    return MHD_HTTP_OK;
}

static unsigned route_query(struct esi_routes *routes, const struct route *route,
                            struct esi_http_request *request)
{
    struct esi_target_error error = NO_MEMORY;
    const char *query = route->path + strlen("api/");
    struct esi_cache *cache = strcmp(query, "doctor") == 0 ? &routes->doctor : &routes->pages;
    json_t *reply = esi_cache_ask(cache, query, request->arguments, &error);
    if (reply && strcmp(query, "overview") == 0) {
        bool is_read_only = json_is_true(json_object_get(reply, "is_read_only"));
        json_object_set_new(reply, "has_actions", json_boolean(routes->has_actions && !is_read_only));
    }
    return respond_json(request, reply, &error);
}

static unsigned route_action(struct esi_routes *routes, const struct route *route,
                             struct esi_http_request *request)
{
    if (!routes->has_actions)
        return esi_http_refuse(request, MHD_HTTP_FORBIDDEN,
                               "The dashboard is read-only. Start it for this node with --actions.");
    struct esi_target_error error = NO_MEMORY;
    json_t *reply = esi_cache_act(&routes->pages, route->path + strlen("api/"), request->arguments, &error);
    return respond_json(request, reply, &error);
}

static unsigned route_metrics(struct esi_routes *routes, const struct route *route,
                              struct esi_http_request *request)
{
    struct esi_target_error error = NO_MEMORY;
    pthread_mutex_lock(&routes->scraper.lock);
    struct esi_target *target = esi_source_get(&routes->scraper, &error);
    bool is_written = target && esi_metrics_write(request->response, target, &error);
    pthread_mutex_unlock(&routes->scraper.lock);
    if (!is_written)
        return respond_error(request, &error);
    request->content_type = route->content_type;
    return MHD_HTTP_OK;
}

static unsigned route_record(struct esi_routes *routes, const struct route *route,
                             struct esi_http_request *request)
{
    (void)route;
    if (pthread_mutex_trylock(&routes->trace_lock) != 0)
        return esi_http_refuse(request, MHD_HTTP_CONFLICT,
                               "Another trace is running. Try again when it has finished.");
    struct esi_target_error error = NO_MEMORY;
    json_t *trace = esi_cache_act(&routes->tracer, "trace", request->arguments, &error);
    json_t *summary = NULL;
    if (trace) {
        json_decref(routes->trace);
        routes->trace = trace;
        json_int_t events = (json_int_t)json_array_size(json_object_get(trace, "events"));
        json_int_t dropped = json_integer_value(json_object_get(trace, "dropped"));
        summary = json_pack("{sIsIsI}", "id", ++routes->trace_id, "events", events, "dropped", dropped);
    }
    pthread_mutex_unlock(&routes->trace_lock);
    return respond_json(request, summary, &error);
}

static unsigned route_chart(struct esi_routes *routes, const struct route *route,
                            struct esi_http_request *request)
{
    json_int_t id = json_integer_value(json_object_get(request->arguments, "id"));
    pthread_mutex_lock(&routes->trace_lock);
    bool is_kept = routes->trace && id == routes->trace_id;
    bool is_written = is_kept && esi_trace_write(request->response, routes->trace, route->format);
    pthread_mutex_unlock(&routes->trace_lock);
    if (!is_kept)
        return esi_http_refuse(request, MHD_HTTP_NOT_FOUND, "Only the last trace is kept. Record a new one.");
    if (!is_written)
        return respond_error(request, &(struct esi_target_error)NO_MEMORY);
    if (route->content_type)
        request->content_type = route->content_type;
    return MHD_HTTP_OK;
}

/* No query reaches the node unless it stands here. */
static const struct route route_table[] = {
    {"api/overview", .answer = route_query},
    {"api/doctor", .answer = route_query},
    {"api/processes", .answer = route_query},
    {"api/process", .answer = route_query},
    {"api/tree", .answer = route_query},
    {"api/crashes", .answer = route_query},
    {"api/log", .answer = route_query},
    {"api/tables", .answer = route_query},
    {"api/sockets", .answer = route_query},
    {"api/metrics", .answer = route_query},
    {"api/nodes", .answer = route_query},
    {"api/services", .answer = route_query},
    {"api/versions", .answer = route_query},
    {"api/kill", route_action, .is_post = true},
    {"api/trace", route_record, .is_post = true},
    {"trace.svg", route_chart, .format = ESI_CHART_SVG, .content_type = "image/svg+xml"},
    {"trace.json", route_chart, .format = ESI_CHART_PERFETTO, .content_type = "application/json"},
    {"trace.mmd", route_chart, .format = ESI_CHART_MERMAID},
    {"trace.txt", route_chart, .format = ESI_CHART_TEXT},
    {"metrics", route_metrics, .content_type = "text/plain; version=0.0.4; charset=utf-8"},
    {0},
};

unsigned esi_routes_answer(struct esi_routes *routes, struct esi_http_request *request)
{
    const char *path = *request->path ? request->path : "index.html";
    for (const struct route *route = route_table; route->path; route++)
        if (route->is_post == request->is_post && strcmp(path, route->path) == 0)
            return route->answer(routes, route, request);
    for (const struct esi_asset *asset = esi_assets; asset->name; asset++)
        if (!request->is_post && strcmp(path, asset->name) == 0) {
            request->content_type = asset->content_type;
            /* The stream remembers an error. */
            (void)fwrite(asset->bytes, 1, asset->size_bytes, request->response);
            return MHD_HTTP_OK;
        }
    return esi_http_refuse(request, MHD_HTTP_NOT_FOUND,
                           "The dashboard has nothing for this method and path.");
}

void esi_routes_init(struct esi_routes *routes, const struct esi_target_options *options,
                     const char *pid_file, bool has_actions)
{
    *routes = (struct esi_routes){
        .has_actions = has_actions,
        .pages.period_min_ms = PAGES_PERIOD_MS,
        .doctor.period_min_ms = DOCTOR_PERIOD_MS,
        .trace_lock = PTHREAD_MUTEX_INITIALIZER,
    };
    esi_source_init(&routes->pages.source, options, pid_file);
    esi_source_init(&routes->doctor.source, options, pid_file);
    esi_source_init(&routes->tracer.source, options, pid_file);
    esi_source_init(&routes->scraper, options, pid_file);
}

void esi_routes_fini(struct esi_routes *routes)
{
    json_decref(routes->trace);
    pthread_mutex_destroy(&routes->trace_lock);
    esi_source_fini(&routes->scraper);
    esi_cache_fini(&routes->tracer);
    esi_cache_fini(&routes->doctor);
    esi_cache_fini(&routes->pages);
}
