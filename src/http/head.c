/* head.c - the status line and the headers of a response; its metrics and its line in the access log. */
#include "http/head.h"

#include <stdatomic.h>
#include <stdio.h>
#include "http/reader.h"

ES_COUNTER(http_requests_total, "HTTP responses, by status.", "status");
ES_HISTOGRAM(http_request_seconds, (0.001, 0.005, 0.025, 0.1, 0.25, 1, 2.5),
             "Time from the start of a handler to its response.");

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

const char *esi_http_date_get(struct esi_http_date *date, int64_t now_ns)
{
    if (now_ns >= date->until_ns) {
        const int64_t wall_ms = es_wall_ms();
        esi_http_date_print(wall_ms / 1000, date->text);
        date->until_ns = esi_http_deadline_after(now_ns, 999 - wall_ms % 1000);
    }
    return date->text;
}

static inline char *head_put(char *to, es_bin text)
{
    return mempcpy(to, text.data, text.size);
}

/* For a few bytes this is faster than a call. */
static char *head_put_short(char *to, const char *text)
{
    while (*text)
        *to++ = *text++;
    return to;
}

void esi_http_head_print(const struct esi_http_response *response, es_bin framing, const char *date,
                         struct esi_http_output *out)
{
    assert(response->status > 0 && response->status < STATUS_END);
    assert(response->type.size <= ESI_HTTP_TYPE_BYTES_MAX);
    char number[NUMBER_BYTES];
    char *to = head_put(out->text, esi_http_text("HTTP/1.1 "));
    to = head_put_short(to, head_number(response->status, number));
    *to++ = ' ';
    to = head_put_short(to, reasons[response->status] ?: "");
    to = head_put(to, esi_http_text("\r\nDate: "));
    to = head_put(to, es_bytes(date, strlen("Sun, 06 Nov 1994 08:49:37 GMT")));
    if (response->type.size) {
        to = head_put(to, esi_http_text("\r\nContent-Type: "));
        to = head_put(to, response->type);
    }
    if (esi_http_status_has_body(response->status) && response->body_bytes >= 0) {
        to = head_put(to, esi_http_text("\r\nContent-Length: "));
        to = head_put_short(to, head_number(response->body_bytes, number));
    }
    to = head_put(to, esi_http_text("\r\n"));
    if (framing.size)
        to = head_put(to, framing);
    out->pieces[0] = es_bytes(out->text, (size_t)(to - out->text));
    out->pieces[1] = response->lines;
    out->pieces[2] = esi_http_text("\r\n");
    out->pieces[3] = esi_http_text("");
}

/* ---- the record ---- */

static void record_copy(char *to, size_t capacity, es_bin text)
{
    const size_t size = text.size < capacity ? text.size : capacity - 1;
    memcpy(to, text.data, size);
    to[size] = '\0';
}

static void record_make_printable(char *text, size_t capacity, es_bin source)
{
    for (size_t i = 0; i < source.size && i < capacity - 1; i++)
        if (source.data[i] <= ' ' || source.data[i] > '~')
            text[i] = '?';
}

void esi_http_record_begin(struct esi_http_record *record, const struct esi_http_reader *reader, es_bin bytes,
                           int64_t now_ns)
{
    const struct esi_http_head head =
        reader->status ? esi_http_head_split(bytes) : esi_http_head_of(&reader->layout, bytes.data);
    record_copy(record->method, sizeof record->method, head.method);
    record_copy(record->path, sizeof record->path, head.path);
    if (reader->status) {
        record_make_printable(record->method, sizeof record->method, head.method);
        record_make_printable(record->path, sizeof record->path, head.path);
    }
    record->id[0] = '\0';
    record->start_ns = now_ns;
    record->status = 0;
    record->body_bytes = 0;
}

void esi_http_record_take_id(struct esi_http_record *record, es_bin line)
{
    static const char start[] = "X-Request-Id: ";
    const size_t length = strlen(start);
    if (line.size >= length + strlen("\r\n") && strncasecmp((const char *)line.data, start, length) == 0)
        record_copy(record->id, sizeof record->id,
                    es_bytes(line.data + length, line.size - length - strlen("\r\n")));
}

void esi_http_record_log(const struct esi_http_record *record, es_log_level level, es_log_field *fields,
                         int count, const char *text)
{
    if (*record->id)
        fields[count++] = (es_log_field){"request_id", record->id};
    if (es_log_is_on(level))
        esi_log_say(level, __FILE__, __LINE__, fields, count, "%s", text);
}

void esi_http_record_count(const struct esi_http_record *record, int64_t now_ns)
{
    static es_counter *_Atomic counters[STATUS_END]; /* saves the search for the label */
    char status[NUMBER_BYTES];
    if (!counters[record->status])
        counters[record->status] = http_requests_total(head_number(record->status, status));
    es_counter_add(counters[record->status], 1);
    es_histogram_observe(http_request_seconds(), (double)(now_ns - record->start_ns) / 1e9);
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
    es_log_field fields[7] = {{"peer", address},
                              {"method", record->method},
                              {"path", record->path},
                              {"status", status_text},
                              {"bytes", head_number(record->body_bytes, bytes)},
                              {"ms", head_number(time_ns / 1000000, ms)}};
    esi_http_record_log(record, ES_LOG_NOTICE, fields, 6, "a request is answered");
}
