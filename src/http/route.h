/* http/route.h - the patterns of routes: see es_http_route in engset/http.h. All functions are pure. */
#ifndef HTTP_ROUTE_H
#define HTTP_ROUTE_H

#include <engset/http.h>

/* Returns what is wrong with a pattern, or NULL. The other functions take only valid ones. */
const char *esi_http_route_error(const char *pattern);

/* Returns the method of a pattern. Its size is 0 if the pattern takes each. */
es_bin esi_http_route_method(const char *pattern);

/* Does the pattern take `path`? That is not decoded, since %2F does not end a segment. If so, and it has {name},
 * `*value` is that part of the path; otherwise `*value` has no meaning. `name` may be NULL. */
bool esi_http_route_matches(const char *pattern, es_bin path, const char *name, es_bin *value);

/* Does `wide` match every request that `narrow` matches? */
bool esi_http_route_covers(const char *wide, const char *narrow);

/* Returns the first route that matches, or NULL. `routes` may be NULL. */
const es_http_route *esi_http_route_find(const es_http_route *routes, es_bin method, es_bin path);

#endif
