/* tests/term/cover.c - a covered reference can be given back, and says nothing of the next one. */
#include <stdint.h>
#include "case.h"
#include "term/cover.h"

TEST(test_references_of_this_node_and_of_others_come_back)
{
    const es_ref refs[] = {{.id = 7, .pid = 9},
                           {.id = 7},
                           {.id = UINT64_MAX, .pid = UINT64_MAX},
                           {.id = 1, .pid = 0, .node = 40, .creation = 3, .first = 0x3ffff, .word_count = 3},
                           {.id = 1, .pid = 2, .node = 40, .creation = 3, .first = 5, .word_count = 5}};
    for (size_t i = 0; i < sizeof refs / sizeof refs[0]; i++) {
        es_ref covered = esi_ref_cover(refs[i]);
        assert_int_equal(covered.word_count, 5);
        assert_int_not_equal(covered.id, refs[i].id);
        assert_int_not_equal(covered.pid, refs[i].pid);
        assert_true(es_ref_equal(esi_ref_uncover(covered), refs[i]));
        assert_true(es_ref_equal(esi_ref_cover(refs[i]), covered)); /* a child compares them */
    }
}

/* About half of the bits differ between two that follow each other. */
TEST(test_neighbours_differ_everywhere)
{
    enum { PAIRS = 1000, BITS = 128 };
    int64_t differ = 0;
    for (uint64_t i = 0; i < PAIRS; i++) {
        es_ref a = esi_ref_cover((es_ref){.id = i, .pid = 9}),
               b = esi_ref_cover((es_ref){.id = i + 1, .pid = 9});
        differ += __builtin_popcountll(a.id ^ b.id) + __builtin_popcountll(a.pid ^ b.pid);
    }
    assert_in_range(differ, PAIRS * BITS * 45 / 100, PAIRS * BITS * 55 / 100);
}

/* A child can send any bits where the number of words stands. */
TEST(test_a_forged_reference_has_a_possible_number_of_words)
{
    for (uint32_t count = 0; count < 20; count++) {
        es_ref forged = {.id = 1, .node = 40, .first = count << 18, .word_count = 5};
        assert_in_range(esi_ref_uncover(forged).word_count, 1, 5);
        forged.node = 0;
        assert_in_range(esi_ref_uncover(forged).word_count, 0, 5);
    }
}
