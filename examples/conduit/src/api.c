/* api.c - the helpers of the template http, adapted to the statuses and formats of the RealWorld API. */
#include "api.h"

#include <stdarg.h>
#include <time.h>

/* ---- the request ---- */

static void body_free(void *body)
{
    json_decref(body);
}

/* The first call parses the body. The request's process owns the result, and frees it even after a crash. */
static ES_CHECKED bool body_parse(es_http *request, json_t **out)
{
    static const char key[] = "body";
    *out = es_get_specific(key);
    if (*out)
        return true;
    es_bin text;
    if (es_http_try_body(request, &text) != ES_OK)
        return false;
    json_error_t error;
    *out = json_loadb((const char *)text.data, text.size, JSON_REJECT_DUPLICATES, &error);
    if (!*out)
        return api_reject(request, 422, "the body is not JSON: %s", error.text);
    es_must(es_own(*out, body_free));
    es_must(es_set_specific(key, *out));
    return true;
}

bool api_optional(es_http *request, const char *path, json_type type, json_t **out)
{
    json_t *value;
    if (!body_parse(request, &value))
        return false;
    *out = NULL;
    char *names = memcpy(es_alloc(strlen(path) + 1), path, strlen(path) + 1);
    while (names) {
        if (!json_is_object(value))
            return api_reject(request, 422, "%s must be a field of an object", path);
        value = json_object_get(value, strsep(&names, "."));
        if (!value || json_is_null(value))
            return true;
    }
    if (json_typeof(value) != type)
        return api_reject(request, 422, "%s has the wrong type", path);
    *out = value;
    return true;
}

bool api_optional_string(es_http *request, const char *path, size_t min, size_t max, const char **out)
{
    json_t *value;
    if (!api_optional(request, path, JSON_STRING, &value))
        return false;
    const size_t size = json_string_length(value);
    if (value && (size < min || size > max))
        return api_reject(request, 422, "%s must have %zu to %zu bytes", path, min, max);
    *out = json_string_value(value);
    return true;
}

bool api_string(es_http *request, const char *path, size_t min, size_t max, const char **out)
{
    if (!api_optional_string(request, path, min, max, out))
        return false;
    return *out ? true : api_reject(request, 422, "%s is missing", path);
}

bool api_integer(es_http *request, const char *what, const char *text, int64_t max, int64_t *out)
{
    const bool is_integer = es_bin_to_int64(es_bytes(text, strlen(text)), out);
    if (!is_integer || *out < 0 || *out > max)
        return api_reject(request, 422, "%s must be an integer from 0 to %lld", what, (long long)max);
    return true;
}

int64_t api_time_left_ms(es_http *request)
{
    const int64_t deadline_ns = es_http_deadline_ns(request);
    if (deadline_ns == ES_INFINITY)
        return 24 * 3600 * 1000;
    const int64_t left_ms = (deadline_ns - es_now_ns()) / 1000000;
    return left_ms > 0 ? left_ms : 0;
}

/* ---- the database ---- */

/* The request times out just before its query, so that the timeout counts against a version on trial. Each
 * statement of a late route gets a second. The database's error may quote the data of others, so only the log gets it. */
bool api_run(es_http *request, const char *sql, es_term parameters, es_term *rows)
{
    const int64_t left_ms = api_time_left_ms(request);
    if (es_http_status(request) >= 400 && strncasecmp(sql, "ROLLBACK", strlen("ROLLBACK")) != 0)
        return false;
    const es_err error = es_sql_run(&database, left_ms > 0 ? left_ms + 100 : 1000, sql, parameters, rows);
    if (error == ES_ERANGE)
        return api_reject(request, 422, "a value does not fit into the database");
    if (error == ES_EEXIST)
        return api_reject(request, 422, "this conflicts with the stored data");
    if (error == ES_EFULL || error == ES_EBUSY || error == ES_ETIMEOUT || error == ES_ECLOSED)
        return api_reject(request, 504, "the database is not available");
    es_must(error);
    return true;
}

bool api_run_for_row(es_http *request, const char *what, const char *sql, es_term parameters, es_term *row)
{
    es_term rows;
    if (!api_run(request, sql, parameters, &rows))
        return false;
    return es_match(rows, ES_LIST(row)) ? true : api_reject(request, 404, "there is no such %s", what);
}

es_term api_nullable(const char *text)
{
    return text ? es_keep(text) : es_keep(ES_SQL_NULL);
}

es_term api_now(void)
{
    return es_keep(ES_SQL_TIME(es_wall_ms() * 1000));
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

char *api_dump(json_t *value)
{
    char *dump = json_dumps(value, JSON_COMPACT);
    json_decref(value);
    if (!dump)
        es_exit("there is no memory for a JSON text");
    const size_t size = strlen(dump) + 1;
    char *text = memcpy(es_alloc(size), dump, size);
    free(dump);
    return text;
}

void api_reply(es_http *request, int status, json_t *body)
{
    es_http_respond(request, status, "application/json; charset=utf-8", api_dump(body));
}

/* The text may quote invalid UTF-8 from the client, which es_sql_to_json() replaces. */
void api_error(es_http *request, int status, const char *format, ...)
{
    char text[256];
    va_list values;
    va_start(values, format);
    vsnprintf(text, sizeof text, format, values);
    va_end(values);
    const char *body = es_sql_to_json(ES_MAP("errors", ES_MAP("body", ES_LIST(text))));
    es_http_respond(request, status, "application/json; charset=utf-8", body);
}
