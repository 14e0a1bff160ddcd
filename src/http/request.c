/* request.c - the functions by which a handler reads the head of its request. Each decodes only what is asked for. */
#include "http/request.h"

#include "http/fields.h"
#include "http/route.h"
#include "listener/protocol.h"

static const char *request_decode(es_bin text, char plus)
{
    char *decoded = es_alloc(text.size + 1);
    esi_http_decode(text, plus, decoded);
    return decoded;
}

const char *es_http_method(es_http *r)
{
    if (!r->method)
        r->method = esi_http_copy(r->head.method);
    return r->method;
}

const char *es_http_path(es_http *r)
{
    if (!r->path)
        r->path = request_decode(r->head.path, '+');
    return r->path;
}

const char *es_http_param(es_http *r, const char *name)
{
    es_bin value = {NULL, 0};
    if (!r->route || !esi_http_route_matches(r->route->pattern, r->head.path, name, &value) || !value.data)
        return NULL;
    return request_decode(value, '+');
}

const char *es_http_query(es_http *r, const char *name)
{
    es_bin value;
    if (!name)
        return esi_http_copy(r->head.query);
    return esi_http_find_pair(r->head.query, name, &value) ? request_decode(value, ' ') : NULL;
}

const char *const *es_http_query_values(es_http *r, const char *name)
{
    if (!r->query) {
        r->query = es_alloc(sizeof *r->query);
        esi_http_fields_parse(r->query, r->head.query);
    }
    return esi_http_fields_all(r->query, name);
}

const char *es_http_header(es_http *r, const char *name)
{
    const es_bin key = esi_http_text(name);
    if (r->head.host.data && esi_http_is(key, "Host")) /* RFC 9112, section 3.2.2 */
        return esi_http_copy(r->head.host);
    size_t size = 0;
    for (es_bin lines = r->head.lines, value; esi_http_find_header(&lines, key, &value);)
        size += value.size + strlen(", ");
    if (size == 0)
        return NULL;
    char *joined = es_alloc(size), *to = joined;
    for (es_bin lines = r->head.lines, value; esi_http_find_header(&lines, key, &value);) {
        if (to > joined)
            to = stpcpy(to, ", ");
        to = mempcpy(to, value.data, value.size);
    }
    return joined;
}

const char *es_http_cookie(es_http *r, const char *name)
{
    const es_bin key = esi_http_text("Cookie");
    for (es_bin lines = r->head.lines, cookies, value; esi_http_find_header(&lines, key, &cookies);)
        if (esi_http_find_cookie(cookies, name, &value))
            return esi_http_has_zero(value) ? NULL : request_decode(value, '+');
    return NULL;
}

es_address es_http_peer(es_http *r)
{
    return r->start.peer;
}

const char *es_http_scheme(es_http *r)
{
    return r->start.is_encrypted ? "https" : "http";
}

int64_t es_http_deadline_ns(es_http *r)
{
    if (r->start.deadline_ns == INT64_MAX)
        return ES_INFINITY;
    return esi_deadline_after_debugger(r->start.deadline_ns, r->start.limits.request_ms);
}

/* The clock would not do: a handler that skips its work could then still respond before the connection's timer. */
bool es_http_is_late(es_http *r)
{
    (void)r;
    return esi_is_revocable(es_self());
}
