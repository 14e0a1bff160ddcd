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

es_err esi_http_check_input(es_http *r)
{
    if (r->state != ESI_HTTP_ENDED)
        return ES_OK;
    if (r->input_error == ES_OK)
        r->input_error = esi_http_fail_closed(r);
    return r->input_error;
}

int64_t esi_http_fill(es_http *r, int64_t deadline_ns)
{
    if (r->unread.size == 0 && r->start.unread_bytes != 0)
        esi_http_command(r, es_lend(ES_TUPLE(read_, deadline_ns)));
    const es_err error = esi_http_check_input(r);
    return error == ES_OK ? (int64_t)r->unread.size : error;
}

es_err esi_http_reject(es_http *r, int status, const char *text)
{
    if (r->state == ESI_HTTP_STREAMING)
        esi_http_end(r, status, (es_atom){0});
    else
        es_http_error(r, status, "%s", text);
    r->input_error = es_fail(status == 413 ? ES_ELIMIT : ES_EINVAL, "http: %s", text);
    return r->input_error;
}

es_err esi_http_check_size(es_http *r, uint64_t size)
{
    char text[100];
    if (size <= r->start.limits.body_bytes_max)
        return ES_OK;
    snprintf(text, sizeof text, "the body has more than %zu bytes%s", r->start.limits.body_bytes_max,
             r->is_uploading ? " besides the expected files" : "");
    return esi_http_reject(r, 413, text);
}

/* Reads the rest of the body into `r->body`. The memory grows with the bytes that have arrived, and not by what
 * the client announces. */
static es_err body_read(es_http *r, size_t size_max)
{
    const int64_t deadline_ns = esi_http_client_deadline(r);
    size_t size = 0, capacity = r->unread.size;
    uint8_t *bytes = esi_http_resize(NULL, 0, capacity + 1);
    int64_t count;
    while ((count = esi_http_fill(r, deadline_ns)) > 0) {
        const size_t needed = size + r->unread.size;
        const es_err error = esi_http_check_size(r, needed);
        if (error != ES_OK)
            return error;
        if (needed > capacity) {
            const size_t grown = MIN(size + needed, size_max);
            bytes = esi_http_resize(bytes, capacity + 1, grown + 1);
            capacity = grown;
        }
        memcpy(bytes + size, r->unread.data, r->unread.size);
        r->unread.size = 0;
        size = needed;
    }
    if (count < 0)
        return (es_err)count;
    r->body = es_bytes(bytes, size);
    return ES_OK;
}

es_err es_http_try_body(es_http *r, es_bin *out)
{
    if (r->body.data) {
        *out = r->body;
        return ES_OK;
    }
    if (r->is_uploading)
        es_exit(ES_TUPLE(es_am_badarg, http_body));
    size_t size_max = r->start.limits.body_bytes_max;
    if (r->start.unread_bytes >= 0)
        size_max = r->unread.size + (size_t)r->start.unread_bytes;
    es_err error = esi_http_check_input(r);
    if (error == ES_OK)
        error = esi_http_check_size(r, size_max);
    if (error == ES_OK)
        error = body_read(r, size_max);
    if (error == ES_OK)
        *out = r->body;
    return error;
}
