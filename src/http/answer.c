/* answer.c - the functions by which a route answers. They check all that the connection writes. */
#include <stdarg.h>
#include <stdio.h>
#include "http/head.h"
#include "http/request.h"
#include "listener/protocol.h"

ES_ATOMS(http_reply, http_write, invalid_header);

enum { TYPE_BYTES_MAX = 1024 };

void esi_http_command(es_http *r, es_term command)
{
    es_term reply = es_none();
    es_bin bytes;
    bool is_complete;
    const es_err error =
        es_try_call(r->start.connection, ES_TUPLE(http_tag, r->start.serial, command), ES_INFINITY, &reply);
    if (error == ES_ENOMEM)
        es_exit(es_am_system_limit);
    if (error != ES_OK || !es_match(reply, ES_TUPLE(&r->start.deadline_ns, &bytes, &is_complete)))
        es_exit(es_am_shutdown);
    r->start.unread_bytes = is_complete ? 0 : ESI_HTTP_CHUNKED;
    if (bytes.size == 0) {
        es_drop(reply);
        return;
    }
    assert(r->unread.size == 0);
    es_drop(r->reply);
    r->reply = reply;
    r->unread = bytes;
}

void esi_http_decide(es_http *r, int status)
{
    if (r->has_begun)
        es_exit(ES_TUPLE(es_am_badarg, http_reply));
    if (r->has_run_after || !r->spec->after)
        return;
    r->has_run_after = true;
    r->spec->after(r, status);
    if (r->has_begun)
        es_exit(ES_TUPLE(es_am_badarg, http_reply));
}

/* ---- whole answers ---- */

static ES_NORETURN void answer_exit(es_http *r, int status, const char *type, int64_t body_bytes,
                                    es_term body)
{
    es_exit(ES_TUPLE(es_am_shutdown, ES_TUPLE(http_tag, es_self(),
                                              ES_TUPLE(status, type, esi_http_lines(r), body_bytes), body)));
}

static void answer_decide_final(es_http *r, int status)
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
    answer_decide_final(r, status);
    const char *type = esi_http_error_body(text, r->spec->has_json_errors, body);
    answer_exit(r, status, type, (int64_t)strlen(body), es_lend(ES_T(esi_http_text(body))));
}

/* A client may have chosen the `invalid` string, so only a constant one counts against the version. It may be NULL. */
static ES_NORETURN void answer_refuse_header(es_http *r, const char *name, const char *invalid,
                                             const char *cause)
{
    if (invalid && r->start.version.w && esi_protocol_host()->is_constant(invalid))
        es_release_count_failure(r->start.version, invalid_header);
    es_log_with(ES_LOG_ERROR, ES_LOG_FIELDS({"route", r->route ? r->route->pattern : ""}),
                "a request has failed: the header %s of its answer %s",
                esi_http_is_token(esi_http_text(name)) ? name : "?", cause);
    r->line_bytes = 0;
    es_http_refuse(r, 500, "the request has failed: see the log of the service");
}

static void answer_check_value(es_http *r, const char *name, const char *value)
{
    for (const uint8_t *at = (const uint8_t *)value; *at; at++)
        if ((*at < ' ' && *at != '\t') || *at == 0x7f)
            answer_refuse_header(r, name, value, "has a control character");
}

static const char *answer_check_type(es_http *r, const char *type)
{
    if (!type)
        return "";
    if (strlen(type) > TYPE_BYTES_MAX)
        answer_refuse_header(r, "Content-Type", type, "has more than 1024 bytes");
    answer_check_value(r, "Content-Type", type);
    return type;
}

void esi_http_reply(es_http *r, int status, const char *type, const esi_piece *body)
{
    es_term copy;
    const es_bin bytes = esi_http_bytes(body, &copy);
    type = answer_check_type(r, type);
    answer_decide_final(r, status);
    answer_exit(r, status, type, (int64_t)bytes.size, es_is_none(copy) ? es_lend(ES_T(bytes)) : copy);
}

/* ---- headers ---- */

void es_http_add_header(es_http *r, const char *name, const char *value)
{
    if (r->has_begun)
        es_exit(ES_TUPLE(es_am_badarg, http_reply));
    if (!esi_http_is_token(esi_http_text(name)))
        answer_refuse_header(r, name, name, "has a name that is no token");
    if (esi_http_list_has(esi_http_text("Connection,Content-Length,Content-Type,Date,Transfer-Encoding"),
                          name))
        answer_refuse_header(r, name, name, "is written by the library");
    answer_check_value(r, name, value);
    const size_t size = r->line_bytes + strlen(name) + strlen(": \r\n") + strlen(value);
    if (size > ESI_HTTP_HEAD_BYTES_MAX)
        answer_refuse_header(r, name, NULL, "exceeds the limit of 32768 bytes for all");
    if (size >= r->line_capacity) {
        r->line_capacity = 2 * size;
        r->lines = es_realloc(r->lines, r->line_capacity);
    }
    stpcpy(stpcpy(stpcpy(stpcpy(r->lines + r->line_bytes, name), ": "), value), "\r\n");
    r->line_bytes = size;
}

void es_http_set_cookie(es_http *r, const char *name, const char *value, int64_t max_age_s)
{
    enum { ATTRIBUTE_BYTES = 100 };
    if (!esi_http_is_token(esi_http_text(name)))
        answer_refuse_header(r, "Set-Cookie", name, "names a cookie by what is no token");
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
    type = answer_check_type(r, type);
    answer_decide_final(r, status);
    if (!esi_http_status_has_body(status) || esi_http_is(r->head.method, "HEAD"))
        answer_exit(r, status, type, body_bytes, es_lend(ES_T("")));
    r->has_begun = true;
    esi_http_command(r, es_lend(ES_TUPLE(begin, ES_TUPLE(status, type, esi_http_lines(r), body_bytes))));
}

void es_http_begin(es_http *r, int status, const char *type)
{
    esi_http_begin(r, status, type, ESI_HTTP_UNKNOWN_LENGTH);
}

void esi_http_write(es_http *r, const esi_piece *piece)
{
    es_term copy;
    if (!r->has_begun)
        es_exit(ES_TUPLE(es_am_badarg, http_write));
    const es_bin bytes = esi_http_bytes(piece, &copy);
    for (size_t done = 0; done < bytes.size; done += ESI_HTTP_PIECE_BYTES) {
        const size_t size =
            bytes.size - done < ESI_HTTP_PIECE_BYTES ? bytes.size - done : ESI_HTTP_PIECE_BYTES;
        esi_http_command(r, es_lend(ES_TUPLE(write_, es_bytes(bytes.data + done, size))));
    }
    es_drop(copy);
}

void esi_http_end(void)
{
    es_exit(ES_TUPLE(es_am_shutdown, ES_TUPLE(http_tag, es_self())));
}
