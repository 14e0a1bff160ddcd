/* routes.c - the API: its tables, routes and queries. Replace them with yours.
 *
 * Each request runs in a process of its own. If it crashes, its client gets 500. JSON values belong to that
 * process and are freed with it, so a route needs no json_decref(), and must keep none in a static variable. */
#include <string.h>
#include "database.h"

enum { NAME_BYTES_MAX = 100 };

/* These statements run at each new connection to the database, so they must do no harm when repeated. */
const struct schema schema = {
    .sqlite = "CREATE TABLE IF NOT EXISTS items ("
              "id INTEGER PRIMARY KEY AUTOINCREMENT, name TEXT NOT NULL UNIQUE, price INTEGER NOT NULL)",
    .postgres = "CREATE TABLE IF NOT EXISTS items ("
                "id BIGSERIAL PRIMARY KEY, name TEXT NOT NULL UNIQUE, price BIGINT NOT NULL)",
};

struct item {
    const char *name;
    json_int_t price;
};

static struct item item_from_body(const struct request *request)
{
    struct item item;
    request_unpack(request, "{s:s, s:I !}", "name", &item.name, "price", &item.price);
    if (!*item.name || strlen(item.name) > NAME_BYTES_MAX)
        request_refuse(400, "name must have 1 to %d bytes", NAME_BYTES_MAX);
    if (item.price < 0)
        request_refuse(400, "price must not be negative");
    return item;
}

static json_t *item_from_rows(json_t *rows)
{
    if (json_array_size(rows) == 0)
        request_refuse(404, "there is no such item");
    return json_array_get(rows, 0);
}

/* Gives up to 100 items. ?after=ID gives the next ones. */
static struct response items_list(struct request *request)
{
    const char *after = request_argument(request, "after");
    const json_int_t last_id = after ? request_integer("after", after) : 0;
    const char *sql = "SELECT id, name, price FROM items WHERE id > $1 ORDER BY id LIMIT 100";
    return (struct response){200, database_query(request, sql, last_id)};
}

static struct response items_create(struct request *request)
{
    const struct item item = item_from_body(request);
    const char *sql = "INSERT INTO items (name, price) VALUES ($1, $2) RETURNING id, name, price";
    return (struct response){201, item_from_rows(database_query(request, sql, item.name, item.price))};
}

static struct response item_get(struct request *request)
{
    const json_int_t id = request_integer("the id", request->segments[0]);
    const char *sql = "SELECT id, name, price FROM items WHERE id = $1";
    return (struct response){200, item_from_rows(database_query(request, sql, id))};
}

static struct response item_put(struct request *request)
{
    const json_int_t id = request_integer("the id", request->segments[0]);
    const struct item item = item_from_body(request);
    const char *sql = "UPDATE items SET name = $2, price = $3 WHERE id = $1 RETURNING id, name, price";
    return (struct response){200, item_from_rows(database_query(request, sql, id, item.name, item.price))};
}

static struct response item_delete(struct request *request)
{
    const json_int_t id = request_integer("the id", request->segments[0]);
    const char *sql = "DELETE FROM items WHERE id = $1 RETURNING id, name, price";
    return (struct response){200, item_from_rows(database_query(request, sql, id))};
}

/* For a load balancer. The query answers with 503 if the database does not. */
static struct response health_get(struct request *request)
{
    database_query(request, "SELECT 1");
    return (struct response){200, json_pack("{s:s}", "status", "ok")};
}

/* For Prometheus. Each client can read it, so let the proxy in front of the service refuse this path. */
static struct response metrics_get(struct request *request)
{
    const char *text = es_metrics_text();
    if (!text)
        request_refuse(503, "%s", es_last_detail());
    request_answer_text("text/plain; version=0.0.4; charset=utf-8", text);
}

const struct route routes[] = {
    {"GET", "/health", health_get},      {"GET", "/metrics", metrics_get},
    {"GET", "/items", items_list},       {"POST", "/items", items_create},
    {"GET", "/items/*", item_get},       {"PUT", "/items/*", item_put},
    {"DELETE", "/items/*", item_delete}, {0}, /* the end */
};
