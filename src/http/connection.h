/* http/connection.h - the server that speaks HTTP with one client. */
#ifndef HTTP_CONNECTION_H
#define HTTP_CONNECTION_H

#include "http/exchange.h"

/* Each ES_HTTP() has a copy, by which the server finds the routes of its version. The state is one word. */
extern const struct esi_server_calls esi_http_connection_calls;

/* Returns the limits of `spec`, with defaults and settings. After a wrong setting the caller exits with
 * {bad_setting, Text}.
 * `reader` is as for esi_setting_find(). */
struct esi_http_limits esi_http_limits_read(const es_http_spec *spec, const char *reader);

#endif
