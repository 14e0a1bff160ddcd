/* http/canary.h - a connection's part in a canary release: it asks which version gets a request, and
 * reports how that version has served it (listener/split.h). Without a release in progress the functions do nothing.
 * Call from: the connection. */
#ifndef HTTP_CANARY_H
#define HTTP_CANARY_H

#include "http/exchange.h"
#include "listener/protocol.h"

esi_split_key_finder esi_http_canary_find_key;

/* Begins the measurement of a request. Returns the canary's site, or NULL if `own` gets the request. */
static inline const struct esi_http_site *esi_http_canary_choose(const struct esi_http_site *own, es_bin head)
{
    const es_listener_spec *canary =
        esi_protocol_host()->choose(&own->listener, head, esi_http_canary_find_key);
    return canary ? canary->server->calls : NULL;
}

/* The request waits for its client, or has lost it. Neither says anything of the version. */
static inline void esi_http_canary_cancel(void)
{
    esi_protocol_host()->report(ESI_SPLIT_CANCEL);
}

/* Begins the measurement again: the handler continues after such a wait, or has marked its request as a probe. */
static inline void esi_http_canary_resume(bool is_probe)
{
    esi_protocol_host()->report(is_probe ? ESI_SPLIT_PROBE : ESI_SPLIT_REQUEST);
}

/* The response begins, which ends the measurement. */
static inline void esi_http_canary_count_response(int status)
{
    esi_protocol_host()->report(status >= 500 ? ESI_SPLIT_ERROR : ESI_SPLIT_OK);
}

static inline void esi_http_canary_count_crash(void)
{
    esi_protocol_host()->report(ESI_SPLIT_CRASH);
}

static inline void esi_http_canary_count_shed(void)
{
    esi_protocol_host()->report(ESI_SPLIT_SHED);
}

/* A timeout after the response has begun counts as a further request. */
static inline void esi_http_canary_count_timeout(bool has_responded)
{
    if (has_responded)
        esi_protocol_host()->report(ESI_SPLIT_REQUEST);
    esi_protocol_host()->report(ESI_SPLIT_TIMEOUT);
}

#endif
