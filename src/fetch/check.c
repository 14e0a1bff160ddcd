/* check.c - the rules of RFC 9110 for a request's method and headers. */
#include "fetch/check.h"

#include <string.h>
#include <strings.h>

static bool text_is_token(const char *text)
{
    static const char allowed[] =
        "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789!#$%&'*+-.^_`|~";
    return text[0] != '\0' && text[strspn(text, allowed)] == '\0';
}

static es_err header_check(const es_fetch_header *header, size_t index)
{
    if (!text_is_token(header->name))
        return es_fail(ES_EINVAL, "fetch: .headers[%zu] has an invalid name (RFC 9110, 5.1)", index);
    if (!header->value)
        return es_fail(ES_EINVAL, "fetch: the header %s has no value", header->name);
    if (strpbrk(header->value, "\r\n"))
        return es_fail(ES_EINVAL, "fetch: the header %s has a line break", header->name);
    if (strcasecmp(header->name, "Content-Length") == 0 || strcasecmp(header->name, "Transfer-Encoding") == 0)
        return es_fail(ES_EINVAL, "fetch: remove the header %s; it follows from .body", header->name);
    return ES_OK;
}

es_err esi_fetch_check(const es_fetch_request *request)
{
    if (!request->url)
        return es_fail(ES_EINVAL, "fetch: .url is NULL");
    if (!text_is_token(request->method))
        return es_fail(ES_EINVAL, "fetch: .method is invalid (RFC 9110, 9.1)");
    if (request->body.size > 0 && !request->body.data)
        return es_fail(ES_EINVAL, "fetch: .body has a size, but no data");
    if (request->body.size > 0 && strcmp(request->method, "HEAD") == 0)
        return es_fail(ES_EINVAL, "fetch: a HEAD cannot have a .body");
    if (request->timeout_ms < ES_INFINITY)
        return es_fail(ES_EINVAL, "fetch: .timeout_ms is negative");
    for (size_t i = 0; request->headers && request->headers[i].name; i++) {
        const es_err error = header_check(&request->headers[i], i);
        if (error != ES_OK)
            return error;
    }
    return ES_OK;
}
