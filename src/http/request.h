/* http/request.h - a request, as its own process sees it. Call from: that process. */
#ifndef HTTP_REQUEST_H
#define HTTP_REQUEST_H

#include "http/exchange.h"
#include "http/reader.h"
#include "http/text.h"

/* The connection makes it, with zeros up to `start`. */
struct es_http {
    const es_http_spec *spec;
    const es_http_route *route; /* NULL: none matches */
    struct esi_http_head head;
    const char *method, *path;  /* NULL: not needed yet */
    es_bin unread;              /* the part of the body that this process has, and the handler has not read */
    es_term reply;              /* holds it; es_none(): `bytes` does */
    es_bin body;                /* of es_http_body(); data NULL: not read yet */
    struct esi_http_form *form; /* NULL: not needed yet */
    struct esi_http_fields *query; /* likewise */
    char *lines;                   /* the headers of the response; NULL: none */
    size_t line_bytes, line_capacity;
    size_t before_bytes; /* of `lines`: those of the middleware `before` */
    const char *type;    /* of es_http_add_header(); NULL: none */
    int64_t
        length; /* likewise, or ESI_HTTP_UNKNOWN_LENGTH. Once the response has begun, what is left of it */
    uint8_t *buffer; /* of .buffers_writes; NULL: none */
    size_t buffered_bytes;
    enum esi_http_hangup hangup;
    bool is_in_before, has_run_after, has_begun;
    bool is_uploading; /* es_http_next_upload() has been called */
    struct esi_http_start start;
    uint8_t bytes[]; /* the head, and as much of the body as had been read */
};

static inline char *esi_http_copy(es_bin text)
{
    return memcpy(es_alloc(text.size + 1), text.data, text.size);
}

/* ---- exchange.c ---- */

/* Makes a call of exchange.h, and returns its SentBytes. `unread` changes only after a read. */
int64_t esi_http_command(es_http *request, es_term command);

/* Sends the command `respond`, cleans up, and exits. */
ES_NORETURN void esi_http_respond(es_http *request, es_term command);

/* ---- response.c ---- */

/* Checks that the handler may respond now with `status`, and runs the middleware `after`. */
void esi_http_decide(es_http *request, int status);

static inline es_bin esi_http_lines(const es_http *request)
{
    return es_bytes(request->lines ?: "", request->line_bytes);
}

/* Removes the headers that do not suit an error, and forbids caching. */
void esi_http_keep_error_headers(es_http *request);

/* As es_http_add_header(), also for a name that only the library may use. */
void esi_http_append_header(es_http *request, const char *name, const char *value);

/* As es_http_begin(). A known `body_bytes` overrides the handler's Content-Length. */
void esi_http_begin(es_http *request, int status, const char *type, int64_t body_bytes);

void esi_http_flush(es_http *request);

/* Exits after the last write. */
ES_NORETURN void esi_http_end(es_http *request);

/* ---- body.c ---- */

int64_t esi_http_client_deadline(const es_http *request);

/* Returns how many bytes `unread` has now. 0: the body is at its end. */
size_t esi_http_fill(es_http *request, int64_t deadline_ns);

/* Rejects the body, even after the response has begun. */
ES_NORETURN void esi_http_reject(es_http *request, int status, const char *text);

/* Rejects the body if `size` exceeds its limit. */
void esi_http_check_size(es_http *request, uint64_t size);

#endif
