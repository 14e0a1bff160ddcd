/* route.c - checks the pattern of a route, and compares it with a path. */
#include "http/route.h"

#include "http/text.h"

es_bin esi_http_route_method(const char *pattern)
{
    return es_bytes(pattern, *pattern == '/' ? 0 : strcspn(pattern, " "));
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

bool esi_http_route_matches(const char *pattern, es_bin path, const char *name, es_bin *value)
{
    for (const char *at = route_path(pattern); *at; at++) {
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
