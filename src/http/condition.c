/* condition.c - evaluates the conditions and the range of a request for a file. */
#include "http/condition.h"

#include "http/text.h"

/* Our tags have no comma, so it does not matter that others may have one. */
static bool condition_has_tag(const char *tags, const char *etag, bool may_be_weak)
{
    for (es_bin rest = esi_http_text(tags); rest.size > 0;) {
        es_bin tag = esi_http_trim(esi_http_split(&rest, ','));
        if (may_be_weak && tag.size > 2 && memcmp(tag.data, "W/", 2) == 0)
            tag = es_bytes(tag.data + 2, tag.size - 2);
        if (esi_http_is(tag, "*") || (tag.size == strlen(etag) && memcmp(tag.data, etag, tag.size) == 0))
            return true;
    }
    return false;
}

static bool condition_date(const char *header, int64_t *time_s)
{
    return header && esi_http_date_parse(esi_http_text(header), time_s);
}

/* The whole file is the response to several ranges, and to one that is invalid. So is an empty file, as in nginx and
 * Go: some clients ask for "bytes=0-" in each request. */
static struct esi_http_selection condition_range(es_bin range, int64_t size)
{
    const struct esi_http_selection whole = {200, 0, size}, none = {416, 0, 0};
    if (size == 0 || !esi_http_is(esi_http_split(&range, '='), "bytes"))
        return whole;
    const int64_t first = esi_http_take_number(&range);
    if (range.size == 0 || esi_http_split(&range, '-').size > 0)
        return whole;
    const int64_t last = esi_http_take_number(&range);
    if (range.size > 0 || (first < 0 && last < 0) || (last >= 0 && last < first))
        return whole;
    if (first < 0) { /* the last bytes */
        const int64_t count = last < size ? last : size;
        return count > 0 ? (struct esi_http_selection){206, size - count, count} : none;
    }
    const int64_t end = last >= 0 && last < size ? last + 1 : size;
    return first < size ? (struct esi_http_selection){206, first, end - first} : none;
}

struct esi_http_selection esi_http_select(const struct esi_http_conditions *c, const char *etag,
                                          int64_t modified_s, int64_t size_bytes)
{
    int64_t time_s;
    if (c->match ? !condition_has_tag(c->match, etag, false)
                 : condition_date(c->unmodified_since, &time_s) && modified_s > time_s)
        return (struct esi_http_selection){412, 0, 0};
    if (c->none_match ? condition_has_tag(c->none_match, etag, true)
                      : condition_date(c->modified_since, &time_s) && modified_s <= time_s)
        return (struct esi_http_selection){304, 0, 0};
    const bool is_same = !c->if_range || strcmp(c->if_range, etag) == 0 ||
                         (condition_date(c->if_range, &time_s) && modified_s == time_s);
    if (c->range && is_same)
        return condition_range(esi_http_text(c->range), size_bytes);
    return (struct esi_http_selection){200, 0, size_bytes};
}

bool esi_http_path_is_public(const char *path)
{
    for (es_bin rest = esi_http_text(path); rest.size > 0;) {
        const es_bin name = esi_http_split(&rest, '/');
        if (name.size > 0 && name.data[0] == '.' && !esi_http_is(name, ".well-known"))
            return false;
    }
    return true;
}
