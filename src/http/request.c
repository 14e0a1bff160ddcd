/* request.c - the functions by which a route reads its request. Each decodes or copies only what is asked for. */
#include "http/request.h"

#include <stdio.h>
#include "http/route.h"

static const char *request_copy(es_bin text)
{
    return memcpy(es_alloc(text.size + 1), text.data, text.size);
}

static const char *request_decode(es_bin text, char plus)
{
    char *decoded = es_alloc(text.size + 1);
    esi_http_decode(text, plus, decoded);
    return decoded;
}

/* ---- the head ---- */

const char *es_http_method(es_http *r)
{
    if (!r->method)
        r->method = request_copy(r->head.method);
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

static const char *request_find_pair(es_bin pairs, const char *name)
{
    es_bin value;
    if (!name)
        return request_copy(pairs);
    return esi_http_find_pair(pairs, name, &value) ? request_decode(value, ' ') : NULL;
}

const char *es_http_query(es_http *r, const char *name)
{
    return request_find_pair(r->head.query, name);
}

const char *es_http_header(es_http *r, const char *name)
{
    if (r->head.host.data && esi_http_is(esi_http_text(name), "Host")) /* RFC 9112, section 3.2.2 */
        return request_copy(r->head.host);
    size_t size = 0;
    for (es_bin lines = r->head.lines, key, value; esi_http_next_header(&lines, &key, &value);)
        size += esi_http_is(key, name) ? value.size + strlen(", ") : 0;
    if (size == 0)
        return NULL;
    char *joined = es_alloc(size), *to = joined;
    for (es_bin lines = r->head.lines, key, value; esi_http_next_header(&lines, &key, &value);)
        if (esi_http_is(key, name))
            to = mempcpy(to > joined ? stpcpy(to, ", ") : to, value.data, value.size);
    return joined;
}

const char *es_http_cookie(es_http *r, const char *name)
{
    for (es_bin lines = r->head.lines, key, cookies, value; esi_http_next_header(&lines, &key, &cookies);)
        if (esi_http_is(key, "Cookie") && esi_http_find_cookie(cookies, name, &value))
            return esi_http_has_zero(value) ? NULL : request_decode(value, '+');
    return NULL;
}

es_address es_http_peer(es_http *r)
{
    return r->start.peer;
}

int64_t es_http_deadline_ns(es_http *r)
{
    return r->start.deadline_ns == INT64_MAX ? ES_INFINITY : r->start.deadline_ns;
}

/* ---- the body ---- */

static int64_t request_client_deadline(const es_http *r)
{
    return r->start.limits.client_ms == ES_INFINITY ? INT64_MAX
                                                    : es_deadline_in_ms(r->start.limits.client_ms);
}

/* Returns how many bytes `unread` has now. 0: the body is at its end. */
static size_t request_fill(es_http *r, int64_t deadline_ns)
{
    if (r->unread.size == 0 && r->start.unread_bytes != 0)
        esi_http_command(r, es_lend(ES_TUPLE(read_, deadline_ns)));
    return r->unread.size;
}

static void request_take(es_http *r, void *buffer, size_t size)
{
    if (size > 0)
        memcpy(buffer, r->unread.data, size);
    r->unread = es_bytes(r->unread.data + size, r->unread.size - size);
}

size_t es_http_read(es_http *r, void *buffer, size_t size)
{
    const size_t available = request_fill(r, request_client_deadline(r));
    size = size < available ? size : available;
    request_take(r, buffer, size);
    return size;
}

/* A second answer would be a crash of the version, which a client must not be able to cause. */
static ES_NORETURN void request_refuse(es_http *r, int status, const char *text)
{
    if (r->has_begun)
        es_exit(es_am_shutdown);
    es_http_refuse(r, status, "%s", text);
}

static void request_check_size(es_http *r, uint64_t size)
{
    char text[64];
    if (size <= r->start.limits.body_bytes_max)
        return;
    snprintf(text, sizeof text, "the body has more than %zu bytes", r->start.limits.body_bytes_max);
    request_refuse(r, 413, text);
}

/* The memory grows with the bytes that have come, and not by what the client announces. */
es_bin es_http_body(es_http *r)
{
    if (r->body.data)
        return r->body;
    if (r->start.unread_bytes > 0)
        request_check_size(r, (uint64_t)r->start.unread_bytes);
    const int64_t deadline_ns = request_client_deadline(r);
    size_t size = 0, capacity = r->unread.size;
    uint8_t *bytes = es_alloc(capacity + 1);
    for (size_t more; (more = request_fill(r, deadline_ns)) > 0; size += more) {
        request_check_size(r, size + more);
        if (size + more > capacity) {
            capacity = 2 * size + more;
            bytes = es_realloc(bytes, capacity + 1);
        }
        request_take(r, bytes + size, more);
    }
    r->body = es_bytes(bytes, size);
    return r->body;
}

const char *es_http_form(es_http *r, const char *name)
{
    es_bin type = esi_http_text(es_http_header(r, "Content-Type") ?: "");
    if (!esi_http_is(esi_http_trim(esi_http_split(&type, ';')), "application/x-www-form-urlencoded"))
        request_refuse(r, 415, "the body must be application/x-www-form-urlencoded");
    const es_bin body = es_http_body(r);
    if (esi_http_has_zero(body))
        request_refuse(r, 400, "the form has a zero byte");
    return request_find_pair(body, name);
}
