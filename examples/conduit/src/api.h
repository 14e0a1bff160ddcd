/* api.h - how the routes read, query and respond. A call that fails responds with an error, and does not return. */
#ifndef API_H
#define API_H

#include <engset.h>
#include <engset/http.h>
#include <engset/sql.h>
#include <jansson.h>

/* ---- the request ---- */

/* Returns a field of the JSON body, or NULL if it is missing or null. Dots in `path` lead into nested objects. */
json_t *api_optional(es_http *request, const char *path, json_type type);

/* Return a field that is a string of `min` to `max` bytes. If it is missing, the second returns NULL. */
const char *api_string(es_http *request, const char *path, size_t min, size_t max);
const char *api_optional_string(es_http *request, const char *path, size_t min, size_t max);

/* Returns `text` as a number from 0 to `max`. `what` names it in the error. */
int64_t api_integer(es_http *request, const char *what, const char *text, int64_t max);

/* Returns the time until the request exceeds request_ms. */
int64_t api_time_left_ms(es_http *request);

/* ---- the database ---- */

extern const es_behaviour database;

/* Returns the rows of one statement. The further arguments are bound to $1, $2 and so on. */
#define api_query(request, sql, ...) api_run((request), (sql), es_lend(ES_LIST(__VA_ARGS__)))
es_term api_run(es_http *request, const char *sql, es_term parameters);

/* Parameters for api_query(): a string that may be NULL, and the current time. */
es_term api_nullable(const char *text);
es_term api_now(void);

/* Returns the only one of `rows`. If there is none, it responds with 404: there is no such `what`. */
es_term api_row(es_http *request, es_term rows, const char *what);

/* For ES_HTTP(). */
void api_after(es_http *request, int status);
bool api_probe(void);

/* ---- the response ---- */

/* Return a column as a JSON string. The first returns null for NULL. */
json_t *api_text_column(es_term row, const char *name);
json_t *api_time_column(es_term row, const char *name);

/* Returns an array with the result of `convert` for each of `rows`. */
json_t *api_array(es_term rows, json_t *(*convert)(es_term row));

ES_NORETURN void api_reply(es_http *request, int status, const json_t *body);

/* Responds with {"errors": {"body": [Text]}}. */
ES_NORETURN void api_reject(es_http *request, int status, const char *format, ...)
    __attribute__((format(printf, 3, 4)));

#endif
