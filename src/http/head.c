/* head.c - the status line and the headers of a response; its metrics and its line in the access log. */
#include "http/head.h"

#include <stdatomic.h>
#include <stdio.h>
#include "http/reader.h"

ES_COUNTER(http_requests_total, "Requests that were answered.", "status");
ES_HISTOGRAM(http_request_seconds, (0.001, 0.005, 0.025, 0.1, 0.25, 1, 2.5),
             "Time from the start of a route to its end.");

enum { STATUS_END = 600, NUMBER_BYTES = 24 };

static const char *const reasons[STATUS_END] = {
    [101] = "Switching Protocols",
    [200] = "OK",
    [201] = "Created",
    [202] = "Accepted",
    [203] = "Non-Authoritative Information",
    [204] = "No Content",
    [205] = "Reset Content",
    [206] = "Partial Content",
    [300] = "Multiple Choices",
    [301] = "Moved Permanently",
    [302] = "Found",
    [303] = "See Other",
    [304] = "Not Modified",
    [307] = "Temporary Redirect",
    [308] = "Permanent Redirect",
    [400] = "Bad Request",
    [401] = "Unauthorized",
    [402] = "Payment Required",
    [403] = "Forbidden",
    [404] = "Not Found",
    [405] = "Method Not Allowed",
    [406] = "Not Acceptable",
    [408] = "Request Timeout",
    [409] = "Conflict",
    [410] = "Gone",
    [411] = "Length Required",
    [412] = "Precondition Failed",
    [413] = "Content Too Large",
    [414] = "URI Too Long",
    [415] = "Unsupported Media Type",
    [416] = "Range Not Satisfiable",
    [417] = "Expectation Failed",
    [421] = "Misdirected Request",
    [422] = "Unprocessable Content",
    [426] = "Upgrade Required",
    [428] = "Precondition Required",
    [429] = "Too Many Requests",
    [431] = "Request Header Fields Too Large",
    [500] = "Internal Server Error",
    [501] = "Not Implemented",
    [502] = "Bad Gateway",
    [503] = "Service Unavailable",
    [504] = "Gateway Timeout",
    [505] = "HTTP Version Not Supported",
};

/* Returns the text of a number that is not negative. It lies at the end of `space`. */
static const char *head_number(int64_t number, char space[static NUMBER_BYTES])
{
    char *at = space + NUMBER_BYTES;
    *--at = '\0';
    do
        *--at = (char)('0' + number % 10);
    while (number /= 10);
    return at;
}

void esi_http_head_write(const struct esi_http_response *response, const char *framing,
                         struct esi_http_date *date)
{
    char status[NUMBER_BYTES], length[NUMBER_BYTES];
    const int64_t now_s = es_wall_ms() / 1000;
    if (now_s != date->time_s)
        esi_http_date_print(now_s, date->text);
    date->time_s = now_s;
    assert(response->status > 0 && response->status < STATUS_END);
    const bool has_length = esi_http_status_has_body(response->status) && response->body_bytes >= 0;
    const es_bin pieces[] = {
        esi_http_text("HTTP/1.1 "),
        esi_http_text(head_number(response->status, status)),
        esi_http_text(" "),
        esi_http_text(reasons[response->status] ?: ""),
        esi_http_text("\r\nDate: "),
        esi_http_text(date->text),
        esi_http_text(response->type.size ? "\r\nContent-Type: " : ""),
        response->type,
        esi_http_text(has_length ? "\r\nContent-Length: " : ""),
        esi_http_text(has_length ? head_number(response->body_bytes, length) : ""),
        esi_http_text("\r\n"),
        esi_http_text(framing),
        response->lines,
        esi_http_text("\r\n"),
    };
    es_connection_writev(pieces, sizeof pieces / sizeof *pieces);
}

/* ---- the record ---- */

static void record_copy(char *to, size_t capacity, es_bin text)
{
    const size_t size = text.size < capacity ? text.size : capacity - 1;
    for (size_t i = 0; i < size; i++)
        to[i] = (char)(text.data[i] > ' ' && text.data[i] <= '~' ? text.data[i] : '?');
    to[size] = '\0';
}

void esi_http_record_begin(struct esi_http_record *record, es_bin head)
{
    const struct esi_http_head parts = esi_http_head_split(head);
    record_copy(record->method, sizeof record->method, parts.method);
    record_copy(record->path, sizeof record->path, parts.path);
    record->start_ns = es_now_ns();
    record->status = 0;
    record->body_bytes = 0;
}

void esi_http_record_count(const struct esi_http_record *record)
{
    static es_counter *_Atomic counters[STATUS_END]; /* saves the search for the label */
    char status[NUMBER_BYTES];
    if (!counters[record->status])
        counters[record->status] = http_requests_total(head_number(record->status, status));
    es_counter_add(counters[record->status], 1);
    es_histogram_observe(http_request_seconds(), (double)(es_now_ns() - record->start_ns) / 1e9);
}

void esi_http_record_end(struct esi_http_record *record, const es_address *peer)
{
    char status[NUMBER_BYTES], bytes[NUMBER_BYTES], ms[NUMBER_BYTES], address[128];
    const int code = record->status;
    record->status = 0;
    if (!code || !record->has_access_log)
        return;
    const char *status_text = head_number(code, status);
    const int64_t time_ns = es_now_ns() - record->start_ns;
    es_address_print(peer, address, sizeof address);
    es_log_with(ES_LOG_NOTICE,
                ES_LOG_FIELDS({"peer", address}, {"method", record->method}, {"path", record->path},
                              {"status", status_text}, {"bytes", head_number(record->body_bytes, bytes)},
                              {"ms", head_number(time_ns / 1000000, ms)}),
                "a request is answered");
}
