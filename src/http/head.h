/* http/head.h - writes the head of a response, and records the response in the metrics and the access log. Call from: a
 * connection. */
#ifndef HTTP_HEAD_H
#define HTTP_HEAD_H

#include "http/exchange.h"
#include "http/text.h"

struct esi_http_response {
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
void esi_http_head_write(const struct esi_http_response *response, const char *framing,
                         struct esi_http_date *date);

/* What the log says of a request. Its texts are printable ASCII, and are cut. */
struct esi_http_record {
    char method[16], path[256];
    int64_t start_ns;
    int status;         /* 0: no response has begun, or it is logged */
    int64_t body_bytes; /* that the socket has taken */
    bool has_access_log;
};

/* `head` is any bytes. */
void esi_http_record_begin(struct esi_http_record *record, es_bin head);

/* Adds the response to the metrics. */
void esi_http_record_count(const struct esi_http_record *record);

/* The response is sent, or never will be. */
void esi_http_record_end(struct esi_http_record *record, const es_address *peer);

#endif
