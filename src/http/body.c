/* body.c - gets the body of a request from the connection, and applies its limits. */
#include <stdio.h>
#include <sys/param.h>
#include "http/request.h"
#include "http/space.h"

ES_ATOMS(http_body);

int64_t esi_http_client_deadline(const es_http *r)
{
    return esi_http_deadline_in(r->start.limits.client_ms);
}

size_t esi_http_fill(es_http *r, int64_t deadline_ns)
{
    if (r->unread.size == 0 && r->start.unread_bytes != 0) {
        esi_http_flush(r); /* the client may wait for that output */
        esi_http_command(r, es_lend(ES_TUPLE(read_, deadline_ns)));
    }
    return r->unread.size;
}

/* A second response would be a crash of the version, which a client must not be able to cause. */
void esi_http_reject(es_http *r, int status, const char *text)
{
    if (r->has_begun)
        es_exit(es_am_shutdown);
    es_http_refuse(r, status, "%s", text);
}

void esi_http_check_size(es_http *r, uint64_t size)
{
    char text[100];
    if (size <= r->start.limits.body_bytes_max)
        return;
    snprintf(text, sizeof text, "the body has more than %zu bytes%s", r->start.limits.body_bytes_max,
             r->is_uploading ? " besides the expected files" : "");
    esi_http_reject(r, 413, text);
}

/* The memory grows with the bytes that have arrived, and not by what the client announces. */
es_bin es_http_body(es_http *r)
{
    if (r->body.data)
        return r->body;
    if (r->is_uploading)
        es_exit(ES_TUPLE(es_am_badarg, http_body));
    size_t size_max = r->start.limits.body_bytes_max;
    if (r->start.unread_bytes >= 0)
        size_max = r->unread.size + (size_t)r->start.unread_bytes;
    esi_http_check_size(r, size_max);
    const int64_t deadline_ns = esi_http_client_deadline(r);
    size_t size = 0, capacity = r->unread.size;
    uint8_t *bytes = esi_http_resize(NULL, 0, capacity + 1);
    while (esi_http_fill(r, deadline_ns) > 0) {
        const size_t needed = size + r->unread.size;
        esi_http_check_size(r, needed);
        if (needed > capacity) {
            const size_t grown = MIN(size + needed, size_max);
            bytes = esi_http_resize(bytes, capacity + 1, grown + 1);
            capacity = grown;
        }
        memcpy(bytes + size, r->unread.data, r->unread.size);
        r->unread.size = 0;
        size = needed;
    }
    r->body = es_bytes(bytes, size);
    return r->body;
}
