/* http/request.h - a request, as its own process sees it. Call from: that process. */
#ifndef HTTP_REQUEST_H
#define HTTP_REQUEST_H

#include "http/exchange.h"
#include "http/reader.h"
#include "http/text.h"

struct es_http {
    const es_http_spec *spec;
    const es_http_route *route; /* NULL: none matches */
    struct esi_http_start start;
    struct esi_http_head head;
    const char *method, *path; /* NULL: not needed yet */
    es_bin unread;             /* the part of the body that this process has, and the route has not read */
    es_term reply;             /* holds it; es_none(): the start does */
    es_bin body;               /* of es_http_body(); data NULL: not read yet */
    char *lines;               /* the headers of the answer; NULL: none */
    size_t line_bytes, line_capacity;
    bool has_run_after, has_begun;
};

/* ---- answer.c ---- */

/* Sends a command of exchange.h, and takes the reply: `unread` changes only after a read. */
void esi_http_command(es_http *request, es_term command);

/* Checks that the request may answer now with `status`, and runs the callback `after`. */
void esi_http_decide(es_http *request, int status);

static inline es_bin esi_http_lines(const es_http *request)
{
    return es_bytes(request->lines ?: "", request->line_bytes);
}

/* As es_http_begin(), for a body of known size. */
void esi_http_begin(es_http *request, int status, const char *type, int64_t body_bytes);

/* Ends the process after the last write. */
ES_NORETURN void esi_http_end(void);

#endif
