/* http/fields.h - the fields of a form or a query, by name. They last until the process exits. Call from: a handler. */
#ifndef HTTP_FIELDS_H
#define HTTP_FIELDS_H

#include <engset/term.h>

/* All zero at first. */
struct esi_http_fields {
    struct esi_http_field *all;
    size_t count, capacity;
    const char *rest, *end; /* further pairs, one after the other, which are not indexed */
};

/* `pair` is the name and the value, each with a zero byte. It is not copied. */
void esi_http_fields_add(struct esi_http_fields *fields, const char *pair);

/* Adds the fields of "a=1&b=2", which decodes to no zero byte, to an empty set. */
void esi_http_fields_parse(struct esi_http_fields *fields, es_bin pairs);

/* NULL: there is none. */
const char *esi_http_fields_first(const struct esi_http_fields *fields, const char *name);

/* Returns the values in their order, and then NULL. */
const char *const *esi_http_fields_all(const struct esi_http_fields *fields, const char *name);

#endif
