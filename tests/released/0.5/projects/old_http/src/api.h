/* api.h - how the routes read, query and respond. A call that fails ends the request, with the right status. */
#include <engset.h>
#include <engset/http.h>
#include <engset/sql.h>
#include <jansson.h>

extern const es_behaviour database, web;

/* Returns a field of the JSON body. Dots in `path` lead into nested objects: "user.address.city". JSON_REAL accepts
 * any number, and JSON_TRUE both booleans. The body is parsed once, and fields that no route asks for are ignored. */
json_t *api_field(es_http *request, const char *path, json_type type);

/* As api_field(), but returns NULL if the field, or an object around it, is missing or null. */
json_t *api_optional(es_http *request, const char *path, json_type type);

/* Returns `text` as a parameter for api_query(). NULL becomes the NULL of SQL. */
es_term api_nullable(const char *text);

/* Returns `text` as a number. `what` names it in the error. */
int64_t api_integer(es_http *request, const char *what, const char *text);

/* Returns the rows of one statement, as es_sql_query() does. */
#define api_query(request, sql, ...) api_run((request), (sql), es_lend(ES_LIST(__VA_ARGS__)))
es_term api_run(es_http *request, const char *sql, es_term parameters);

/* Responds with `x` as JSON: rows, a row, or a literal such as ES_MAP("status", "ok"). */
#define api_reply(request, status, x) \
    es_http_reply((request), (status), "application/json", ES_BINARY(es_sql_to_json(x), "\n"))

/* For ES_HTTP(). */
void api_after(es_http *request, int status);
bool api_probe(void);
