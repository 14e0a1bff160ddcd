/* api.h - how the routes read, query and respond. A function that returns false has responded with an error, so
 * its caller returns. */
#ifndef API_H
#define API_H

#include <engset.h>
#include <engset/http.h>
#include <engset/sql.h>
#include <jansson.h>

/* ---- the request ---- */

/* Finds a field of the JSON body, which the request owns. It writes NULL if the field is missing or null. Dots
 * in `path` lead into nested objects. */
ES_CHECKED bool api_optional(es_http *request, const char *path, json_type type, json_t **out);

/* Find a field that is a string of `min` to `max` bytes. If it is missing, the second writes NULL. */
ES_CHECKED bool api_string(es_http *request, const char *path, size_t min, size_t max, const char **out);
ES_CHECKED bool api_optional_string(es_http *request, const char *path, size_t min, size_t max,
                                    const char **out);

/* Converts `text` to a number from 0 to `max`. `what` names it in the error. */
ES_CHECKED bool api_integer(es_http *request, const char *what, const char *text, int64_t max, int64_t *out);

/* Returns the time until the request exceeds request_ms, or 0 afterwards. Without a limit it is a day. */
int64_t api_time_left_ms(es_http *request);

/* ---- the database ---- */

extern const es_behaviour database;

/* Run one statement. The further arguments are bound to $1, $2 and so on. api_fetch() also writes the rows, which
 * last until the request ends. After an error response they run nothing but ROLLBACK. */
#define api_query(request, sql, ...)       api_run((request), (sql), es_lend(ES_LIST(__VA_ARGS__)), NULL)
#define api_fetch(request, rows, sql, ...) api_run((request), (sql), es_lend(ES_LIST(__VA_ARGS__)), (rows))
ES_CHECKED bool api_run(es_http *request, const char *sql, es_term parameters, es_term *rows);

/* As api_fetch(), for one row. If there is none, it responds with 404: there is no such `what`. */
#define api_fetch_row(request, row, what, sql, ...) \
    api_run_for_row((request), (what), (sql), es_lend(ES_LIST(__VA_ARGS__)), (row))
ES_CHECKED bool api_run_for_row(es_http *request, const char *what, const char *sql, es_term parameters,
                                es_term *row);

/* Parameters for a statement: a string that may be NULL, and the current time. */
es_term api_nullable(const char *text);
es_term api_now(void);

/* For ES_HTTP(). */
bool api_probe(void);

/* ---- the response ---- */

/* Return a column as a new JSON string. The first returns null for NULL. */
json_t *api_text_column(es_term row, const char *name);
json_t *api_time_column(es_term row, const char *name);

/* Returns a new array with the result of `convert` for each of `rows`. */
json_t *api_array(es_term rows, json_t *(*convert)(es_term row));

/* Takes the reference to `value`, and returns its text, which lasts until the request ends. */
char *api_dump(json_t *value);

/* Responds with `body`, and takes the reference to it. */
void api_reply(es_http *request, int status, json_t *body);

/* Responds with {"errors": {"body": [Text]}}. api_reject() is also false: for `return api_reject(...);`. */
void api_error(es_http *request, int status, const char *format, ...) __attribute__((format(printf, 3, 4)));
#define api_reject(request, ...) (api_error((request), __VA_ARGS__), false)

#endif
