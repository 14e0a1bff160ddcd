/* http/connection.h - the server that speaks HTTP with one client. */
#ifndef HTTP_CONNECTION_H
#define HTTP_CONNECTION_H

#include "http/exchange.h"

/* Each ES_HTTP() has a copy, by which the server finds the routes of its version. The state is one word. */
extern const struct esi_server_calls esi_http_connection_calls;

/* For struct esi_http_hooks. */
bool esi_http_connection_has_responded(es_pid connection, es_pid handler, int64_t timeout_ms);

#endif
