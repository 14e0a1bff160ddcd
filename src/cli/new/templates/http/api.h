/* api.h - how the routes read, query and answer. A call that fails ends the request, with the right status. */
#include <engset.h>
#include <engset/http.h>
#include <engset/sql.h>
#include <jansson.h>

extern const es_behaviour database, web;

/* Returns the field `name` of the body, which must be a JSON object with `count` fields. JSON_REAL stands for
 * each number, and JSON_TRUE for each boolean. */
json_t *api_field(es_http *request, size_t count, const char *name, json_type type);

/* Returns `text` as a number. `what` names it in the error. */
int64_t api_integer(es_http *request, const char *what, const char *text);

/* Returns the rows of one statement, as es_sql_query() does. */
#define api_query(request, sql, ...) api_run((request), (sql), es_lend(ES_LIST(__VA_ARGS__)))
es_term api_run(es_http *request, const char *sql, es_term parameters);

/* Answers with `x` as JSON: rows, a row, or a literal such as ES_MAP("status", "ok"). */
#define api_reply(request, status, x) \
    es_http_reply((request), (status), "application/json", ES_BINARY(es_sql_to_json(x), "\n"))

/* For ES_HTTP(). */
void api_after(es_http *request, int status);
bool api_probe(void);
