/* exit.c - how the process of a request exits, and the forms of the public functions that do so instead of
 * returning. */
#include "http/request.h"
#include "listener/protocol.h"

ES_ATOMS(no_answer, http_reply);

static void exit_finish(es_http *r)
{
    if (r->spec->cleanup && !r->has_run_cleanup) {
        r->has_run_cleanup = true;
        r->spec->cleanup(r);
    }
    if (r->state == ESI_HTTP_STREAMING)
        esi_http_end_stream(r);
    if (r->state == ESI_HTTP_OPEN)
        es_exit(ES_TUPLE(no_answer, r->route->pattern));
}

void esi_http_exit(es_http *r)
{
    exit_finish(r);
    es_exit(r->cause.w ? ES_TUPLE(es_am_shutdown, r->cause) : ES_T(es_am_shutdown));
}

void esi_http_exit_at_return(es_http *r)
{
    exit_finish(r);
    esi_protocol_host()->exit_at_return(
        es_lend(r->cause.w ? ES_TUPLE(es_am_shutdown, r->cause) : ES_T(es_am_shutdown)));
}

/* Returns `result` unless it is an error. */
static int64_t exit_on_error(es_http *r, int64_t result)
{
    if (result >= 0)
        return result;
    assert(r->state == ESI_HTTP_ENDED);
    esi_http_exit(r);
}

static void exit_if_streaming(const es_http *r)
{
    if (r->state == ESI_HTTP_STREAMING)
        es_exit(ES_TUPLE(es_am_badarg, http_reply));
}

/* ---- reading ---- */

es_bin es_http_body(es_http *r)
{
    es_bin body;
    exit_on_error(r, es_http_try_body(r, &body));
    return body;
}

size_t es_http_read(es_http *r, void *buffer, size_t size)
{
    return (size_t)exit_on_error(r, es_http_try_read(r, buffer, size));
}

const char *es_http_form(es_http *r, const char *name)
{
    const char *value;
    exit_on_error(r, es_http_try_form(r, name, &value));
    return value;
}

const char *const *es_http_form_values(es_http *r, const char *name)
{
    const char *const *values;
    exit_on_error(r, es_http_try_form_values(r, name, &values));
    return values;
}

const es_http_upload *es_http_next_upload(es_http *r)
{
    const es_http_upload *upload;
    exit_on_error(r, es_http_try_next_upload(r, &upload));
    return upload;
}

/* ---- responding ---- */

void es_http_add_header(es_http *r, const char *name, const char *value)
{
    if (r->state != ESI_HTTP_ENDED)
        exit_on_error(r, esi_http_add_header(r, name, value));
}

void es_http_set_cookie(es_http *r, const char *name, const char *value, int64_t max_age_s)
{
    if (r->state != ESI_HTTP_ENDED)
        exit_on_error(r, es_http_try_set_cookie(r, name, value, max_age_s));
}

void esi_http_reply(es_http *r, int status, const char *type, const esi_piece *body)
{
    exit_if_streaming(r);
    esi_http_respond(r, status, type, body);
    esi_http_exit(r);
}

void es_http_refuse(es_http *r, int status, const char *format, ...)
{
    va_list values;
    exit_if_streaming(r);
    va_start(values, format);
    esi_http_verror(r, status, format, values);
    va_end(values);
    esi_http_exit(r);
}

void es_http_file(es_http *r, const char *folder, const char *path)
{
    exit_if_streaming(r);
    es_http_respond_file(r, folder, path);
    esi_http_exit(r);
}

void es_http_begin(es_http *r, int status, const char *type)
{
    exit_if_streaming(r);
    exit_on_error(r, es_http_try_begin(r, status, type));
}

void esi_http_write(es_http *r, const esi_piece *bytes)
{
    exit_on_error(r, esi_http_try_write(r, bytes));
}

void esi_http_websocket(es_http *r, const es_behaviour *server, es_term args)
{
    exit_if_streaming(r);
    esi_http_respond_websocket(r, server, args);
    esi_http_exit(r);
}

void esi_http_events(es_http *r, const es_behaviour *server, es_term args)
{
    exit_if_streaming(r);
    esi_http_respond_events(r, server, args);
    esi_http_exit(r);
}
