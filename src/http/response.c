/* response.c - the functions by which a handler responds. They check all that the connection writes. */
#include <stdarg.h>
#include <stdio.h>
#include <sys/param.h>
#include "http/head.h"
#include "http/request.h"
#include "listener/protocol.h"

ES_ATOMS(http_reply, http_write, invalid_header, body_exceeds_content_length,
         body_is_shorter_than_content_length);

void esi_http_decide(es_http *r, int status)
{
    if (r->has_begun)
        es_exit(ES_TUPLE(es_am_badarg, http_reply));
    if (r->has_run_after || !r->spec->after)
        return;
    r->has_run_after = true;
    r->is_in_before = false;
    r->spec->after(r, status);
    if (r->has_begun)
        es_exit(ES_TUPLE(es_am_badarg, http_reply));
}

/* ---- whole responses ---- */

static ES_NORETURN void response_exit(es_http *r, int status, const char *type, int64_t body_bytes,
                                      es_term body)
{
    esi_http_respond(r,
                     es_lend(ES_TUPLE(respond, ES_TUPLE(status, type, esi_http_lines(r), body_bytes), body)));
}

static void response_decide_final(es_http *r, int status)
{
    if (status < 200 || status > 599)
        es_exit(ES_TUPLE(es_am_badarg, http_reply));
    esi_http_decide(r, status);
}

void es_http_refuse(es_http *r, int status, const char *format, ...)
{
    char text[ESI_HTTP_ERROR_BYTES] = "", body[ESI_HTTP_ERROR_BODY_BYTES];
    va_list values;
    va_start(values, format);
    (void)vsnprintf(text, sizeof text, format, values); /* a long text is cut */
    va_end(values);
    response_decide_final(r, status);
    const char *type = esi_http_error_body(text, r->spec->has_json_errors, body);
    response_exit(r, status, type, (int64_t)strlen(body), es_lend(ES_T(esi_http_text(body))));
}

/* A client may have chosen the `invalid` string, so only a constant one counts against the version. It may be NULL. */
static ES_NORETURN void response_reject_header(es_http *r, const char *name, const char *invalid,
                                               const char *cause)
{
    if (invalid && r->start.version.w && esi_protocol_host()->is_constant(invalid))
        es_release_count_failure(r->start.version, invalid_header);
    es_log_with(ES_LOG_ERROR, ES_LOG_FIELDS({"route", r->route ? r->route->pattern : ""}),
                "a request has failed: the header %s of its response %s",
                esi_http_is_token(esi_http_text(name)) ? name : "?", cause);
    r->line_bytes = r->before_bytes;
    esi_http_keep_error_headers(r);
    es_http_refuse(r, 500, "the request has failed: see the log of the service");
}

static void response_check_value(es_http *r, const char *name, const char *value)
{
    static const bool is_control[UINT8_MAX + 1] = {
        [0 ... '\t' - 1] = true, ['\t' + 1 ... ' ' - 1] = true, [0x7f] = true};
    for (const uint8_t *at = (const uint8_t *)value; *at; at++)
        if (is_control[*at])
            response_reject_header(r, name, value, "has a control character");
}

static void response_check_type(es_http *r, const char *type)
{
    if (strlen(type) > ESI_HTTP_TYPE_BYTES_MAX)
        response_reject_header(r, "Content-Type", type, "has more than 1024 bytes");
    response_check_value(r, "Content-Type", type);
}

/* Returns the Content-Type, which `after` may have added. */
static const char *response_decide_typed(es_http *r, int status, const char *type)
{
    if (type)
        response_check_type(r, type);
    response_decide_final(r, status);
    return type ?: r->type ?: "";
}

void esi_http_reply(es_http *r, int status, const char *type, const esi_piece *body)
{
    es_term copy;
    const es_bin bytes = esi_http_bytes(body, &copy);
    type = response_decide_typed(r, status, type);
    response_exit(r, status, type, (int64_t)bytes.size, es_is_none(copy) ? es_lend(ES_T(bytes)) : copy);
}

/* ---- headers ---- */

void esi_http_append_header(es_http *r, const char *name, const char *value)
{
    const size_t size = r->line_bytes + strlen(name) + strlen(": \r\n") + strlen(value);
    if (size >= r->line_capacity) {
        r->line_capacity = 2 * size;
        r->lines = es_realloc(r->lines, r->line_capacity);
    }
    char *to = stpcpy(r->lines + r->line_bytes, name);
    to = stpcpy(to, ": ");
    to = stpcpy(to, value);
    stpcpy(to, "\r\n");
    r->line_bytes = size;
}

/* With the other headers a cache would keep the error, or a client would save or decompress its text. */
static bool header_suits_error(es_bin name)
{
    static const char *const others[] = {
        "Accept-Ranges",
        "Age",
        "Cache-Control",
        "CDN-Cache-Control",
        "Cloudflare-CDN-Cache-Control",
        "Content-Digest",
        "Content-Disposition",
        "Content-Encoding",
        "Content-Language",
        "Content-Location",
        "Content-MD5",
        "Content-Range",
        "Digest",
        "ETag",
        "Expires",
        "Last-Modified",
        "Repr-Digest",
        "Surrogate-Control",
        "Trailer",
        "X-Accel-Expires",
        "X-Accel-Redirect",
    };
    for (size_t i = 0; i < sizeof others / sizeof *others; i++)
        if (esi_http_is(name, others[i]))
            return false;
    return true;
}

void esi_http_keep_error_headers(es_http *r)
{
    assert(r->before_bytes <= r->line_bytes);
    es_bin lines = esi_http_lines(r), name, value;
    const uint8_t *before_end = lines.data + r->before_bytes;
    r->line_bytes = r->before_bytes = 0;
    for (const uint8_t *line = lines.data; esi_http_next_header(&lines, &name, &value); line = lines.data) {
        if (!header_suits_error(name))
            continue;
        const size_t size = (size_t)(lines.data - line);
        memmove(r->lines + r->line_bytes, line, size);
        r->line_bytes += size;
        if (line < before_end)
            r->before_bytes = r->line_bytes;
    }
    esi_http_append_header(r, "Cache-Control", "no-store");
}

/* The connection gets each header of the middleware immediately, since that may be what crashes or hangs next. */
static void header_add(es_http *r, const char *name, const char *value)
{
    const size_t start = r->line_bytes;
    if (start + strlen(name) + strlen(": \r\n") + strlen(value) > ESI_HTTP_HEAD_BYTES_MAX)
        response_reject_header(r, name, NULL, "exceeds the limit of 32768 bytes for all");
    esi_http_append_header(r, name, value);
    if (!r->is_in_before)
        return;
    r->before_bytes = r->line_bytes;
    const es_bin line = es_bytes(r->lines + start, r->line_bytes - start);
    if (header_suits_error(esi_http_text(name)))
        es_send(r->start.connection, ES_TUPLE(http_tag, r->start.serial, ES_TUPLE(error_header, line)));
}

static void header_set_length(es_http *r, const char *value)
{
    es_bin digits = esi_http_text(value);
    r->length = esi_http_take_number(&digits);
    if (r->length < 0 || r->length == INT64_MAX || digits.size > 0)
        response_reject_header(r, "Content-Length", value, "is not a number of bytes");
}

void es_http_add_header(es_http *r, const char *name, const char *value)
{
    const es_bin key = esi_http_text(name);
    if (r->has_begun)
        es_exit(ES_TUPLE(es_am_badarg, http_reply));
    if (!esi_http_is_token(key))
        response_reject_header(r, name, name, "has an invalid name");
    if (esi_http_is(key, "Connection") || esi_http_is(key, "Date") || esi_http_is(key, "Transfer-Encoding"))
        response_reject_header(r, name, name, "is written by the library");
    if (esi_http_is(key, "Content-Length")) {
        header_set_length(r, value);
    } else if (esi_http_is(key, "Content-Type")) {
        response_check_type(r, value);
        r->type = esi_http_copy(esi_http_text(value));
    } else {
        response_check_value(r, name, value);
        header_add(r, name, value);
    }
}

void es_http_set_cookie(es_http *r, const char *name, const char *value, int64_t max_age_s)
{
    enum { ATTRIBUTE_BYTES = 100 };
    if (!esi_http_is_token(esi_http_text(name)))
        response_reject_header(r, "Set-Cookie", name, "has an invalid cookie name");
    char *cookie = es_alloc(strlen(name) + 3 * strlen(value) + ATTRIBUTE_BYTES);
    char *to = stpcpy(stpcpy(cookie, name), "=");
    for (const uint8_t *at = (const uint8_t *)value; *at; at++)
        if (*at <= ' ' || *at > '~' || strchr("\"%,;\\", *at))
            to += snprintf(to, sizeof "%00", "%%%02X", *at);
        else
            *to++ = (char)*at;
    if (max_age_s != ES_INFINITY)
        to += snprintf(to, ATTRIBUTE_BYTES / 2, "; Max-Age=%lld", max_age_s > 0 ? (long long)max_age_s : 0);
    stpcpy(stpcpy(to, "; Path=/; HttpOnly; SameSite=Lax"), r->start.is_encrypted ? "; Secure" : "");
    es_http_add_header(r, "Set-Cookie", cookie);
    es_free(cookie);
}

/* ---- streams ---- */

void esi_http_begin(es_http *r, int status, const char *type, int64_t body_bytes)
{
    type = response_decide_typed(r, status, type);
    if (body_bytes != ESI_HTTP_UNKNOWN_LENGTH)
        r->length = body_bytes;
    if (!esi_http_status_has_body(status) || esi_http_is(r->head.method, "HEAD"))
        response_exit(r, status, type, r->length, es_lend(ES_T("")));
    r->has_begun = true;
    esi_http_command(r, es_lend(ES_TUPLE(begin, ES_TUPLE(status, type, esi_http_lines(r), r->length))));
}

void es_http_begin(es_http *r, int status, const char *type)
{
    esi_http_begin(r, status, type, ESI_HTTP_UNKNOWN_LENGTH);
}

static void stream_send(es_http *r, es_bin bytes)
{
    for (size_t done = 0; done < bytes.size; done += ESI_HTTP_PIECE_BYTES) {
        const size_t size = MIN(bytes.size - done, ESI_HTTP_PIECE_BYTES);
        esi_http_command(r, es_lend(ES_TUPLE(write_, es_bytes(bytes.data + done, size))));
    }
}

void esi_http_flush(es_http *r)
{
    assert(r->buffered_bytes <= ESI_HTTP_PIECE_BYTES);
    stream_send(r, es_bytes(r->buffer, r->buffered_bytes));
    r->buffered_bytes = 0;
}

/* No part of a write that is too long is sent, so that the body does not look complete. The source of the data may have
 * changed its size, so this is no crash of the version. */
static void stream_count(es_http *r, size_t size)
{
    if (r->length == ESI_HTTP_UNKNOWN_LENGTH)
        return;
    if (size > (uint64_t)r->length)
        es_exit(ES_TUPLE(es_am_shutdown, body_exceeds_content_length));
    r->length -= (int64_t)size;
}

void esi_http_write(es_http *r, const esi_piece *piece)
{
    es_term copy;
    if (!r->has_begun)
        es_exit(ES_TUPLE(es_am_badarg, http_write));
    const es_bin bytes = esi_http_bytes(piece, &copy);
    stream_count(r, bytes.size);
    if (bytes.size == 0 || bytes.size > ESI_HTTP_PIECE_BYTES - r->buffered_bytes)
        esi_http_flush(r);
    if (r->buffer && bytes.size > 0 && bytes.size < ESI_HTTP_PIECE_BYTES) {
        memcpy(r->buffer + r->buffered_bytes, bytes.data, bytes.size);
        r->buffered_bytes += bytes.size;
    } else {
        stream_send(r, bytes);
    }
    if (!es_is_none(copy))
        es_drop(copy);
}

void esi_http_end(es_http *r)
{
    esi_http_flush(r);
    if (r->length > 0)
        es_exit(ES_TUPLE(es_am_shutdown, body_is_shorter_than_content_length));
    esi_http_respond(r, es_from_atom(respond));
}
