/* routes.c - the API: its tables, routes and queries. Replace them with yours.
 *
 * Each request runs in its own process, which exits with the response: no code after a reply or a failed call runs.
 * The exit frees its rows and JSON values, and in a guarded build what it has from malloc() and fopen(). So a route
 * frees nothing, and must keep none of that in a static variable. Two cases need a line of code:
 *
 *     if (fd >= 0) es_must(es_own_fd(fd));      // a descriptor from open() or socket(): the exit now closes it
 *     ES_UNOWNED { cache = strdup(text); }      // memory that must outlive the request; rows and JSON cannot */
#include "api.h"

/* Each migration runs once, at a start or an upgrade. To change the tables, add one with the next number. */
ES_SQL(database, .setting = "database", .size = 16, .queue_limit = 1000,
       ES_MIGRATIONS({1,
                      .sqlite = "CREATE TABLE IF NOT EXISTS items (id INTEGER PRIMARY KEY AUTOINCREMENT,"
                                " name TEXT NOT NULL UNIQUE, price INTEGER NOT NULL)",
                      .postgres = "CREATE TABLE IF NOT EXISTS items (id BIGSERIAL PRIMARY KEY,"
                                  " name TEXT NOT NULL UNIQUE, price BIGINT NOT NULL)"}));

/* Runs `sql` with the name and the price of the body, and `id` unless that is NULL. */
static es_term item_write(es_http *request, const char *sql, const int64_t *id)
{
    enum { NAME_BYTES_MAX = 100 };
    const char *name = json_string_value(api_field(request, "name", JSON_STRING));
    const int64_t price = json_integer_value(api_field(request, "price", JSON_INTEGER));
    if (!*name || strlen(name) > NAME_BYTES_MAX)
        es_http_refuse(request, 400, "name must have 1 to %d bytes", NAME_BYTES_MAX);
    if (price < 0)
        es_http_refuse(request, 400, "price must not be negative");
    return id ? api_query(request, sql, name, price, *id) : api_query(request, sql, name, price);
}

static void item_reply(es_http *request, int status, es_term rows)
{
    es_term item;
    if (!es_match(rows, ES_LIST(&item)))
        es_http_refuse(request, 404, "there is no such item");
    api_reply(request, status, item);
}

/* Gives up to 100 items. ?after=ID gives the next ones. */
static void items_list(es_http *request)
{
    const int64_t id = api_integer(request, "after", es_http_query(request, "after") ?: "0");
    const char *sql = "SELECT id, name, price FROM items WHERE id > $1 ORDER BY id LIMIT 100";
    api_reply(request, 200, api_query(request, sql, id));
}

/* The body is {"price": {"min": 1, "max": 5}}, in which each field is optional. */
static void items_search(es_http *request)
{
    const json_t *min = api_optional(request, "price.min", JSON_INTEGER);
    const json_t *max = api_optional(request, "price.max", JSON_INTEGER);
    const int64_t lowest = min ? json_integer_value(min) : 0;
    const int64_t highest = max ? json_integer_value(max) : INT64_MAX;
    const char *sql = "SELECT id, name, price FROM items WHERE price BETWEEN $1 AND $2 ORDER BY id LIMIT 100";
    api_reply(request, 200, api_query(request, sql, lowest, highest));
}

static void items_create(es_http *request)
{
    const char *sql = "INSERT INTO items (name, price) VALUES ($1, $2) RETURNING id, name, price";
    item_reply(request, 201, item_write(request, sql, NULL));
}

static void item_get(es_http *request)
{
    const int64_t id = api_integer(request, "the id", es_http_param(request, "id"));
    item_reply(request, 200, api_query(request, "SELECT id, name, price FROM items WHERE id = $1", id));
}

static void item_put(es_http *request)
{
    const int64_t id = api_integer(request, "the id", es_http_param(request, "id"));
    const char *sql = "UPDATE items SET name = $1, price = $2 WHERE id = $3 RETURNING id, name, price";
    item_reply(request, 200, item_write(request, sql, &id));
}

static void item_delete(es_http *request)
{
    const int64_t id = api_integer(request, "the id", es_http_param(request, "id"));
    item_reply(request, 200,
               api_query(request, "DELETE FROM items WHERE id = $1 RETURNING id, name, price", id));
}

/* For a probe that restarts the service, as a dead lock requires. It needs no database, which a restart
 * would not repair. */
static void live_get(es_http *request)
{
    es_http_reply(request, es_node_needs_restart() ? 503 : 204, NULL, "");
}

/* For a load balancer. The query answers with 503 if the database does not. */
static void health_get(es_http *request)
{
    api_query(request, "SELECT 1");
    api_reply(request, 200, ES_MAP("status", "ok"));
}

/* For Prometheus. Each client can read it, so let the proxy in front of the service refuse this path. */
static void metrics_get(es_http *request)
{
    const char *text = es_metrics_text();
    if (!text)
        es_http_refuse(request, 503, "%s", es_last_detail());
    es_http_reply(request, 200, "text/plain; version=0.0.4; charset=utf-8", text);
}

ES_HTTP(web, .listener = {.address = "127.0.0.1:8080", .setting = "listen", .socket_name = "web"},
        .keep_alive_ms = 75000, /* longer than the 60 s of common load balancers */
        .owns_allocations = GUARDED, .except_descriptors = true, /* see the Makefile */
        .reads_settings = true, .has_json_errors = true, .after = api_after, .probe = api_probe,
        ES_ROUTES({"GET /live", live_get}, {"GET /health", health_get}, {"GET /metrics", metrics_get},
                  {"GET /items", items_list}, {"POST /items", items_create}, {"GET /items/{id}", item_get},
                  {"PUT /items/{id}", item_put}, {"DELETE /items/{id}", item_delete},
                  {"POST /search", items_search}));
