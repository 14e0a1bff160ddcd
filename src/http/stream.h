/* http/stream.h - the protocol in front of a server of a WebSocket, or of events. */
#ifndef HTTP_STREAM_H
#define HTTP_STREAM_H

#include "http/exchange.h"

/* The timer of connection.c. One that was cancelled too late reaches the stream. */
ES_ATOM(http_timer, "$http_timer");

static inline size_t esi_http_message_bytes_max(const es_http_spec *spec)
{
    return spec->message_bytes_max ?: 1 << 20;
}

enum esi_http_stream_kind { ESI_STREAM_WEBSOCKET, ESI_STREAM_EVENTS, ESI_STREAM_EVENTS_UNFRAMED };

/* Makes the calling connection `server` when its callback has returned. `drain_ms` is how long that may go on after
 * the listener has begun to stop. */
void esi_http_stream_open(const es_http_spec *spec, enum esi_http_stream_kind kind,
                          const es_behaviour *server, es_term args, int64_t drain_ms);

#endif
