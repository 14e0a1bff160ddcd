/* json.c - writes JSON. */
#include <jansson.h>
#include <stdarg.h>
#include "orders.h"

static void value_free(void *value)
{
    json_decref(value);
}

char *encode_json(const char *format, ...)
{
    json_error_t error;
    va_list values;
    va_start(values, format);
    json_t *value = json_vpack_ex(&error, 0, format, values);
    va_end(values);
    if (!value)
        es_exit(ES_TUPLE(es_am_badarg, error.text));
    es_must(es_own(value, value_free)); /* es_alloc() may terminate the process */
    const size_t size = json_dumpb(value, NULL, 0, JSON_COMPACT);
    char *line = es_alloc(size + sizeof "\n");
    if (size == 0 || json_dumpb(value, line, size, JSON_COMPACT) != size)
        es_must(es_fail(ES_ENOMEM, "no memory to write JSON"));
    memcpy(line + size, "\n", sizeof "\n");
    es_disown(value);
    json_decref(value);
    return line;
}
