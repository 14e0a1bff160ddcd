/* http/connection.h - the server that speaks HTTP with one client. */
#ifndef HTTP_CONNECTION_H
#define HTTP_CONNECTION_H

#include "http/exchange.h"

/* Each ES_HTTP() has a copy, by which the server finds the routes of its version. The state is one word. */
extern const struct esi_server_calls esi_http_connection_calls;

#endif
