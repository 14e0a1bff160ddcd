/* web_sql.c - how many requests with queries do libengset-http and libengset-sql serve? The routes follow the database
 * tests of TechEmpower. scripts/bench-http measures it beside ../peers/go/sql/main.go. */
#include <engset.h>
#include <engset/http.h>
#include <engset/sql.h>

/* The keys do not fit in 16 bits. */
enum { FIRST_ID = 100001, ROWS = 10000, QUERIES = 20, TIMEOUT_MS = 30000, STRIDE = 7919 };

ES_SQL(database, .address = "world.db", .setting = "database");

static int64_t id_draw(void)
{
    static _Atomic(int64_t) count;
    return count++ * STRIDE % ROWS + FIRST_ID;
}

static es_term row_read(int64_t id)
{
    es_term rows, row = es_none();
    es_must(es_sql_query(&database, TIMEOUT_MS, &rows, "SELECT id, number FROM world WHERE id = $1", id));
    es_get_cons(rows, &row, &rows);
    return row;
}

static void plaintext_get(es_http *request)
{
    es_http_respond(request, 200, "text/plain", "hello, world");
}

static void json_get(es_http *request)
{
    es_http_respond(request, 200, "application/json", es_sql_to_json(ES_MAP("message", "hello, world")));
}

static void query_get(es_http *request)
{
    es_http_respond(request, 200, "application/json", es_sql_to_json(row_read(id_draw())));
}

static void many_get(es_http *request)
{
    const bool updates = strcmp(es_http_param(request, "kind"), "updates") == 0;
    es_builder *list = es_builder_new();
    es_build_list(list);
    for (int i = 0; i < QUERIES; i++) {
        const int64_t id = id_draw();
        es_build(list, row_read(id));
        if (updates)
            es_must(es_sql_query(&database, TIMEOUT_MS, NULL, "UPDATE world SET number = $1 WHERE id = $2",
                                 id_draw(), id));
    }
    es_build_end(list);
    es_http_respond(request, 200, "application/json", es_sql_to_json(es_builder_finish(list)));
}

static void rows_get(es_http *request)
{
    es_term rows;
    es_must(es_sql_query(&database, TIMEOUT_MS, &rows,
                         "SELECT id, number FROM world WHERE id > $1 ORDER BY id LIMIT 100",
                         (FIRST_ID + id_draw()) / 2));
    es_http_respond(request, 200, "application/json", es_sql_to_json(rows));
}

static void transaction_get(es_http *request)
{
    char name[32];
    es_term rows, row = es_none();
    snprintf(name, sizeof name, "item-%lld", (long long)id_draw());
    es_must(es_sql_query(&database, TIMEOUT_MS, NULL, "BEGIN"));
    es_must(es_sql_query(&database, TIMEOUT_MS, &rows, "SELECT id, number FROM items WHERE name = $1", name));
    es_must(es_sql_query(&database, TIMEOUT_MS, NULL, "UPDATE items SET number = $1 WHERE name = $2",
                         id_draw(), name));
    es_must(es_sql_query(&database, TIMEOUT_MS, NULL, "COMMIT"));
    es_get_cons(rows, &row, &rows);
    es_http_respond(request, 200, "application/json", es_sql_to_json(row));
}

ES_HTTP(web, .listener = {.setting = "listen"},
        ES_ROUTES({"GET /plaintext", plaintext_get}, {"GET /json", json_get}, {"GET /query", query_get},
                  {"GET /many/{kind}", many_get}, {"GET /rows", rows_get},
                  {"GET /transaction", transaction_get}));
ES_SUPERVISOR(root, ES_CHILDREN({.id = "database", ES_START(database)}, {.id = "web", ES_START(web)}));
ES_APPLICATION(bench, .supervisor = &root);
ES_APPLICATION_MAIN(bench);
