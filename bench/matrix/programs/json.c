/* json.c - converts values with SIZE elements to JSON. */
#include "lists.h"
#include "timing.h"
#include <engset/sql.h>

static void build_integer(es_builder *builder, long i)
{
    es_build(builder, shuffled(i) * 1001);
}

static void build_price(es_builder *builder, long i)
{
    es_build(builder, (double)(1999 + i) / 100);
}

static void build_time(es_builder *builder, long i)
{
    es_build(builder, ES_SQL_TIME(1700000000000000 + i * 1000001));
}

static void build_row(es_builder *builder, long i)
{
    es_build(builder, ES_MAP("id", i, "name", "a name of a place", "open", true, "lat", 48 + (double)i / 7e5,
                             "lon", 11 + (double)i / 3e5));
}

/* Drops `term`. */
static void measure(const char *row, es_term term, long operations)
{
    while (repeats(row, operations)) {
        char *json = es_sql_to_json(term);
        CHECK(json);
        es_free(json);
    }
    es_drop(term);
}

ES_MAIN(args)
{
    static const char words[] = "обычный текст ";
    enum { WORDS_BYTES = sizeof words - 1 };
    timing_init(args.count, args.values);
    measure("json_ints", list_of(size, build_integer), size);
    measure("json_floats", list_of(size, build_float), size);
    measure("json_prices", list_of(size, build_price), size);
    measure("json_times", list_of(size, build_time), size);
    measure("json_rows", list_of(size, build_row), size);

    const long length = size * WORDS_BYTES;
    char *text = es_alloc((size_t)length);
    for (long i = 0; i < size; i++)
        memcpy(text + i * WORDS_BYTES, words, WORDS_BYTES);
    const es_bin bytes = es_bytes(text, (size_t)length);
    measure("json_cyrillic", es_keep(bytes), length);
    measure("json_blob", es_keep(ES_SQL_BLOB(bytes)), length);
}
