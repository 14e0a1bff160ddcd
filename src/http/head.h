/* http/head.h - writes the head of an answer, and records the answer in the metrics and the access log. Call from: a
 * connection. */
#ifndef HTTP_HEAD_H
#define HTTP_HEAD_H

#include "http/exchange.h"
#include "http/text.h"

struct esi_http_answer {
    int status;
    es_bin type, lines;
    int64_t body_bytes; /* or ESI_HTTP_UNKNOWN_LENGTH */
};

/* The text of the header Date. All zero at first. */
struct esi_http_date {
    int64_t time_s;
    char text[ESI_HTTP_DATE_BYTES];
};

static inline bool esi_http_status_has_body(int status)
{
    return status >= 200 && status != 204 && status != 304;
}

/* `framing` are the lines Connection and Transfer-Encoding, if there are any. */
void esi_http_head_write(const struct esi_http_answer *answer, const char *framing,
                         struct esi_http_date *date);

/* What the log says of a request. Its texts are printable ASCII, and are cut. */
struct esi_http_record {
    char method[16], path[256];
    int64_t start_ns;
    int status; /* 0: no answer has begun, or it is recorded */
    int64_t body_bytes;
};

/* `head` is any bytes. */
void esi_http_record_begin(struct esi_http_record *record, es_bin head);

/* Counts the answer, and logs it unless `peer` is NULL. */
void esi_http_record_end(struct esi_http_record *record, const es_address *peer);

#endif
