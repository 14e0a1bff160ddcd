/* api.c - the helpers of the template http, adapted to the statuses and formats of the RealWorld API. */
#include "api.h"

#include <stdarg.h>
#include <time.h>

/* ---- the request ---- */

/* The first call parses the body, and stores the result in the request's process. */
static json_t *body_parse(es_http *request)
{
    static const char key[] = "body";
    json_t *body = es_get_specific(key);
    if (body)
        return body;
    const es_bin text = es_http_body(request);
    json_error_t error;
    body = json_loadb((const char *)text.data, text.size, JSON_REJECT_DUPLICATES, &error);
    if (!body)
        api_reject(request, 422, "the body is not JSON: %s", error.text);
    es_must(es_set_specific(key, body));
    return body;
}

json_t *api_optional(es_http *request, const char *path, json_type type)
{
    char *names = memcpy(es_alloc(strlen(path) + 1), path, strlen(path) + 1);
    json_t *value = body_parse(request);
    while (names) {
        if (!json_is_object(value))
            api_reject(request, 422, "%s must be a field of an object", path);
        value = json_object_get(value, strsep(&names, "."));
        if (!value || json_is_null(value))
            return NULL;
    }
    if (json_typeof(value) != type)
        api_reject(request, 422, "%s has the wrong type", path);
    return value;
}

const char *api_optional_string(es_http *request, const char *path, size_t min, size_t max)
{
    const json_t *value = api_optional(request, path, JSON_STRING);
    if (!value)
        return NULL;
    const size_t size = json_string_length(value);
    if (size < min || size > max)
        api_reject(request, 422, "%s must have %zu to %zu bytes", path, min, max);
    return json_string_value(value);
}

const char *api_string(es_http *request, const char *path, size_t min, size_t max)
{
    const char *text = api_optional_string(request, path, min, max);
    if (!text)
        api_reject(request, 422, "%s is missing", path);
    return text;
}

int64_t api_integer(es_http *request, const char *what, const char *text, int64_t max)
{
    const json_t *value = json_loads(text, JSON_DECODE_ANY, NULL);
    const int64_t number = json_integer_value(value);
    if (!json_is_integer(value) || number < 0 || number > max)
        api_reject(request, 422, "%s must be an integer from 0 to %lld", what, (long long)max);
    return number;
}

int64_t api_time_left_ms(es_http *request)
{
    const int64_t left_ms = (es_http_deadline_ns(request) - es_now_ns()) / 1000000;
    return left_ms > 0 ? left_ms : 0;
}

/* ---- the database ---- */

/* The request times out just before its query, so that the timeout counts against a version on trial. The
 * database's error message may quote the data of other users, so only the log gets it. */
es_term api_run(es_http *request, const char *sql, es_term parameters)
{
    const int64_t timeout_ms = api_time_left_ms(request) + 100;
    es_term rows = es_nil();
    const es_err error = es_sql_run(&database, timeout_ms, sql, parameters, &rows);
    if (error == ES_ERANGE)
        api_reject(request, 422, "a value does not fit into the database");
    if (error == ES_EEXIST)
        api_reject(request, 422, "this conflicts with the stored data");
    if (error == ES_EFULL || error == ES_EBUSY || error == ES_ETIMEOUT || error == ES_ECLOSED)
        api_reject(request, 503, "the database is not available");
    es_must(error);
    return rows;
}

es_term api_nullable(const char *text)
{
    return text ? es_keep(text) : es_keep(ES_SQL_NULL);
}

es_term api_now(void)
{
    return es_keep(ES_SQL_TIME(es_wall_ms() * 1000));
}

es_term api_row(es_http *request, es_term rows, const char *what)
{
    es_term row;
    if (!es_match(rows, ES_LIST(&row)))
        api_reject(request, 404, "there is no such %s", what);
    return row;
}

/* An error rolls its transaction back. A success without COMMIT would lose data, so it becomes an error. */
void api_after(es_http *request, int status)
{
    if (!es_sql_is_in_transaction(&database))
        return;
    if (status < 400)
        es_exit("the route has not ended its transaction");
    api_query(request, "ROLLBACK");
}

bool api_probe(void)
{
    return es_sql_ping(&database, 1000) == ES_OK;
}

/* ---- the response ---- */

json_t *api_text_column(es_term row, const char *name)
{
    const char *text = es_sql_string(row, name);
    return text ? json_string(text) : json_null();
}

/* Clients of this API expect the milliseconds even when they are zero. */
json_t *api_time_column(es_term row, const char *name)
{
    const int64_t time_ms = es_sql_int(row, name, 0) / 1000;
    const time_t time_s = time_ms / 1000;
    struct tm parts;
    gmtime_r(&time_s, &parts);
    char text[32];
    strftime(text, sizeof text, "%Y-%m-%dT%H:%M:%S", &parts);
    return json_sprintf("%s.%03dZ", text, (int)(time_ms % 1000));
}

json_t *api_array(es_term rows, json_t *(*convert)(es_term row))
{
    json_t *array = json_array();
    for (es_term row, rest = rows; es_get_cons(rest, &row, &rest);)
        json_array_append_new(array, convert(row));
    return array;
}

void api_reply(es_http *request, int status, const json_t *body)
{
    es_http_reply(request, status, "application/json; charset=utf-8", json_dumps(body, JSON_COMPACT));
}

/* The text may quote invalid UTF-8 from the client, which es_sql_to_json() replaces. */
void api_reject(es_http *request, int status, const char *format, ...)
{
    char text[256];
    va_list values;
    va_start(values, format);
    vsnprintf(text, sizeof text, format, values);
    va_end(values);
    const char *body = es_sql_to_json(ES_MAP("errors", ES_MAP("body", ES_LIST(text))));
    es_http_reply(request, status, "application/json; charset=utf-8", body);
}
