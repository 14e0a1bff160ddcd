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

/* Makes the calling connection `server` when its callback has returned. `drain_ms` is how long that may go on after
 * the listener has begun to stop. */
void esi_http_stream_open(const es_http_spec *spec, bool is_websocket, const es_behaviour *server,
                          es_term args, int64_t drain_ms);

#endif
