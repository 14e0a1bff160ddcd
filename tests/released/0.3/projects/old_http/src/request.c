/* request.c - the process of one request: finds its route, and ends with the answer. */
#include "request.h"
#include <stdarg.h>
#include <string.h>
#include <strings.h>
#include "reader.h"

void request_answer_text(const char *content_type, const char *text)
{
    if (strpbrk(content_type, "\r\n"))
        es_exit("the content type of the response has a line end");
    es_exit(ES_TUPLE(es_am_shutdown, ES_TUPLE(200, content_type, text, "")));
}

static _Noreturn void request_end(struct response response, const char *allowed_methods)
{
    const char *json =
        response.status == 204 ? "" : json_dumps(response.body, JSON_COMPACT | JSON_ENCODE_ANY);
    if (response.status < 200 || response.status > 599)
        es_exit("the status of the response is not from 200 to 599");
    if (!json)
        es_exit("the body of the response is NULL or not valid JSON");
    const char *line_end = *json ? "\n" : "";
    es_exit(ES_TUPLE(es_am_shutdown, ES_TUPLE(response.status, "application/json", ES_BINARY(json, line_end),
                                              allowed_methods)));
}

static struct response error_response(int status, const char *text)
{
    return (struct response){status, json_pack("{s:s}", "error", text)};
}

void request_refuse(int status, const char *format, ...)
{
    char text[256];
    va_list values;
    va_start(values, format);
    (void)vsnprintf(text, sizeof text, format, values); /* a long text is cut */
    va_end(values);
    /* The text may quote bytes of the client that are not UTF-8. */
    if (!json_string(text))
        for (char *byte = text; *byte; byte++)
            if ((unsigned char)*byte > 127)
                *byte = '?';
    request_end(error_response(status, text), "");
}

/* ---- reading the request ---- */

void request_unpack(const struct request *request, const char *format, ...)
{
    json_error_t error;
    json_t *body =
        json_loadb((const char *)request->body.data, request->body.size, JSON_REJECT_DUPLICATES, &error);
    if (!body)
        request_refuse(400, "the body is not JSON: %s", error.text);
    va_list targets;
    va_start(targets, format);
    const int result = json_vunpack_ex(body, &error, 0, format, targets);
    va_end(targets);
    if (result != 0 && json_error_code(&error) == json_error_invalid_format)
        es_exit(ES_TUPLE(format, error.text));
    if (result != 0)
        request_refuse(400, "the body has another form than expected: %s", error.text);
}

json_int_t request_integer(const char *what, const char *text)
{
    const json_t *number = json_loads(text, JSON_DECODE_ANY, NULL);
    if (!json_is_integer(number))
        request_refuse(400, "%s must be an integer", what);
    return json_integer_value(number);
}

static const char *pairs_find(es_term pairs, const char *name, int (*compare)(const char *, const char *))
{
    es_bin key, value;
    for (es_term pair; es_get_cons(pairs, &pair, &pairs);)
        if (es_match(pair, ES_TUPLE(&key, &value)) && compare((const char *)key.data, name) == 0)
            return (const char *)value.data;
    return NULL;
}

const char *request_header(const struct request *request, const char *name)
{
    return pairs_find(request->headers, name, strcasecmp);
}

const char *request_argument(const struct request *request, const char *name)
{
    return pairs_find(request->arguments, name, strcmp);
}

/* ---- finding the route ---- */

static char *path_decode(const char *path, size_t length)
{
    return url_decode(memcpy(es_alloc(length + 1), path, length), '+');
}

/* Also sets the segments of the request. `path` is not decoded yet, since %2F does not end a segment. */
static bool path_matches(struct request *request, const char *path, const char *pattern)
{
    for (int count = 0; *pattern; pattern++) {
        const size_t length = *pattern == '*' ? strcspn(path, "/") : 0;
        if (length > 0) {
            if (count == REQUEST_SEGMENTS_MAX)
                es_exit("a route has more * than REQUEST_SEGMENTS_MAX");
            request->segments[count++] = path_decode(path, length);
            path += length;
        } else {
            const bool is_separator = *path == '/';
            const char byte = url_next(&path);
            if (byte != *pattern || (byte == '/' && !is_separator))
                return false;
        }
    }
    return *path == '\0';
}

static _Noreturn void request_route(struct request *request, const char *path)
{
    const char *method = strcmp(request->method, "HEAD") == 0 ? "GET" : request->method;
    char allowed[100] = "";
    for (const struct route *route = routes; route->method; route++) {
        if (!path_matches(request, path, route->path))
            continue;
        if (strcmp(route->method, method) == 0)
            request_end(route->answer(request), "");
        const size_t used = strlen(allowed);
        const char *methods = strcmp(route->method, "GET") == 0 ? "GET, HEAD" : route->method;
        snprintf(allowed + used, sizeof allowed - used, "%s%s", used ? ", " : "", methods);
    }
    if (*allowed)
        request_end(error_response(405, "this path does not take this method"), allowed);
    request_refuse(404, "there is no such path");
}

void request_main(es_term message)
{
    struct request request = {0};
    es_bin method, path;
    if (!es_match(message,
                  ES_TUPLE(ES_TUPLE(&method, &path, &request.headers, &request.arguments, &request.body),
                           &request.deadline_ns)))
        es_exit(es_am_badarg);
    request.method = (const char *)method.data;
    request.path = path_decode((const char *)path.data, path.size);
    es_label("%s %s", request.method, request.path);
    request_route(&request, (const char *)path.data);
}
