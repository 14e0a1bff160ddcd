/* switch.c - checks a request for a WebSocket or for events, and asks the connection to become its server. */
#include "http/frame.h"
#include "http/proxy.h"
#include "http/request.h"
#include "listener/protocol.h"

ES_ATOMS(http_server);

/* A browser omits the default port of its scheme, but a proxy may add that to Host. */
static bool switch_is_host(const char *origin, const char *scheme, const char *port, const char *host)
{
    if (strlen(origin) < strlen(scheme) || !esi_http_is(es_bytes(origin, strlen(scheme)), scheme))
        return false;
    const char *authority = origin + strlen(scheme);
    const size_t size = strlen(authority);
    if (strlen(host) < size || !esi_http_is(es_bytes(host, size), authority))
        return false;
    return !host[size] || strcmp(host + size, port) == 0;
}

static bool switch_lists_origin(const es_http *r, const char *origin)
{
    for (es_bin rest = esi_http_text(r->spec->origins ?: ""); rest.size > 0;) {
        const es_bin allowed = esi_http_split(&rest, ' ');
        if (allowed.size > 0 && esi_http_is(allowed, origin))
            return true;
    }
    return false;
}

/* A browser sends the cookies of this server also for the page of another one, but names that page's origin. Without
 * TLS a proxy in front may have it and not say so. Then both schemes are the server's own.
 *
 * Returns the word of .origins that allows the page. NULL: it needs none, or the request is rejected. */
static const char *switch_check_origin(es_http *r)
{
    const char *origin = es_http_header(r, "Origin"), *host = es_http_header(r, "Host") ?: "";
    if (!origin)
        return NULL;
    if (switch_lists_origin(r, origin))
        return origin;
    if (switch_lists_origin(r, "*"))
        return "*";
    if (switch_is_host(origin, "https://", ":443", host))
        return NULL;
    const bool has_tls = r->start.is_encrypted || esi_http_proxy_claims_tls(r->head.lines);
    if (!has_tls && switch_is_host(origin, "http://", ":80", host))
        return NULL;
    /* A browser shows neither the status nor the text to its user. */
    es_log(
        ES_LOG_WARNING,
        "a page of %.100s may not connect to %.100s: let the proxy pass Host on, or add the page to .origins",
        origin, host);
    es_http_error(r, 403, "pages of this origin may not connect");
    return NULL;
}

/* Checks what both kinds of stream need, and writes the result of switch_check_origin(). False: the request has
 * another response. */
static bool switch_check(es_http *r, const es_behaviour *server, const char **origin)
{
    if (!esi_protocol_host()->is_server(server))
        es_exit(ES_TUPLE(es_am_badarg, http_server));
    if (r->state != ESI_HTTP_OPEN)
        return false;
    if (r->start.unread_bytes != 0) {
        es_http_error(r, 400, "the request must have no body");
        return false;
    }
    *origin = switch_check_origin(r);
    return r->state == ESI_HTTP_OPEN;
}

/* The connection dismisses the handler when it has switched. */
static void switch_to(es_http *r, es_atom kind, int status, const char *type, const es_behaviour *server,
                      es_term args)
{
    if (r->state != ESI_HTTP_OPEN) /* a header was rejected */
        return;
    esi_http_command(
        r, es_lend(ES_TUPLE(kind, ES_TUPLE(status, type, esi_http_lines(r), (int)ESI_HTTP_UNKNOWN_LENGTH),
                            (int64_t)(uintptr_t)server, args)));
    assert(r->state == ESI_HTTP_ENDED);
    r->status = status;
}

static bool switch_header_has(es_http *r, const char *name, const char *word)
{
    return esi_http_list_has(esi_http_text(es_http_header(r, name) ?: ""), word);
}

void esi_http_respond_websocket(es_http *r, const es_behaviour *server, es_term args)
{
    char accept[ESI_HTTP_ACCEPT_BYTES];
    const char *origin;
    if (!switch_check(r, server, &origin))
        return;
    if (!switch_header_has(r, "Upgrade", "websocket") || !switch_header_has(r, "Connection", "upgrade") ||
        !switch_header_has(r, "Sec-WebSocket-Version", "13")) {
        esi_http_add_header(r, "Upgrade", "websocket");
        esi_http_append_header(r, "Connection", "Upgrade");
        esi_http_add_header(r, "Sec-WebSocket-Version", "13");
        es_http_error(r, 426, "this path requires a WebSocket handshake of version 13");
        return;
    }
    if (!esi_http_is(r->head.method, "GET") || r->start.is_http_1_0 ||
        !esi_http_accept_key(es_http_header(r, "Sec-WebSocket-Key") ?: "", accept)) {
        es_http_error(r, 400, "a WebSocket needs GET, HTTP/1.1 and a valid Sec-WebSocket-Key");
        return;
    }
    if (!esi_http_decide(r, 101))
        return;
    esi_http_add_header(r, "Upgrade", "websocket");
    esi_http_add_header(r, "Sec-WebSocket-Accept", accept);
    switch_to(r, websocket, 101, "", server, args);
}

/* Without these headers of CORS a browser hides the events from the page. It refuses two of one name, so those of
 * the route count. */
static void switch_share(es_http *r, const char *origin)
{
    for (es_bin lines = esi_http_lines(r), name, value; esi_http_next_header(&lines, &name, &value);)
        if (esi_http_is(name, "Access-Control-Allow-Origin"))
            return;
    esi_http_add_header(r, "Access-Control-Allow-Origin", origin);
    if (strcmp(origin, "*") != 0)
        esi_http_add_header(r, "Access-Control-Allow-Credentials", "true");
}

void esi_http_respond_events(es_http *r, const es_behaviour *server, es_term args)
{
    const char *origin;
    if (!switch_check(r, server, &origin))
        return;
    esi_http_add_header(r, "Cache-Control", "no-cache");
    esi_http_add_header(r, "X-Accel-Buffering", "no"); /* nginx would collect the events */
    if (esi_http_is(r->head.method, "HEAD")) {
        esi_http_begin(r, 200, "text/event-stream", ESI_HTTP_UNKNOWN_LENGTH);
        return;
    }
    if (!esi_http_decide(r, 200))
        return;
    if (origin)
        switch_share(r, origin);
    switch_to(r, events, 200, "text/event-stream", server, args);
}
