/* fields.c - a hash table with chains, in one array. An insertion compares no names, so names that a client has chosen to
 * collide slow down only the lookups of their bucket. */
#include "http/fields.h"

#include <engset.h>
#include <sys/param.h>
#include "http/space.h"
#include "http/text.h"

/* The entry of a field may be twelve times as large as its text. So only these are indexed, and others are searched. */
enum { PARSED_MAX = 1 << 17 };

/* A link is an index plus 1; 0: none. */
struct esi_http_field {
    const char *pair;
    uint32_t next;        /* in the bucket of this field */
    uint32_t first, last; /* of the bucket with this index */
};

/* FNV-1a. */
static struct esi_http_field *fields_bucket(const struct esi_http_fields *fields, const char *name)
{
    uint64_t hash = UINT64_C(14695981039346656037);
    for (; *name; name++)
        hash = (hash ^ (uint8_t)*name) * UINT64_C(1099511628211);
    return &fields->all[(hash ^ hash >> 32) % fields->capacity];
}

static void fields_link(struct esi_http_fields *fields, size_t index)
{
    struct esi_http_field *bucket = fields_bucket(fields, fields->all[index].pair);
    const uint32_t link = (uint32_t)index + 1;
    if (bucket->last)
        fields->all[bucket->last - 1].next = link;
    else
        bucket->first = link;
    bucket->last = link;
}

static void fields_grow(struct esi_http_fields *fields, size_t capacity)
{
    if (capacity >= UINT32_MAX)
        es_exit(es_am_system_limit);
    fields->all =
        esi_http_resize(fields->all, fields->capacity * sizeof *fields->all, capacity * sizeof *fields->all);
    fields->capacity = capacity;
    for (size_t i = 0; i < fields->count; i++)
        fields->all[i] = (struct esi_http_field){.pair = fields->all[i].pair};
    for (size_t i = 0; i < fields->count; i++)
        fields_link(fields, i);
}

void esi_http_fields_add(struct esi_http_fields *fields, const char *pair)
{
    if (fields->count == fields->capacity)
        fields_grow(fields, 2 * fields->capacity + 1);
    fields->all[fields->count].pair = pair;
    fields_link(fields, fields->count);
    fields->count++;
}

static char *field_decode(char *to, es_bin text)
{
    esi_http_decode(text, ' ', to);
    return to + strlen(to) + 1;
}

void esi_http_fields_parse(struct esi_http_fields *fields, es_bin pairs)
{
    size_t count = 0;
    for (es_bin rest = pairs; rest.size > 0;)
        if (esi_http_split(&rest, '&').size > 0)
            count++;
    fields_grow(fields, MIN(count + 1, PARSED_MAX));
    char *to = esi_http_resize(NULL, 0, pairs.size + count + 1); /* a pair may lack its "=" */
    while (pairs.size > 0) {
        es_bin pair = esi_http_split(&pairs, '&');
        if (pair.size == 0)
            continue;
        const char *start = to;
        to = field_decode(to, esi_http_split(&pair, '='));
        to = field_decode(to, pair);
        fields->end = to;
        if (fields->count < PARSED_MAX) {
            esi_http_fields_add(fields, start);
            fields->rest = to;
        }
    }
}

struct cursor {
    uint32_t link;
    const char *rest;
};

static struct cursor fields_begin(const struct esi_http_fields *fields, const char *name)
{
    return (struct cursor){fields->count ? fields_bucket(fields, name)->first : 0, fields->rest};
}

static const char *string_skip(const char *string)
{
    return string + strlen(string) + 1;
}

/* Returns the next value of that name. NULL: there is none. */
static const char *fields_next(const struct esi_http_fields *fields, const char *name, struct cursor *at)
{
    while (at->link) {
        const struct esi_http_field *field = &fields->all[at->link - 1];
        at->link = field->next;
        if (strcmp(field->pair, name) == 0)
            return string_skip(field->pair);
    }
    while (at->rest != fields->end) {
        const char *pair = at->rest;
        at->rest = string_skip(string_skip(pair));
        if (strcmp(pair, name) == 0)
            return string_skip(pair);
    }
    return NULL;
}

const char *esi_http_fields_first(const struct esi_http_fields *fields, const char *name)
{
    struct cursor at = fields_begin(fields, name);
    return fields_next(fields, name, &at);
}

const char *const *esi_http_fields_all(const struct esi_http_fields *fields, const char *name)
{
    size_t count = 0;
    for (struct cursor at = fields_begin(fields, name); fields_next(fields, name, &at);)
        count++;
    const char **values = esi_http_resize(NULL, 0, (count + 1) * sizeof *values);
    struct cursor at = fields_begin(fields, name);
    for (size_t i = 0; i < count; i++)
        values[i] = fields_next(fields, name, &at);
    return values;
}
