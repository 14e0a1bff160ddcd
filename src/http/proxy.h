/* http/proxy.h - finds the client of a request that has come through trusted proxies. All functions are pure. */
#ifndef HTTP_PROXY_H
#define HTTP_PROXY_H

#include <engset/socket.h>

/* `proxies` is as .trusted_proxies of es_http_spec. */
bool esi_http_proxies_are_valid(const char *proxies);

/* If `*peer` is one of them, replaces it and `*is_encrypted` with what the header `lines` say. */
void esi_http_proxy_resolve(const char *proxies, es_bin lines, es_address *peer, bool *is_encrypted);

/* Do the header `lines` claim that a proxy has received the request over TLS? Any client can claim that, so the
 * answer may only make the server stricter with that client. */
bool esi_http_proxy_claims_tls(es_bin lines);

#endif
