/* tests/term/values.c - integers, maps, atoms, bytes and fields of structs at their limits. */
#include "term_data.h"
#include <engset/match.h>
#include <engset/struct.h>
#include "base/fail.h"
#include "platform/sanitize.h"
#include "term/atom.h"
#include "term/build.h"
#include "term/builder.h"
#include "term/compare.h"
#include "term/spare.h"
#include "term/struct.h"

#define COUNT_OF(array) (sizeof(array) / sizeof *(array))

ES_ATOMS(two__);
ES_ATOM(with_line, "line_");

/* ---------------------------------------------------------------- order */

static int compared(const char *a, const char *b)
{
    struct esi_parse_result x = parsed(a), y = parsed(b);
    int order = es_compare(x.term, y.term);
    esi_parse_free(&x);
    esi_parse_free(&y);
    return (order > 0) - (order < 0);
}

#define assert_ascending(...) assert_in_order((const char *const[]){__VA_ARGS__, NULL})

static void assert_in_order(const char *const *texts)
{
    for (size_t i = 0; texts[i]; i++)
        for (size_t j = 0; texts[j]; j++)
            if (compared(texts[i], texts[j]) != (i > j) - (i < j))
                fail_msg("%s and %s", texts[i], texts[j]);
}

/* The floats are 2^53, 2^63, 2^64, 2^127 and 2^128. */
TEST(test_an_integer_is_compared_with_a_float_to_its_last_bit)
{
    assert_ascending("-16#100000000000000000000000000000001", "-3.402823669209385e38",
                     "-16#10000000000000001", "-1.8446744073709552e19", "-16#ffffffffffffffff", "-1", "-0.5",
                     "0", "5.0e-324", "1", "1.5", "16#1fffffffffffff", "9007199254740992.0",
                     "16#20000000000001", "9.223372036854776e18", "16#8000000000000001",
                     "16#ffffffffffffffff", "1.8446744073709552e19", "16#10000000000000001",
                     "16#18000000000000000", "3.0e19", "1.7014118346046923e38",
                     "16#80000000000000000000000000000001", "3.402823669209385e38",
                     "16#100000000000000000000000000000001", "16#100000000000000010000000000000000");
    assert_int_equal(compared("16#18000000000000000", "2.7670116110564327e19"), 0);
    assert_int_equal(compared("16#100000000000000000000000000000000", "3.402823669209385e38"), 0);
    assert_int_equal(compared("0", "-0.0"), 0);
    /* As in OTP 27: the two zeros are equal as numbers, and are two keys. */
    assert_int_equal(compared("0.0", "-0.0"), 0);
    assert_int_equal(compared("#{-0.0 => a}", "#{0.0 => a}"), -1);
    assert_int_equal(compared("#{0.0 => a, -0.0 => b}", "#{-0.0 => b, 0.0 => a}"), 0);
    assert_int_equal(compared("#{0.0 => a, -0.0 => b}", "#{0.0 => b}"), 1);
}

TEST(test_bitstrings_atoms_and_funs_are_ordered_by_their_parts)
{
    assert_ascending("<<>>", "<<0:1>>", "<<0:7>>", "<<0>>", "<<0,0:1>>", "<<0,1:2>>", "<<0,1:1>>",
                     "<<0,255>>", "<<1>>", "<<1:1>>", "<<128>>", "<<3:2>>");
    assert_ascending("''", "'\\0'", "'B'", "a", "'a\\0'", "aa", "b", "\xc3\xa9");
    assert_ascending("fun a:b/2", "fun a:b/3", "fun a:c/1", "fun b:a/0");
}

TEST(test_maps_are_ordered_by_size_then_by_keys_then_by_values)
{
    assert_ascending("#{}", "#{2=>z}", "#{1.0=>a}", "#{z=>1}", "#{z=>1.5}", "#{a=>1,b=>9}", "#{a=>2,b=>0}",
                     "#{a=>2,b=>1}", "#{a=>0,c=>0}");
    assert_int_equal(compared("#{a=>1}", "#{a=>1.0}"), 0);
}

TEST(test_this_node_stands_among_the_others_by_its_name_and_creation)
{
    es_atom names[3];
    assert_int_equal(es_atom_make("a@h", 3, &names[0]), ES_OK);
    assert_int_equal(es_atom_make("b@h", 3, &names[1]), ES_OK);
    assert_int_equal(es_atom_make("c@h", 3, &names[2]), ES_OK);
    esi_node_set(names[1], 5);
    const es_pid pids[] = {{1, esi_atom_index(names[0]), 9},
                           {1, esi_atom_index(names[1]), 4},
                           {1, 0, 0},
                           {1, esi_atom_index(names[1]), 6},
                           {1, esi_atom_index(names[2]), 1}};
    for (size_t i = 0; i < COUNT_OF(pids); i++)
        for (size_t j = 0; j < COUNT_OF(pids); j++)
            assert_int_equal(es_compare(es_lend(pids[i]), es_lend(pids[j])), (i > j) - (i < j));
    esi_node_set(es_am_nonode_nohost, 0);
}

TEST(test_identifiers_that_differ_in_one_field_are_not_equal)
{
    const es_ref refs[] = {{1, 2, 3, 4, 5, 5}, {9, 2, 3, 4, 5, 5}, {1, 9, 3, 4, 5, 5},
                           {1, 2, 9, 4, 5, 5}, {1, 2, 3, 9, 5, 5}, {1, 2, 3, 4, 9, 5}};
    for (size_t i = 0; i < COUNT_OF(refs); i++) {
        assert_int_equal(es_equal(es_lend(refs[0]), es_lend(refs[i])), i == 0);
        assert_int_equal(es_ref_equal(refs[0], refs[i]), i == 0);
    }
    for (uint32_t i = 0; i < 4; i++) {
        es_pid pid = {1 + (i == 1), 2 + (i == 2), 3 + (i == 3)};
        assert_int_equal(es_pid_equal(pid, (es_pid){1, 2, 3}), i == 0);
        assert_int_equal(es_port_equal((es_port){pid.id, pid.node, pid.creation}, (es_port){1, 2, 3}),
                         i == 0);
    }
}

/* ---------------------------------------------------------------- reading terms */

TEST(test_an_integer_has_one_form_wherever_it_comes_from)
{
    static const int64_t values[] = {INT64_MIN,     ESI_SMALL_MIN - 1, ESI_SMALL_MIN, 0,
                                     ESI_SMALL_MAX, ESI_SMALL_MAX + 1, INT64_MAX};
    for (size_t i = 0; i < COUNT_OF(values); i++) {
        char text[32];
        uint64_t words[4], *at = words;
        int64_t back = 1;
        snprintf(text, sizeof text, "%lld", (long long)values[i]);
        struct esi_parse_result term = parsed(text);
        assert_true(es_get_int64(term.term, &back) && back == values[i]);
        assert_true(es_match(term.term, values[i]));
        assert_true(es_equal(term.term, esi_put_int64(&at, values[i])));
        assert_true(values[i] < 0 || es_match(term.term, (uint64_t)values[i]));
        assert_true(values[i] < 0 || es_equal(term.term, esi_put_uint64(&at, (uint64_t)values[i])));
        esi_parse_free(&term);
    }
}

TEST(test_an_integer_is_read_only_into_a_type_that_it_fits)
{
    static const struct {
        const char *text;
        bool as_int, as_unsigned, as_int64, as_uint64;
    } integers[] = {{"-16#8000000000000001", 0, 0, 0, 0}, {"-16#80000001", 0, 0, 1, 0},
                    {"-16#80000000", 1, 0, 1, 0},         {"0", 1, 1, 1, 1},
                    {"16#80000000", 0, 1, 1, 1},          {"16#100000000", 0, 0, 1, 1},
                    {"16#8000000000000000", 0, 0, 0, 1},  {"16#10000000000000000", 0, 0, 0, 0}};
    int i32;
    unsigned u32;
    int64_t i64;
    uint64_t u64;
    for (size_t i = 0; i < COUNT_OF(integers); i++) {
        struct esi_parse_result term = parsed(integers[i].text);
        assert_true(es_is_integer(term.term));
        assert_int_equal(es_match(term.term, &i32), integers[i].as_int);
        assert_int_equal(es_match(es_lend(ES_LIST(term.term)), ES_LIST(&i32)), integers[i].as_int);
        assert_int_equal(es_match(term.term, &u32), integers[i].as_unsigned);
        assert_int_equal(es_match(term.term, &i64), integers[i].as_int64);
        assert_int_equal(es_match(term.term, &u64), integers[i].as_uint64);
        esi_parse_free(&term);
    }
}

TEST(test_what_a_term_does_not_have_is_not_read)
{
    es_term key, value;
    bool flag = true;
    assert_int_equal(es_list_length(es_nil()), 0);
    assert_int_equal(es_list_length(es_lend(ES_CONS(1, 2))), -1);
    assert_int_equal(es_list_length(es_lend(ES_TUPLE())), -1);
    assert_true(es_is_none(es_tuple_get(es_lend(ES_TUPLE(1)), 1)));
    assert_false(es_map_at(es_lend(ES_MAP(1, 2)), 1, &key, &value));
    assert_true(es_is_none(es_map_get(es_lend(ES_TUPLE(1, 2)), es_lend(1))));
    assert_true(es_is_none(es_map_get(es_lend(ES_MAP(1, 2)), es_lend(1.0))));
    assert_true(!es_get_bool(es_lend(es_am_ok), &flag) && flag);
    assert_true(es_get_bool(es_lend(es_am_false), &flag) && !flag);
}

TEST(test_a_literal_map_keeps_the_last_value_of_each_key)
{
    assert_prints(es_lend(ES_MAP(2, 1, 3, 2, 1, 3, 2, 4, 1, 5, 3, 6)), "#{1 => 5,2 => 4,3 => 6}");
    assert_prints(es_lend(ES_MAP(2, 1, 1, 2)), "#{1 => 2,2 => 1}");
}

/* The keys are the even numbers below 2 * `count`. Each comes `times` times, and its last value is `times`. */
static void assert_map_is_built(int count, int step, int times)
{
    struct esi_builder builder = {0};
    bool has_twice = false;
    assert_true(esi_builder_open(&builder, ESI_IN_MAP));
    for (int i = 0; i < count * times; i++) {
        int key = 2 * ((i + 1) * step % count);
        assert_int_equal(esi_builder_copy(&builder, es_lend(key)), ES_OK);
        assert_int_equal(esi_builder_copy(&builder, es_lend(ES_TUPLE(key, 1 + i / count))), ES_OK);
    }
    assert_true(esi_builder_close(&builder, &has_twice));
    assert_int_equal(has_twice, times > 1);
    assert_int_equal(es_map_size(builder.values[0]), count);
    for (int key = -1; key <= 2 * count; key++) {
        es_term value = es_map_get(builder.values[0], es_lend(key));
        assert_true(key % 2 || key == 2 * count ? es_is_none(value) : es_match(value, ES_TUPLE(key, times)));
    }
    esi_builder_fini(&builder);
}

TEST(test_a_map_of_any_size_and_order_has_the_last_value_of_each_key)
{
    for (int count = 1; count <= 40; count++) {
        assert_map_is_built(count, 1, 1);
        assert_map_is_built(count, 41, 1);
        assert_map_is_built(count, 43, 3);
    }
}

/* ---------------------------------------------------------------- atoms */

TEST(test_atoms_that_differ_in_one_byte_are_not_mixed_up)
{
    char text[24];
    for (size_t length = 1; length <= sizeof text; length++)
        for (size_t at = 0; at < length; at++) {
            es_atom atom, found;
            memset(text, '+', sizeof text);
            assert_int_equal(es_atom_make(text, length, &atom), ES_OK);
            assert_int_equal(es_atom_find(text, length, &found), ES_OK);
            assert_true(es_atom_equal(found, atom));
            assert_int_equal(es_atom_text(atom)[length], '\0');
            for (text[at] = 1; text[at] < ' '; text[at]++)
                assert_int_equal(es_atom_find(text, length, &found), ES_ENOTFOUND);
        }
}

TEST(test_the_empty_atom_and_the_longest_are_found)
{
    char text[4 * 255];
    es_atom atom, found;
    for (size_t i = 0; i < sizeof text; i++)
        text[i] = "\xf0\x9f\x98\x80"[i % 4];
    for (size_t length = 0; length <= sizeof text; length += 4) {
        assert_int_equal(es_atom_make(text, length, &atom), ES_OK);
        assert_int_equal(es_atom_find(text, length, &found), ES_OK);
        assert_true(es_atom_equal(found, atom));
        assert_int_equal(strlen(es_atom_text(atom)), length);
    }
}

TEST(test_a_declared_name_loses_one_underscore_and_a_text_none)
{
    assert_string_equal(es_atom_text(two__), "two_");
    assert_string_equal(es_atom_text(with_line), "line_");
}

TEST(test_the_table_takes_atoms_up_to_a_limit_that_has_a_maximum)
{
    es_atom atom;
    assert_int_equal(esi_atom_limit(), 1048576);
    esi_atom_set_limit(esi_atom_count() + 1);
    assert_int_equal(es_atom_make("the last one", 12, &atom), ES_OK);
    assert_int_equal(es_atom_make("one behind it", 13, &atom), ES_ELIMIT);
    esi_atom_set_limit(ESI_ATOM_LIMIT_MAX + 1);
    assert_int_equal(esi_atom_limit(), ESI_ATOM_LIMIT_MAX);
    esi_atom_set_limit(ESI_ATOM_LIMIT_DEFAULT);
}

/* ---------------------------------------------------------------- bytes */

TEST(test_a_bitstring_of_each_length_is_copied_and_a_long_one_shared)
{
    uint8_t bytes[ESI_BIN_INLINE_MAX + 2];
    memset(bytes, 0xff, sizeof bytes);
    for (uint64_t bits = 0; bits <= 8 * sizeof bytes; bits++) {
        uint64_t words[16], *at = words, copied[16], back_bits = 0;
        struct esi_offheap *chain = NULL, *other = NULL;
        const uint8_t *back = bytes;
        size_t count = 0;
        es_term term = esi_put_bits(&at, bytes, bits, &chain);
        assert_int_equal(esi_term_measure(term, &count), ES_OK);
        assert_int_equal(count, at - words);
        assert_true(es_get_bits(esi_term_copy(term, copied, &other), &back, &back_bits));
        assert_int_equal(back_bits, bits);
        assert_true(bits % 8 == 0 || back[bits / 8] == (uint8_t)(0xff00 >> bits % 8));
        assert_int_equal(chain != NULL, bits > UINT64_C(8) * ESI_BIN_INLINE_MAX);
        assert_int_equal(other != NULL, chain != NULL);
        esi_offheap_release(chain);
        esi_offheap_release(other);
    }
}

TEST(test_shared_bytes_may_be_none_and_need_memory)
{
    es_shared_bin bin;
    int64_t live = esi_shared_live();
    assert_int_equal(es_shared_bin_make(NULL, 0, &bin), ES_OK);
    assert_prints(es_lend(bin), "<<>>");
    es_shared_bin_release(bin);
    assert_int_equal(es_shared_bin_make("x", 1, &bin), ES_OK);
    assert_prints(es_lend(bin), "<<\"x\">>");
    es_shared_bin_release(bin);
    assert_int_equal(es_shared_bin_make("", SIZE_MAX, &bin), ES_ENOMEM);
    esi_fail_after(1);
    assert_int_equal(es_shared_bin_make("x", 1, &bin), ES_ENOMEM);
    assert_true(esi_fail_stop());
    assert_int_equal(esi_shared_live(), live);
}

TEST(test_spare_memory_is_given_once_and_only_for_a_size_that_suits_it)
{
    enum { ROOM = 1 << 20 };
    size_t room = 0;
    if (ESI_ASAN) /* no memory is kept there */
        return;
    esi_shared_unref(esi_shared_new(ROOM));
    assert_null(esi_spare_take((size_t)2 * ROOM, &room));
    assert_null(esi_spare_take(ROOM / 4, &room));
    void *memory = esi_spare_take(ROOM - 100, &room);
    assert_non_null(memory);
    assert_true(room >= ROOM);
    assert_null(esi_spare_take(ROOM, &(size_t){0}));
    assert_true(esi_spare_put(memory, room));
    assert_null(esi_spare_take(room + 1, &room));
    esi_spare_clear();
    assert_null(esi_spare_take(ROOM, &room));
}

/* ---------------------------------------------------------------- fields of structs */

typedef struct {
    int8_t i8[2];
    int16_t i16[2];
    int32_t i32[2];
    int64_t i64[2];
    uint8_t u8;
    uint16_t u16[2];
    uint32_t u32[2];
    uint64_t u64[2];
    bool flags[2];
    es_atom atoms[2];
    es_pid pids[2];
    float narrow;
    char text[4];
    uint8_t bytes[4];
} kinds;
ES_STRUCT(kinds, i8, i16, i32, i64, u8, u16, u32, u64, flags, atoms, pids, narrow, text, bytes);

typedef struct {
    uint8_t first[100], second[100];
} halves;
ES_STRUCT(halves, first, second);

static const struct es_struct_field *field_of(const char *name)
{
    const struct es_struct_field *field = kinds_has_no_ES_STRUCT.fields;
    while (strcmp(field->name, name) != 0)
        field++;
    return field;
}

static es_err set_field(kinds *object, const char *name, const char *text)
{
    struct esi_parse_result term = parsed(text);
    es_err error = esi_field_from_term(field_of(name), term.term, object);
    esi_parse_free(&term);
    return error;
}

static void assert_field(const kinds *object, const char *name, const char *text)
{
    uint64_t words[32], *at = words;
    struct esi_offheap *chain = NULL;
    assert_prints(esi_field_to_term(field_of(name), object, &at, &chain), text);
    assert_int_equal(at - words, esi_field_measure(field_of(name), object));
}

TEST(test_each_kind_of_field_takes_its_least_and_its_greatest_value)
{
    static const char *const fields[][2] = {{"i8", "[-128,127]"},
                                            {"i16", "[-32768,32767]"},
                                            {"i32", "[-2147483648,2147483647]"},
                                            {"i64", "[-9223372036854775808,9223372036854775807]"},
                                            {"u8", "255"},
                                            {"u16", "[0,65535]"},
                                            {"u32", "[0,4294967295]"},
                                            {"u64", "[0,18446744073709551615]"},
                                            {"flags", "[false,true]"},
                                            {"atoms", "[a,b]"},
                                            {"pids", "[none,none]"},
                                            {"narrow", "-3.4028234663852886e38"},
                                            {"text", "<<\"abc\">>"},
                                            {"bytes", "<<1,0,3,4>>"}};
    kinds object;
    memset(&object, 0x55, sizeof object);
    for (size_t i = COUNT_OF(fields); i-- > 0;) /* a write that is too long changes the field behind it */
        assert_int_equal(set_field(&object, fields[i][0], fields[i][1]), ES_OK);
    for (size_t i = 0; i < COUNT_OF(fields); i++)
        assert_field(&object, fields[i][0], fields[i][1]);
}

TEST(test_a_field_refuses_a_value_beyond_its_range_or_of_another_type)
{
    static const char *const beyond[][2] = {{"i8", "[0,-129]"},
                                            {"i16", "[0,-32769]"},
                                            {"i32", "[0,-2147483649]"},
                                            {"i32", "[0,2147483648]"},
                                            {"i64", "[0,9223372036854775808]"},
                                            {"u8", "256"},
                                            {"u16", "[0,65536]"},
                                            {"u64", "[0,-1]"},
                                            {"u64", "[0,18446744073709551616]"},
                                            {"narrow", "3.5e38"},
                                            {"narrow", "-3.5e38"},
                                            {"i8", "[]"}},
                             *const others[][2] = {{"i8", "[0,1.0]"},
                                                   {"i8", "[0,1|2]"},
                                                   {"i8", "<<1,2>>"},
                                                   {"flags", "[true,1]"},
                                                   {"flags", "[true,ok]"},
                                                   {"atoms", "[a,[]]"},
                                                   {"pids", "[none,undefined]"},
                                                   {"text", "\"a\""},
                                                   {"text", "<<0>>"},
                                                   {"text", "<<1,0>>"}};
    kinds object;
    for (size_t i = 0; i < COUNT_OF(beyond); i++)
        assert_int_equal(set_field(&object, beyond[i][0], beyond[i][1]), ES_ERANGE);
    for (size_t i = 0; i < COUNT_OF(others); i++)
        assert_int_equal(set_field(&object, others[i][0], others[i][1]), ES_EINVAL);
}

TEST(test_short_bytes_clear_the_rest_and_a_full_text_ends_with_its_field)
{
    kinds object;
    memset(&object, 'x', sizeof object);
    assert_field(&object, "text", "<<\"xxxx\">>");
    assert_int_equal(set_field(&object, "text", "<<\"a\">>"), ES_OK);
    assert_int_equal(set_field(&object, "bytes", "<<1>>"), ES_OK);
    assert_memory_equal(object.text, "a\0\0", 4);
    assert_field(&object, "bytes", "<<1,0,0,0>>");
}

TEST(test_a_struct_without_memory_for_its_bytes_keeps_none_of_them)
{
    static const halves object;
    uint64_t words[32];
    struct esi_offheap *chain = NULL;
    int64_t live = esi_shared_live();
    bool is_short = true;
    assert_int_equal(esi_struct_atom(&halves_has_no_ES_STRUCT, &(es_atom){0}), ES_OK); /* its first use */
    for (uint64_t n = 1; is_short; n++) {
        esi_fail_after(n);
        es_term term = esi_struct_to_term(&halves_has_no_ES_STRUCT, &object, words, &chain);
        is_short = esi_fail_stop();
        assert_int_equal(es_is_none(term), is_short);
        assert_int_equal(esi_shared_live(), live + (is_short ? 0 : 2));
    }
    esi_offheap_release(chain);
}

TEST(test_structs_that_differ_in_one_property_are_not_the_same)
{
    static const struct es_struct_field fields[] = {
        {"a", 0, 4, ESI_FIELD_I32, NULL, false, false, NULL, {0}},
        {"b", 0, 4, ESI_FIELD_I32, NULL, false, false, NULL, {0}},
        {"a", 4, 4, ESI_FIELD_I32, NULL, false, false, NULL, {0}},
        {"a", 0, 4, ESI_FIELD_U32, NULL, false, false, NULL, {0}}};
    es_atom words[7] = {{0}};
    const struct es_struct_descriptor types[] = {
        {"t", 8, 1, fields, &words[0]},     {"u", 8, 1, fields, &words[1]},
        {"t", 4, 1, fields, &words[2]},     {"t", 8, 2, fields, &words[3]},
        {"t", 8, 1, fields + 1, &words[4]}, {"t", 8, 1, fields + 2, &words[5]},
        {"t", 8, 1, fields + 3, &words[6]}};
    for (size_t i = 0; i < COUNT_OF(types); i++)
        assert_int_equal(esi_struct_is_same(&types[0], &types[i]), i == 0);
}
