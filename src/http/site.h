/* http/site.h - the description of one ES_HTTP(). */
#ifndef HTTP_SITE_H
#define HTTP_SITE_H

#include <engset/http.h>

/* Logs the routes that can never match or respond, once for each version: at its start or its first request.
 * Process only. */
void esi_http_site_warn(const struct esi_http_site *site);

#endif
