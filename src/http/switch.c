/* switch.c - checks a request for a WebSocket or for events, and asks the connection to become its server. */
#include "http/frame.h"
#include "http/request.h"
#include "listener/protocol.h"

ES_ATOMS(http_server);

/* A browser sends the cookies of this server also for the page of another one, but names that page's origin. Without
 * TLS a proxy in front may have it, so both schemes are the server's own. */
static bool switch_allows_origin(es_http *r, const char *origin)
{
    const char *host = es_http_header(r, "Host"), *authority = strstr(origin, "://");
    const es_bin scheme = es_bytes(origin, authority ? (size_t)(authority - origin) : 0);
    const bool has_scheme =
        esi_http_is(scheme, "https") || (esi_http_is(scheme, "http") && !r->start.is_encrypted);
    if (authority && has_scheme && host && esi_http_is(esi_http_text(authority + strlen("://")), host))
        return true;
    for (es_bin rest = esi_http_text(r->spec->origins ?: ""); rest.size > 0;) {
        const es_bin allowed = esi_http_split(&rest, ' ');
        if (esi_http_is(allowed, "*") || (allowed.size > 0 && esi_http_is(allowed, origin)))
            return true;
    }
    return false;
}

static void switch_check(es_http *r, const es_behaviour *server)
{
    if (!esi_protocol_host()->is_server(server))
        es_exit(ES_TUPLE(es_am_badarg, http_server));
    const char *origin = es_http_header(r, "Origin");
    if (origin && !switch_allows_origin(r, origin))
        es_http_refuse(r, 403, "pages of this origin may not connect");
}

static ES_NORETURN void switch_to(es_http *r, es_atom kind, int status, const char *type,
                                  const es_behaviour *server, es_term args)
{
    if (r->start.unread_bytes != 0)
        es_http_refuse(r, 400, "the request must have no body");
    esi_http_command(
        r, es_lend(ES_TUPLE(kind, ES_TUPLE(status, type, esi_http_lines(r), (int)ESI_HTTP_UNKNOWN_LENGTH),
                            (int64_t)(uintptr_t)server, args)));
    es_exit(es_am_shutdown);
}

static bool switch_header_has(es_http *r, const char *name, const char *word)
{
    return esi_http_list_has(esi_http_text(es_http_header(r, name) ?: ""), word);
}

void esi_http_websocket(es_http *r, const es_behaviour *server, es_term args)
{
    char accept[ESI_HTTP_ACCEPT_BYTES];
    switch_check(r, server);
    if (!switch_header_has(r, "Upgrade", "websocket") || !switch_header_has(r, "Connection", "upgrade") ||
        !switch_header_has(r, "Sec-WebSocket-Version", "13")) {
        es_http_add_header(r, "Upgrade", "websocket");
        es_http_add_header(r, "Sec-WebSocket-Version", "13");
        es_http_refuse(r, 426, "this path takes only a WebSocket of version 13");
    }
    if (!esi_http_is(r->head.method, "GET") || r->start.is_old ||
        !esi_http_accept_key(es_http_header(r, "Sec-WebSocket-Key") ?: "", accept))
        es_http_refuse(r, 400, "a WebSocket needs GET, HTTP/1.1 and a valid Sec-WebSocket-Key");
    esi_http_decide(r, 101);
    es_http_add_header(r, "Upgrade", "websocket");
    es_http_add_header(r, "Sec-WebSocket-Accept", accept);
    switch_to(r, websocket, 101, "", server, args);
}

void esi_http_events(es_http *r, const es_behaviour *server, es_term args)
{
    switch_check(r, server);
    es_http_add_header(r, "Cache-Control", "no-cache");
    es_http_add_header(r, "X-Accel-Buffering", "no"); /* nginx would collect the events */
    if (esi_http_is(r->head.method, "HEAD"))
        es_http_begin(r, 200, "text/event-stream");
    esi_http_decide(r, 200);
    switch_to(r, events, 200, "text/event-stream", server, args);
}
