/* tests/term/match.c - patterns match what they should, bind variables, and their tags never hide a
 * message that matches. */
#include "term_data.h"

#include <limits.h>
#include <engset/match.h>
#include "term/compare.h"
#include "term/tag.h"

ES_ATOMS(ping, pong, add);

/* A term for a variable. tests/cxx compiles this file as C++, where a literal would not last. */
#ifdef __cplusplus
#define STORED(x) es_keep(x)
#else
#define STORED(x) es_lend(x)
#endif

static void test_values_match_themselves_and_nothing_else(void **state)
{
    es_term term = STORED(ES_TUPLE(ping, 1, 2.5, "bytes", ES_LIST(1, 2), ES_NIL, true));
    (void)state;
    assert_true(es_match(term, ES_TUPLE(ping, 1, 2.5, "bytes", ES_LIST(1, 2), ES_NIL, true)));
    assert_true(es_match(term, ES_TUPLE(ping, ES_ANY, ES_ANY, ES_ANY, ES_ANY, ES_ANY, ES_ANY)));
    assert_true(es_match(term, term));
    assert_false(es_match(term, ES_TUPLE(pong, ES_ANY, ES_ANY, ES_ANY, ES_ANY, ES_ANY, ES_ANY)));
    assert_false(es_match(term, ES_TUPLE(ping, 1)));
    assert_false(es_match(term, ES_TUPLE(ping, 1, 2.5, "byteS", ES_LIST(1, 2), ES_NIL, true)));
    assert_false(es_match(term, ES_TUPLE(ping, 1.0, 2.5, "bytes", ES_LIST(1, 2), ES_NIL, true)));
    assert_false(es_match(term, ES_TUPLE(ping, 1, 2.5, "bytes", ES_LIST(1, 2, 3), ES_NIL, true)));
    assert_false(es_match(term, ES_TUPLE(ping, 1, 2.5, "bytes", ES_LIST(1, 2), ES_NIL, false)));
    assert_false(es_match(term, ping));
    assert_true(es_match(es_lend(ping), ping));
    assert_true(es_match(es_lend(ES_TUPLE()), ES_TUPLE()));
    assert_false(es_match(es_lend(ES_NIL), ES_TUPLE()));
    assert_true(es_match(es_lend(ES_LIST()), ES_NIL));
    assert_false(es_match(es_none(), ES_TUPLE(ping)));
    assert_false(es_match(es_none(), 1));
}

static void test_integers_bind_to_what_they_fit(void **state)
{
    int i = 0;
    unsigned u = 0;
    int64_t n = 0;
    uint64_t m = 0;
    long long l = 0;
    double d = 0;
    (void)state;
    assert_true(es_match(es_lend(-5), &i) && i == -5);
    assert_true(es_match(es_lend(INT_MAX), &i) && i == INT_MAX);
    assert_false(es_match(es_lend((int64_t)INT_MAX + 1), &i));
    assert_false(es_match(es_lend(-5), &u));
    assert_true(es_match(es_lend(UINT_MAX), &u) && u == UINT_MAX);
    assert_true(es_match(es_lend(INT64_MIN), &n) && n == INT64_MIN);
    assert_true(es_match(es_lend(INT64_MAX), &l) && l == INT64_MAX);
    assert_true(es_match(es_lend(UINT64_MAX), &m) && m == UINT64_MAX);
    assert_false(es_match(es_lend(UINT64_MAX), &n));
    assert_false(es_match(es_lend(-1), &m));
    assert_false(es_match(es_lend(1), &d));
    assert_false(es_match(es_lend(1.0), &n));
    assert_true(es_match(es_lend(-2.5), &d) && d == -2.5);
    assert_true(es_match(es_lend(ES_TUPLE(1, INT64_MIN, INT64_MAX)), ES_TUPLE(&i, &n, &l)) && i == 1 &&
                n == INT64_MIN && l == INT64_MAX);
}

static void test_an_unsigned_deep_in_a_pattern_takes_no_larger_number(void **state)
{
    unsigned u = 0;
    (void)state;
    assert_true(es_match(es_lend(ES_LIST(ES_TUPLE(UINT_MAX))), ES_LIST(ES_TUPLE(&u))) && u == UINT_MAX);
    assert_false(es_match(es_lend(ES_LIST(ES_TUPLE((int64_t)UINT_MAX + 1))), ES_LIST(ES_TUPLE(&u))));
}

static void test_binders_take_their_own_type_alone(void **state)
{
    const es_pid here = {5, 0, 0}, there = {5, 6, 7};
    const es_ref ref = {1, 2, 3, 4, 5, 5};
    const es_port port = {8, 9, 10};
    es_pid pid = {0};
    es_ref got_ref = {0};
    es_port got_port = {0};
    es_atom atom = {0};
    es_bin bin = {0};
    bool yes = false;
    es_term any = {0};
    es_term term = STORED(ES_TUPLE(here, there, ref, port, ping, "text", true, ES_TUPLE(1)));
    (void)state;
    assert_true(es_match(term, ES_TUPLE(&pid, ES_ANY, &got_ref, &got_port, &atom, &bin, &yes, &any)));
    assert_true(es_pid_equal(pid, here) && es_ref_equal(ref, got_ref) && es_port_equal(port, got_port) &&
                yes);
    assert_true(es_atom_equal(atom, ping) && bin.size == 4 && memcmp(bin.data, "text", 4) == 0);
    assert_prints(any, "{1}");
    assert_true(es_match(term, ES_TUPLE(here, there, ref, port, ES_ANY, ES_ANY, ES_ANY, ES_ANY)));
    assert_true(es_match(es_tuple_get(term, 1), &pid) && es_pid_equal(pid, there));
    assert_false(es_match(term, &pid) || es_match(term, &got_ref) || es_match(term, &atom) ||
                 es_match(term, &bin));
    assert_false(es_match(es_lend(here), &got_ref) || es_match(es_lend(ping), &yes) ||
                 es_match(es_lend(1), &atom));
    assert_true(es_match(es_lend(true), &atom) && es_atom_equal(atom, es_am_true));
}

static void test_lists_come_apart(void **state)
{
    es_term head, tail;
    int64_t n = 0, m = 0;
    (void)state;
    assert_true(es_match(es_lend(ES_LIST(1, 2, 3)), ES_CONS(&n, &tail)) && n == 1);
    assert_prints(tail, "[2,3]");
    assert_true(es_match(es_lend(ES_LIST(1, 2, 3)), ES_CONS(1, ES_CONS(&n, &tail))) && n == 2);
    assert_true(es_match(es_lend(ES_LIST(1, 2)), ES_LIST(&n, &m)) && m == 2);
    assert_false(es_match(es_lend(ES_LIST(1)), ES_LIST(&n, &m)));
    assert_false(es_match(es_lend(ES_NIL), ES_CONS(&head, &tail)));
    assert_true(es_match(es_lend(ES_CONS(1, 2)), ES_CONS(&n, &m)) && m == 2);
}

static void test_a_map_in_a_pattern_asks_for_its_keys_and_a_bound_map_for_all(void **state)
{
    int64_t n = 0, m = 0;
    es_term term = STORED(ES_MAP(ping, 1, pong, 2, "key", 3, 1.0, 4, 1, 5));
    uint64_t words[32];
    struct esi_offheap *chain = NULL;
    es_term real = esi_term_copy(es_lend(ES_MAP(ping, 1)), words, &chain);
    (void)state;
    assert_int_equal(es_map_size(term), 5);
    assert_true(es_match(term, ES_MAP("key", &n, ping, &m)) && n == 3 && m == 1);
    assert_true(es_match(term, ES_MAP(1, 5, 1.0, 4)));
    assert_true(es_match(term, ES_MAP()));
    assert_false(es_match(term, ES_MAP(add, &n)));
    assert_false(es_match(term, ES_MAP(ping, 2)));
    assert_false(es_match(term, real));
    assert_true(es_match(es_lend(ES_MAP(ping, 1)), real));
    assert_int_equal(es_map_size(es_lend(ES_MAP(ping, 1, ping, 2))), 1);
    assert_true(es_match(es_lend(ES_MAP(ping, 1, ping, 2)), ES_MAP(ping, 2)));
}

static void test_a_bound_term_in_a_pattern_is_compared_however_deep(void **state)
{
    static char text[20000];
    struct esi_parse_result a, b;
    es_term same;
    (void)state;
    memset(text, '[', 9000);
    memset(text + 9000, ']', 9000);
    a = parsed(text);
    b = parsed(text);
    assert_true(es_match(a.term, b.term));
    assert_true(es_match(es_lend(ES_TUPLE(ping, a.term)), ES_TUPLE(ping, b.term)));
    assert_true(es_match(es_lend(ES_TUPLE(ping, a.term)), ES_TUPLE(ping, &same)));
    esi_parse_free(&a);
    esi_parse_free(&b);
}

static es_term bound_term;
static es_atom bound_atom;
static int64_t bound_int;
static es_ref bound_ref;
static bool bound_bool;
static es_pid bound_pid;
static es_bin bound_bin;

/* Tries one of many patterns. Returns whether it matches, and its tag. */
static bool try_pattern(int number, es_term term, uint32_t *tag)
{
    switch (number) {
#define PATTERN(number, literal)                \
    case number:                                \
        *tag = esi_pattern_tag(ESI_T(literal)); \
        return es_match(term, literal)
        PATTERN(0, ping);
        PATTERN(1, ES_TUPLE(ping));
        PATTERN(2, ES_TUPLE(ping, ES_ANY));
        PATTERN(3, ES_TUPLE(&bound_atom, ES_ANY));
        PATTERN(4, ES_TUPLE(&bound_term, ES_ANY));
        PATTERN(5, ES_TUPLE(ES_ANY, ES_ANY));
        PATTERN(6, ES_TUPLE(&bound_ref, ES_ANY));
        PATTERN(7, ES_TUPLE(((es_ref){1, 0, 0, 0, 0, 0}), ES_ANY));
        PATTERN(8, ES_TUPLE(&bound_int, ES_ANY));
        PATTERN(9, ES_TUPLE(&bound_pid, ES_ANY));
        PATTERN(10, ES_TUPLE(&bound_bool, ES_ANY));
        PATTERN(11, ES_TUPLE(true, ES_ANY));
        PATTERN(12, ES_TUPLE());
        PATTERN(13, ES_ANY);
        PATTERN(14, &bound_term);
        PATTERN(15, &bound_atom);
        PATTERN(16, &bound_int);
        PATTERN(17, &bound_bool);
        PATTERN(18, &bound_ref);
        PATTERN(19, &bound_bin);
        PATTERN(20, ES_CONS(ES_ANY, ES_ANY));
        PATTERN(21, ES_MAP());
        PATTERN(22, 1);
        PATTERN(23, "x");
        PATTERN(24, ES_TUPLE(1, ES_ANY));
        PATTERN(25, ES_TUPLE(ES_TUPLE(ping), ES_ANY));
        PATTERN(26, ES_TUPLE(&bound_bin, ES_ANY));
        PATTERN(27, ES_NIL);
        PATTERN(28, ES_TUPLE(ping, ES_ANY, ES_ANY, ES_ANY, ES_ANY, ES_ANY));
        PATTERN(29, true);
    default:
        return false;
    }
}

static void test_the_tags_of_a_pattern_and_of_a_term_it_matches_always_meet(void **state)
{
    const es_ref one = {1, 0, 0, 0, 0, 0}, far = {1, 0, 7, 1, 3, 3};
    const es_term terms[] = {
        STORED(ping),
        STORED(true),
        STORED(1),
        STORED(one),
        STORED("x"),
        es_nil(),
        STORED(ES_LIST(1)),
        STORED(ES_MAP(1, 2)),
        STORED(ES_TUPLE()),
        STORED(ES_TUPLE(ping)),
        STORED(ES_TUPLE(ping, 1)),
        STORED(ES_TUPLE(pong, 1)),
        STORED(ES_TUPLE(true, 1)),
        STORED(ES_TUPLE(one, 1)),
        STORED(ES_TUPLE(far, 1)),
        STORED(ES_TUPLE(1, 1)),
        STORED(ES_TUPLE(((es_pid){1, 0, 0}), 1)),
        STORED(ES_TUPLE(((es_pid){1, 2, 0}), 1)),
        STORED(ES_TUPLE("x", 1)),
        STORED(ES_TUPLE(ES_TUPLE(ping), 1)),
        STORED(ES_TUPLE(ping, 1, 2, 3, 4, 5)),
    };
    int matches = 0, skipped = 0;
    uint32_t tag = 0;
    (void)state;
    for (size_t i = 0; i < sizeof terms / sizeof *terms; i++) {
        for (int number = 0; number < 30; number++) {
            bool matched = try_pattern(number, terms[i], &tag);
            matches += matched;
            skipped += !esi_tag_may_match(tag, esi_term_tag(terms[i]));
            if (matched)
                assert_true(esi_tag_may_match(tag, esi_term_tag(terms[i])));
            assert_int_not_equal(esi_term_tag(terms[i]), ESI_TAG_ANY);
        }
    }
    assert_true(matches > 60);
    assert_true(skipped > 200); /* the tags save many matches */
}

static void test_random_terms_match_themselves_and_their_tags_meet(void **state)
{
    static struct random_text random;
    (void)state;
    random.seed = 99;
    for (int i = 0; i < 5000; i++) {
        struct esi_parse_result a = parsed(random_text(&random)), b = parsed(random.text);
        uint32_t tag;
        assert_true(es_match(a.term, b.term));
        for (int number = 0; number < 30; number++)
            if (try_pattern(number, a.term, &tag))
                assert_true(esi_tag_may_match(tag, esi_term_tag(a.term)));
        assert_true(esi_tag_may_match(esi_pattern_tag(ESI_T(b.term)), esi_term_tag(a.term)));
        esi_parse_free(&a);
        esi_parse_free(&b);
    }
}

static void test_each_kind_of_integer_keeps_its_value(void **state)
{
    enum colour { RED, BLUE } colour = BLUE;
    enum __attribute__((packed)) { SMALL = 200 } small = SMALL;
    es_err error = ES_ENOMEM;
    const volatile short negative = -3;
    _Atomic(long) atomic = LONG_MIN;
    struct {
        bool flag : 1;
    } bits = {true};
    (void)state;
    es_term term = STORED(ES_TUPLE(colour, small, error, negative, atomic, bits.flag, (signed char)-128,
                                   (unsigned char)255, (unsigned short)65535, UINT_MAX, ULLONG_MAX, 0.5f));
    struct esi_parse_result expected = parsed("{1, 200, -1, -3, -9223372036854775808, true, -128, 255, "
                                              "65535, 4294967295, 18446744073709551615, 0.5}");
    assert_true(es_equal(term, expected.term));
    esi_parse_free(&expected);
#ifndef __cplusplus
    assert_true(es_match(es_lend(0), &colour));
    assert_int_equal(colour, RED);
#endif
}

#ifndef __cplusplus
/* gcc's preprocessor looks for nested literals: see engset/overload.h. */
static void test_an_expression_that_resembles_a_literal_keeps_its_type(void **state)
{
#define add(a, b) ((a) + (b))
#define BRACES                    \
    (es_bin)                      \
    {                             \
        (const uint8_t *)"abc", 2 \
    }
    int count = 0;
    (void)state;
    assert_true(es_match(es_lend(ES_LIST().w), ESI_NIL_WORD));
    assert_true(es_match(es_lend(((void)count, ES_LIST(1))), ES_LIST(1)));
    assert_true(es_match(es_lend(((count = 1, count = 0), 2)), 2));
    assert_true(es_match(es_lend(((es_bin){(const uint8_t *)"abc", 2})), "ab"));
    assert_true(es_match(es_lend(((char[]){'a', 'b', 0})), "ab"));
    assert_true(es_match_literal(es_lend("ab"), ES_T(BRACES)));
    assert_true(es_match(es_lend(ES_TUPLE(add, (add), ((add)))), ES_TUPLE(add, add, add)));
    assert_true(es_match(es_lend(ES_TUPLE(ES_LIST(ES_TUPLE(++count)))), ES_TUPLE(ES_LIST(ES_TUPLE(1)))));
    assert_int_equal(count, 1);
#undef add
#undef BRACES
}
#endif

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_values_match_themselves_and_nothing_else),
        cmocka_unit_test(test_integers_bind_to_what_they_fit),
        cmocka_unit_test(test_an_unsigned_deep_in_a_pattern_takes_no_larger_number),
        cmocka_unit_test(test_binders_take_their_own_type_alone),
        cmocka_unit_test(test_lists_come_apart),
        cmocka_unit_test(test_a_map_in_a_pattern_asks_for_its_keys_and_a_bound_map_for_all),
        cmocka_unit_test(test_a_bound_term_in_a_pattern_is_compared_however_deep),
        cmocka_unit_test(test_the_tags_of_a_pattern_and_of_a_term_it_matches_always_meet),
        cmocka_unit_test(test_random_terms_match_themselves_and_their_tags_meet),
        cmocka_unit_test(test_each_kind_of_integer_keeps_its_value),
#ifndef __cplusplus
        cmocka_unit_test(test_an_expression_that_resembles_a_literal_keeps_its_type),
#endif
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
