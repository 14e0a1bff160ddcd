/* http/condition.h - decides which file, and which part of it, a request gets: RFC 9110, sections 13 and 14. All
 * functions are pure. */
#ifndef HTTP_CONDITION_H
#define HTTP_CONDITION_H

#include <stdbool.h>
#include <stdint.h>

/* The headers of a request; NULL: it has none. */
struct esi_http_conditions {
    const char *match, *none_match, *modified_since, *unmodified_since, *if_range, *range;
};

struct esi_http_selection {
    int status; /* 200, 206, 304, 412 or 416 */
    int64_t offset, size_bytes;
};

struct esi_http_selection esi_http_select(const struct esi_http_conditions *conditions, const char *etag,
                                          int64_t modified_s, int64_t size_bytes);

/* False: a name in `path` begins with a dot, as .. and .git do, and is not .well-known. */
bool esi_http_path_is_public(const char *path);

#endif
