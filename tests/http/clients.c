/* clients.c - the application of test_clients.py: files behind a login, and events for other origins. */
#include <engset.h>
#include <engset/http.h>

static es_answer watcher_init(int *self, es_term args)
{
    (void)self, (void)args;
    return es_stop(es_am_normal);
}
ES_SERVER(watcher_server, int, .init = watcher_init);

static void socket_get(es_http *request)
{
    es_http_respond_websocket(request, &watcher_server, 0);
}

static void events_get(es_http *request)
{
    es_http_respond_events(request, &watcher_server, 0);
}

static void asset_get(es_http *request)
{
    es_http_add_header(request, "cache-control", "max-age=31536000");
    es_http_add_header(request, "Vary", "Accept-Encoding");
    es_http_add_header(request, "Content-Encoding", "gzip");
    es_http_add_header(request, "Content-Disposition", "attachment");
    es_http_add_header(request, "Expires", "Fri, 01 Jan 2100 00:00:00 GMT");
    es_http_set_cookie(request, "seen", "1", 60);
    es_http_respond_file(request, es_http_query(request, "folder") ?: "public",
                         es_http_query(request, "name"));
}

static void file_get(es_http *request)
{
    const bool takes_whole = es_http_query(request, "whole") != NULL;
    es_http_respond_file(request, "public",
                         takes_whole ? es_http_path(request) : es_http_param(request, "path"));
}

static void site_before(es_http *request)
{
    if (strncmp(es_http_path(request), "/a/private/", strlen("/a/private/")) == 0)
        es_http_error(request, 401, "log in first");
}

static void site_after(es_http *request, int status)
{
    (void)status;
    if (es_http_query(request, "cors"))
        es_http_add_header(request, "access-control-allow-origin", "own");
}

ES_HTTP(with_slash, .listener = {.address = "127.0.0.1:0"}, .origins = "https://a.example/");
ES_HTTP(with_comma, .listener = {.address = "127.0.0.1:0"},
        .origins = "https://a.example, https://b.example");
ES_HTTP(with_star, .listener = {.address = "127.0.0.1:0"}, .origins = "https://*.example");
ES_HTTP(with_host, .listener = {.address = "127.0.0.1:0"}, .origins = "a.example");
ES_HTTP(with_hidden, .listener = {.address = "127.0.0.1:0"},
        ES_ROUTES({"GET /users/{id}", file_get}, {"GET /users/me", file_get}));

/* Answers 204 if none of them starts. */
static void wrong_get(es_http *request)
{
    const es_behaviour *const sites[] = {&with_slash, &with_comma, &with_star, &with_host, &with_hidden};
    for (size_t i = 0; i < sizeof sites / sizeof(const es_behaviour *); i++)
        if (!es_pid_is_none(es_start(sites[i], 0))) {
            es_http_error(request, 409, "%s has started", sites[i]->name);
            return;
        }
    es_http_respond(request, 204, NULL, "");
}

static const es_http_route routes[] = {
    {"GET /socket", socket_get}, {"GET /events", events_get},  {"GET /asset", asset_get},
    {"GET /wrong", wrong_get},   {"GET /{path...}", file_get}, {NULL, NULL},
};

ES_HTTP(web, .listener = {.setting = "listen"}, .routes = routes, .request_ms = ES_INFINITY,
        .before = site_before, .after = site_after, .origins = "https://friend.example  null file://");
ES_HTTP(other, .listener = {.setting = "other"}, .routes = routes, .request_ms = ES_INFINITY,
        .client_ms = ES_INFINITY, .origins = "* https://friend.example");

ES_SUPERVISOR(root, ES_CHILDREN({.id = "web", ES_START(web)},
                                {.id = "other", ES_START(other), .shutdown_ms = ES_INFINITY}));
ES_APPLICATION(site, .version = "1", .supervisor = &root);
