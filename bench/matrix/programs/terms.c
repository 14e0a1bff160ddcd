/* terms.c - builds, compares, encodes, prints and parses terms with SIZE elements. */
#include "lists.h"
#include "timing.h"

enum { ELEMENT_BYTES_MAX = 64, VERSION_TAG = 131, MAP_TAG = 116, BINARY_TAG = 109, SMALL_INTEGER_TAG = 97 };

static void build_text_key(es_builder *builder, long i)
{
    char key[32];
    const int length = snprintf(key, sizeof key, "user:%ld", i);
    es_build(builder, es_bytes(key, (size_t)length));
}

static es_term map_of(void (*build_key)(es_builder *, long))
{
    es_builder *builder = es_builder_new();
    es_build_map(builder);
    for (long i = 0; i < size; i++) {
        build_key(builder, shuffled(i));
        es_build(builder, i);
    }
    es_build_end(builder);
    return es_builder_finish(builder);
}

/* Returns a map in the external format, with its keys out of order. Erlang writes a large map like this. */
static es_bin unsorted_map(size_t capacity)
{
    uint8_t *bytes = es_alloc(capacity);
    size_t used =
        (size_t)es_pack(bytes, capacity, ES_UINT(8, VERSION_TAG), ES_UINT(8, MAP_TAG), ES_UINT(32, size));
    for (long i = 0; i < size; i++) {
        char key[32];
        snprintf(key, sizeof key, "user:%ld", shuffled(i));
        used += (size_t)es_pack(bytes + used, capacity - used, ES_UINT(8, BINARY_TAG), ES_SIZED(32, key),
                                ES_UINT(8, SMALL_INTEGER_TAG), ES_UINT(8, 1));
    }
    return es_bytes(bytes, used);
}

static void measure_decoding(const char *row, es_bin bytes)
{
    while (repeats(row, size)) {
        es_term term;
        es_must(es_binary_to_term(bytes.data, bytes.size, 0, &term));
        es_drop(term);
    }
}

static void measure_text(es_term items, size_t capacity)
{
    char *text = es_alloc(capacity);
    const es_term floats = list_of(size, build_float);
    while (repeats("print_floats", size))
        es_print(text, capacity, floats);
    while (repeats("print", size))
        es_print(text, capacity, items);
    es_print(text, capacity, items);
    while (repeats("parse", size)) {
        es_term term;
        es_must(es_parse_term(text, &term));
        es_drop(term);
    }
}

static void measure_bit_syntax(void)
{
    while (repeats("bit_syntax", size))
        for (long i = 0; i < size; i++) {
            uint8_t packet[64];
            unsigned flags, id;
            es_bin topic, body;
            const int64_t length = es_pack(packet, sizeof packet, ES_UINT(4, 3), ES_UINT(4, 2),
                                           ES_SIZED(16, "a/topic"), ES_UINT(32, i), "body");
            const bool matches =
                es_match_bytes(es_bytes(packet, (size_t)length), ES_UINT(4, 3), ES_UINT(4, &flags),
                               ES_SIZED(16, &topic), ES_UINT(32, &id), ES_REST(&body));
            CHECK(matches);
        }
}

ES_MAIN(args)
{
    timing_init(args.count, args.values);
    const size_t capacity = ELEMENT_BYTES_MAX * (size_t)(size + 1);
    const es_term items = list_of(size, build_item);
    const es_term same = list_of(size, build_item);
    const es_term map = map_of(build_index);
    es_bin encoded;

    while (repeats("build_list", size))
        es_drop(list_of(size, build_item));
    while (repeats("build_map", size))
        es_drop(map_of(build_text_key));
    while (repeats("map_get", size))
        for (long i = 0; i < size; i++)
            CHECK(!es_is_none(es_map_get(map, es_lend(shuffled(i)))));
    while (repeats("compare", size))
        CHECK(es_compare(items, same) == 0);
    while (repeats("copy", size))
        es_drop(es_keep(items));
    while (repeats("encode", size))
        es_drop(es_term_to_binary(items, 0));
    CHECK(es_get_bin(es_term_to_binary(items, 0), &encoded));
    measure_decoding("decode", encoded);
    measure_decoding("decode_map", unsorted_map(capacity));
    measure_text(items, capacity);
    measure_bit_syntax();
}
