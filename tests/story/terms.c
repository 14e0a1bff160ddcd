/* terms.c - terms as bytes, and terms that are built piece by piece, as processes use them. */
#include <engset/build.h>
#include <engset/external.h>
#include "story.h"
#include "quiet.h"

ES_ATOMS(user, build_end, builder_finish, builder_free, term_to_binary);

/* ---- bytes ---- */

/* Converts `term` to bytes and back. */
static bool survives(es_term term, unsigned flags, size_t most_bytes)
{
    es_term binary = esi_term_to_binary(term, flags), again = es_none();
    es_bin bytes = {0};
    bool good = es_get_bin(binary, &bytes) && bytes.size <= most_bytes &&
                es_binary_to_term(bytes.data, bytes.size, flags, &again) == (int64_t)bytes.size &&
                es_equal(term, again);
    es_drop(binary);
    es_drop(again);
    return good;
}

STORY(a_term_becomes_bytes_and_a_term_again, "DST-26")
{
    static char long_text[100000];
    memset(long_text, 'x', sizeof long_text);
    EXPECT(survives(es_lend(es_am_ok), 0, 8));
    EXPECT(survives(es_lend(ES_TUPLE(user, es_self(), 1.5, ES_LIST(1, 2), "text")), 0, 100));
    EXPECT(survives(es_lend(es_bytes(long_text, 600)), 0, 700));
    es_term large = es_keep(ES_TUPLE(user, es_bytes(long_text, sizeof long_text)));
    EXPECT(survives(large, 0, sizeof long_text + 100));
    EXPECT(survives(large, ES_COMPRESSED, 1000));
    EXPECT(survives(es_lend(es_am_ok), ES_COMPRESSED, 8));
    es_drop(large);
    EXPECT(is_quiet());
}

STORY(bytes_behind_a_term_are_left_to_the_caller, "")
{
    static const uint8_t two[] = {131, 97, 1, 131, 97, 2};
    es_term term = es_none();
    int n = 0;
    EXPECT(es_binary_to_term(two, sizeof two, 0, &term) == 3 && es_match(term, &n) && n == 1);
    EXPECT(es_binary_to_term(two + 3, 3, 0, &term) == 3 && es_match(term, &n) && n == 2);
}

STORY(bytes_that_cannot_be_a_term_are_refused_with_the_cause, "SEC-07")
{
    static const uint8_t unknown[] = {131, 119, 9, 'n', 'e', 'v', 'e', 'r', 'm', 'a', 'd', 'e'},
                         compressed[] = {131,  80,   0,    0,    0,    8,    0x78, 0x9c, 0xcb, 0x60, 0x2a,
                                         0x67, 0x4c, 0x2c, 0x67, 0x4c, 0x02, 0,    0x09, 0x72, 0x02, 0x1e},
                         huge[] = {131, 80, 255, 255, 255, 255, 0x78, 0x9c};
    es_term term = es_none();
    EXPECT(es_binary_to_term(unknown, 0, 0, &term) == ES_EINVAL);
    EXPECT(es_binary_to_term(unknown, 5, 0, &term) == ES_EINVAL);
    EXPECT(es_last_error() == ES_EINVAL && strstr(es_last_detail(), "not a term"));
    EXPECT(es_binary_to_term(unknown, sizeof unknown, 0, &term) == ES_ENOTFOUND);
    EXPECT(strstr(es_last_detail(), "ES_NEW_ATOMS"));
    EXPECT(es_binary_to_term(compressed, sizeof compressed, 0, &term) == ES_EINVAL);
    EXPECT(strstr(es_last_detail(), "ES_COMPRESSED"));
    EXPECT(es_binary_to_term(huge, sizeof huge, ES_COMPRESSED, &term) == ES_EINVAL);
    EXPECT(es_is_none(term));
    EXPECT(es_binary_to_term(compressed, sizeof compressed, ES_COMPRESSED | ES_NEW_ATOMS, &term) ==
           sizeof compressed);
    EXPECT(es_tuple_size(term) == 2);
    EXPECT(es_binary_to_term(compressed, sizeof compressed - 1, ES_COMPRESSED, &term) == ES_EINVAL);
}

/* ---- builders ---- */

STORY(a_list_of_tuples_is_built_in_a_loop, "")
{
    enum { COUNT = 1000 };
    es_builder *b = es_builder_new();
    es_term head, rest;
    es_build_list(b);
    for (int i = 0; i < COUNT; i++) {
        es_build_tuple(b);
        es_build(b, user);
        es_build(b, ES_LIST(i, "name"));
        es_build_end(b);
    }
    es_build_end(b);
    rest = es_builder_finish(b);
    EXPECT(es_list_length(rest) == COUNT);
    for (int i = 0, n = -1; es_get_cons(rest, &head, &rest); i++)
        EXPECT(es_match(head, ES_TUPLE(user, ES_LIST(&n, "name"))) && n == i);
    EXPECT(is_quiet());
}

STORY(the_last_value_of_a_key_stays_in_a_map, "")
{
    es_builder *b = es_builder_new();
    es_build_map(b);
    for (int i = 0; i < 300; i++) {
        es_build(b, i % 100);
        es_build(b, i);
    }
    es_build_end(b);
    es_term map = es_builder_finish(b);
    int64_t value = 0;
    EXPECT(es_map_size(map) == 100);
    for (int i = 0; i < 100; i++)
        EXPECT(es_get_int64(es_map_get(map, es_lend(i)), &value) && value == 200 + i);
    b = es_builder_new();
    es_build(b, ES_LIST(1, 2));
    es_builder_free(b);
    es_builder_free(NULL);
}

static void ends_nothing(void)
{
    es_build_end(es_builder_new());
}

static void forgets_a_value(void)
{
    es_builder *b = es_builder_new();
    es_build_map(b);
    es_build(b, 1);
    es_build_end(b);
}

static void finishes_too_early(void)
{
    es_builder *b = es_builder_new();
    es_build_list(b);
    es_builder_finish(b);
}

static void converts_a_pattern(void)
{
    es_term_to_binary(ES_TUPLE(user, ES_ANY), 0);
}

static void ends_by_badarg(void (*mistake)(void), es_atom function)
{
    es_ref ref;
    es_spawn_monitor(&ref, mistake);
    EXPECT(got_down(ref, ES_ANY, ES_TUPLE(es_am_badarg, function)));
}

STORY(a_mistake_with_a_builder_ends_the_process, "")
{
    ends_by_badarg(ends_nothing, build_end);
    ends_by_badarg(forgets_a_value, build_end);
    ends_by_badarg(finishes_too_early, builder_finish);
    ends_by_badarg(converts_a_pattern, term_to_binary);
}

TEST(a_thread_that_is_no_process_has_the_same_functions)
{
    es_builder *b = es_builder_new();
    es_build_list(b);
    es_build(b, "x");
    es_build_end(b);
    es_term list = es_builder_finish(b);
    assert_true(survives(list, 0, 100));
    es_drop(list);
}

int main(void)
{
    be_quiet();
    return run_all_tests(NULL, NULL);
}
