/* handshake.c - reads the PROXY header and sets up TLS, before a connection's server starts. */
#include "listener/handshake.h"

#include <stdio.h>
#include "base/log.h"
#include "port/health_check.h"
#include "proc/schedule/schedule.h"

ES_ATOMS(handshake);

static ES_NORETURN void handshake_exit(void)
{
    es_exit(ES_TUPLE(es_am_shutdown, handshake));
}

static es_err handshake_fail_read(int64_t result)
{
    if (result == ES_ETIMEOUT)
        return es_fail(ES_ETIMEOUT, "no complete PROXY header has arrived within .handshake_ms");
    return es_fail(ES_ECLOSED, "a connection was closed before its PROXY header was complete");
}

/* Reads no byte beyond the header, since TLS or the server itself reads the socket next. */
static es_err handshake_read_proxy(struct esi_connection *c, int64_t deadline_ns)
{
    uint8_t bytes[ESI_PROXY_PARSED_MAX] = {0};
    struct esi_proxy_header header;
    size_t size = 0;
    for (int missing; (missing = esi_proxy_header_parse(bytes, size, &header)) != 0;) {
        if (missing < 0)
            return es_fail(ES_EPROTO,
                           "a connection has no valid PROXY header, which .proxy_protocol requires");
        esi_assert(size + (size_t)missing <= sizeof bytes);
        const int64_t count = es_read(c->descriptor->fd, bytes + size, (size_t)missing, deadline_ns);
        if (size == 0 && (count == 0 || count == ES_ECLOSED))
            handshake_exit(); /* a health check */
        if (count <= 0)
            return handshake_fail_read(count);
        size += (size_t)count;
    }
    esi_assert(size <= header.size);
    for (size_t left = header.size - size; left > 0;) {
        const int64_t count =
            es_read(c->descriptor->fd, bytes, left < sizeof bytes ? left : sizeof bytes, deadline_ns);
        if (count <= 0)
            return handshake_fail_read(count);
        left -= (size_t)count;
    }
    if (header.peer.length > 0) {
        struct esi_connection_extra *extra = esi_connection_extra(c);
        extra->proxy = es_alloc(sizeof header);
        *extra->proxy = header;
    }
    return ES_OK;
}

void esi_connection_handshake(struct esi_connection *c, const struct esi_connection_options *o)
{
    const int64_t deadline_ns = es_deadline_in_ms(o->handshake_ms);
    es_err error = o->has_proxy ? handshake_read_proxy(c, deadline_ns) : ES_OK;
    if (error == ES_OK && o->transport) {
        if (esi_is_health_check(o->fd, deadline_ns))
            handshake_exit();
        struct esi_connection_extra *extra = esi_connection_extra(c);
        extra->transport = o->transport;
        error = o->transport->accept(o->fd, o->tls_context, deadline_ns, &extra->tls);
    }
    if (error == ES_OK)
        return;
    char cause[ESI_DETAIL_BYTES]; /* a copy: no address of a thread's own is kept over esi_enter() */
    snprintf(cause, sizeof cause, "%s", es_last_detail());
    esi_enter();
    esi_log_limited(1, ESI_LOG_NOTICE, "%s: %s", o->server->name, cause);
    esi_leave();
    handshake_exit();
}
