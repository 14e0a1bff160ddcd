/* request_id.c - gives each request an ID, for its response and for its lines in the log. */
#include <engset.h>
#include <engset/http.h>

#define HEX "0123456789abcdef"

void request_identify(es_http *request);

/* A W3C traceparent is VERSION-TRACE-PARENT-FLAGS. A later version than 00 may add fields. */
static bool traceparent_is_valid(const char *text)
{
    static const size_t lengths[] = {2, 32, 16, 2};
    const char *at = text;
    for (int i = 0; i < 4; i++) {
        if (strspn(at, HEX) != lengths[i] || (lengths[i] > 2 && strspn(at, "0") == lengths[i]))
            return false;
        at += lengths[i];
        if (*at == '\0')
            return i == 3 && strncmp(text, "ff", 2) != 0;
        if (*at++ != '-')
            return false;
    }
    return strncmp(text, "00", 2) != 0 && strncmp(text, "ff", 2) != 0;
}

/* Engset adds X-Request-Id to its own error responses, and to its log lines about the request. */
void request_identify(es_http *request)
{
    char id[33] = "";
    const char *parent = es_http_header(request, "traceparent");
    if (parent && !strchr(parent, ',') && traceparent_is_valid(parent)) { /* a comma joins duplicates */
        memcpy(id, parent + 3, 32);
    } else {
        uint64_t high = es_random(), low = es_random() | 1; /* zeros alone are invalid */
        for (int i = 0; i < 16; i++, high >>= 4, low >>= 4) {
            id[i] = HEX[high & 15];
            id[i + 16] = HEX[low & 15];
        }
    }
    es_must(es_log_metadata("request_id", id));
    es_http_add_header(request, "X-Request-Id", id);
}
