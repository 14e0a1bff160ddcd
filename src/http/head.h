/* http/head.h - prints the head of a response, and records the response in the metrics and the access log.
 * Call from: a connection. */
#ifndef HTTP_HEAD_H
#define HTTP_HEAD_H

#include "http/exchange.h"
#include "http/text.h"

enum { ESI_HTTP_TYPE_BYTES_MAX = 1024 };

struct esi_http_response {
    int status;
    es_bin type, lines;
    int64_t body_bytes; /* or ESI_HTTP_UNKNOWN_LENGTH */
};

/* The text of the header Date. All zero at first. */
struct esi_http_date {
    int64_t until_ns; /* when its second ends */
    char text[ESI_HTTP_DATE_BYTES];
};

static inline bool esi_http_status_has_body(int status)
{
    return status >= 200 && status != 204 && status != 304;
}

const char *esi_http_date_get(struct esi_http_date *date, int64_t now_ns);

/* A head, whose pieces point into `text` and to the lines of the response. The last piece is left empty for a
 * body. */
enum { ESI_HTTP_OUTPUT_PIECES = 4 };
struct esi_http_output {
    es_bin pieces[ESI_HTTP_OUTPUT_PIECES];
    char text[ESI_HTTP_TYPE_BYTES_MAX + 256];
};

/* `framing` are the lines Connection and Transfer-Encoding, if there are any. */
void esi_http_head_print(const struct esi_http_response *response, es_bin framing, const char *date,
                         struct esi_http_output *out);

/* What the log says of a request. Its texts are printable ASCII, and are cut. */
struct esi_http_record {
    char method[16], path[256];
    char id[65]; /* the middleware's X-Request-Id, truncated; "": none */
    int64_t start_ns;
    int status;         /* 0: no response has begun, or it is logged */
    int64_t body_bytes; /* that the socket has taken */
    bool has_access_log;
};

/* Keeps the ID if that line of a response's head has one. */
void esi_http_record_take_id(struct esi_http_record *record, es_bin line);

/* Logs `count` fields, and the request's ID. `fields` has room for one more. */
void esi_http_record_log(const struct esi_http_record *record, es_log_level level, es_log_field *fields,
                         int count, const char *text);

/* `bytes` begin with a head that `reader` has accepted or rejected. */
void esi_http_record_begin(struct esi_http_record *record, const struct esi_http_reader *reader, es_bin bytes,
                           int64_t now_ns);

/* Adds the response to the metrics. */
void esi_http_record_count(const struct esi_http_record *record, int64_t now_ns);

/* The response is sent, or never will be. */
void esi_http_record_end(struct esi_http_record *record, const es_address *peer);

#endif
