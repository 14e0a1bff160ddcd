/* route.c - checks the pattern of a route, and compares it with a path. */
#include "http/route.h"

#include "http/text.h"

es_bin esi_http_route_method(const char *pattern)
{
    size_t size = 0;
    while (*pattern != '/' && pattern[size] && pattern[size] != ' ')
        size++;
    return es_bytes(pattern, size);
}

static const char *route_path(const char *pattern)
{
    const size_t method_bytes = esi_http_route_method(pattern).size;
    return pattern + method_bytes + (method_bytes > 0 && pattern[method_bytes] == ' ');
}

const char *esi_http_route_error(const char *pattern)
{
    const char *path = route_path(pattern);
    if (*path != '/' || strspn(pattern, "ABCDEFGHIJKLMNOPQRSTUVWXYZ-") < esi_http_route_method(pattern).size)
        return "it must be a path, or a method in capitals, one space and a path";
    for (const char *at = strpbrk(path, "{}"); at; at = strpbrk(at, "{}")) {
        const size_t name_bytes = strcspn(at + 1, "{}/.");
        if (*at == '}' || at[-1] != '/' || name_bytes == 0)
            return "a name in braces must be a whole segment";
        at += 1 + name_bytes;
        if (strcmp(at, "...}") == 0)
            break;
        if (*at != '}' || (at[1] && at[1] != '/'))
            return "a segment must be {name}, or {name...} at the end";
        at++;
    }
    return NULL;
}

/* Returns how many bytes at the start are equal, and need no decoding. */
static size_t route_same_bytes(const char *pattern, es_bin path)
{
    static const bool is_special[UINT8_MAX + 1] = {['\0'] = true, ['%'] = true, ['{'] = true};
    size_t size = 0;
    while (size < path.size && path.data[size] == (uint8_t)pattern[size] && !is_special[path.data[size]])
        size++;
    return size;
}

bool esi_http_route_matches(const char *pattern, es_bin path, const char *name, es_bin *value)
{
    for (const char *at = route_path(pattern); *at; at++) {
        const size_t same_bytes = route_same_bytes(at, path);
        path = es_bytes(path.data + same_bytes, path.size - same_bytes);
        at += same_bytes;
        if (!*at)
            break;
        if (*at != '{') {
            if (path.size == 0 || (path.data[0] == '/') != (*at == '/') || esi_http_decode_next(&path) != *at)
                return false;
            continue;
        }
        const size_t name_bytes = strcspn(at + 1, ".}");
        const bool takes_rest = at[1 + name_bytes] == '.';
        es_bin rest = path;
        const es_bin part = takes_rest ? path : esi_http_split(&rest, '/');
        if (part.size == 0 && !takes_rest)
            return false;
        if (name && strlen(name) == name_bytes && memcmp(at + 1, name, name_bytes) == 0)
            *value = part;
        path = es_bytes(path.data + part.size, path.size - part.size);
        at = strchr(at, '}');
    }
    return path.size == 0;
}

static bool route_has_method(const char *pattern, es_bin method)
{
    const es_bin own = esi_http_route_method(pattern);
    if (own.size == 0 || (own.size == method.size && memcmp(own.data, method.data, own.size) == 0))
        return true;
    return esi_http_is(method, "HEAD") && esi_http_is(own, "GET");
}

static bool segment_takes_rest(const char *segment)
{
    return *segment == '{' && segment[strcspn(segment, ".}")] == '.';
}

bool esi_http_route_covers(const char *wide, const char *narrow)
{
    if (!route_has_method(wide, esi_http_route_method(narrow)))
        return false;
    wide = route_path(wide);
    narrow = route_path(narrow);
    while (*wide == '/' && *narrow == '/') {
        const size_t wide_bytes = strcspn(++wide, "/"), narrow_bytes = strcspn(++narrow, "/");
        if (segment_takes_rest(wide))
            return true;
        if (*wide == '{' && (narrow_bytes == 0 || segment_takes_rest(narrow)))
            return false;
        if (*wide != '{' && (wide_bytes != narrow_bytes || memcmp(wide, narrow, wide_bytes) != 0))
            return false;
        wide += wide_bytes;
        narrow += narrow_bytes;
    }
    return *wide == *narrow;
}

const es_http_route *esi_http_route_find(const es_http_route *routes, es_bin method, es_bin path)
{
    for (const es_http_route *route = routes; route && route->pattern; route++)
        if (esi_http_route_matches(route->pattern, path, NULL, NULL) &&
            route_has_method(route->pattern, method))
            return route;
    return NULL;
}
