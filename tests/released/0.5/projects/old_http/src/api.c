/* api.c - reads JSON bodies, runs queries, and decides which error gets which status. */
#include "api.h"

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
        es_http_refuse(request, 400, "the body is not JSON: %s", error.text);
    es_must(es_set_specific(key, body));
    return body;
}

static bool value_has_type(const json_t *value, json_type type)
{
    if (type == JSON_REAL)
        return json_is_number(value);
    if (type == JSON_TRUE)
        return json_is_boolean(value);
    return json_typeof(value) == type;
}

json_t *api_optional(es_http *request, const char *path, json_type type)
{
    char *names = memcpy(es_alloc(strlen(path) + 1), path, strlen(path) + 1);
    json_t *value = body_parse(request);
    while (names) {
        if (!json_is_object(value))
            es_http_refuse(request, 400, "%s must be a field of an object", path);
        value = json_object_get(value, strsep(&names, "."));
        if (!value || json_is_null(value))
            return NULL;
    }
    if (!value_has_type(value, type))
        es_http_refuse(request, 400, "%s has the wrong type", path);
    return value;
}

json_t *api_field(es_http *request, const char *path, json_type type)
{
    json_t *value = api_optional(request, path, type);
    if (!value)
        es_http_refuse(request, 400, "%s is missing", path);
    return value;
}

es_term api_nullable(const char *text)
{
    return text ? es_keep(text) : es_keep(ES_SQL_NULL);
}

int64_t api_integer(es_http *request, const char *what, const char *text)
{
    const json_t *number = json_loads(text, JSON_DECODE_ANY, NULL);
    if (!json_is_integer(number))
        es_http_refuse(request, 400, "%s must be an integer", what);
    return json_integer_value(number);
}

/* The request's time ends just before that of the query, so that it counts against a version on trial. The
 * database's own words may show data of others, so only the log gets them. */
es_term api_run(es_http *request, const char *sql, es_term parameters)
{
    const int64_t left_ms = (es_http_deadline_ns(request) - es_now_ns()) / 1000000;
    es_term rows = es_nil();
    const es_err error = es_sql_run(&database, (left_ms > 0 ? left_ms : 0) + 100, sql, parameters, &rows);
    if (error == ES_ERANGE)
        es_http_refuse(request, 400, "a value does not fit into the database");
    if (error == ES_EEXIST)
        es_http_refuse(request, 409, "this conflicts with the data that are stored");
    if (error == ES_EFULL)
        es_http_refuse(request, 503, "too many requests wait for the database");
    if (error == ES_EBUSY || error == ES_ETIMEOUT || error == ES_ECLOSED)
        es_http_refuse(request, 503, "the database is not available");
    es_must(error);
    return rows;
}

/* A refusal rolls its transaction back. A success without COMMIT would lose data, so it becomes an error. */
void api_after(es_http *request, int status)
{
    if (es_sql_is_in_transaction(&database) && status < 400)
        es_exit("the route has not ended its transaction");
    if (es_sql_is_in_transaction(&database))
        api_query(request, "ROLLBACK");
}

bool api_probe(void)
{
    return es_sql_ping(&database, 1000) == ES_OK;
}
