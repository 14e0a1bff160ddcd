/* shrink.c - proves that the search finds a smallest list of faults that still makes the run fail. */
#include <string.h>
#include "case.h"
#include "cli/shrink.h"

enum { MOST = 300 };

static struct {
    size_t needed[5];
    size_t count;
    int asked;
} culprit;

/* The run fails if the list holds all faults that are needed. */
static bool fails(void *context, const bool *keep, size_t count)
{
    (void)context;
    culprit.asked++;
    for (size_t i = 0; i < culprit.count; i++)
        if (culprit.needed[i] >= count || !keep[culprit.needed[i]])
            return false;
    return true;
}

static void expect_found(size_t count)
{
    bool keep[MOST];
    assert_int_equal(esi_shrink(keep, count, 100000, fails, NULL), culprit.count);
    for (size_t i = 0; i < culprit.count; i++)
        assert_true(keep[culprit.needed[i]]);
}

static void test_one_of_many_is_found(void **state)
{
    (void)state;
    for (size_t at = 0; at < MOST; at += 7) {
        culprit.needed[0] = at;
        culprit.count = 1;
        culprit.asked = 0;
        expect_found(MOST);
        assert_true(culprit.asked < 60);
    }
}

static void test_several_far_apart_are_found(void **state)
{
    (void)state;
    const size_t far[] = {0, 1, 150, 298, 299};
    memcpy(culprit.needed, far, sizeof far);
    culprit.count = 5;
    expect_found(MOST);
}

static void test_what_fails_without_any_needs_none(void **state)
{
    (void)state;
    culprit.count = 0;
    expect_found(MOST);
    expect_found(1);
    expect_found(0);
}

static void test_it_stops_asking_where_it_is_told_to(void **state)
{
    (void)state;
    bool keep[MOST];
    culprit.needed[0] = 299;
    culprit.count = 1;
    culprit.asked = 0;
    assert_in_range(esi_shrink(keep, MOST, 3, fails, NULL), 2, MOST - 1);
    assert_int_equal(culprit.asked, 3);
    assert_true(keep[299]);
}

static void test_each_set_of_needed_faults_is_found_among_few(void **state)
{
    (void)state;
    for (size_t count = 1; count <= 5; count++)
        for (unsigned set = 0; set < 1U << count; set++) {
            culprit.count = 0;
            for (size_t i = 0; i < count; i++)
                if (set >> i & 1)
                    culprit.needed[culprit.count++] = i;
            expect_found(count);
        }
}

/* Faults 1 and 3 are needed. Fault 0 is needed only as long as fault 2 is there. */
static bool fails_by_two(void *context, const bool *keep, size_t count)
{
    (void)context, (void)count;
    return keep[1] && keep[3] && (keep[0] || !keep[2]);
}

static void test_a_fault_is_tried_again_when_another_one_has_gone(void **state)
{
    (void)state;
    bool keep[4];
    assert_int_equal(esi_shrink(keep, 4, 100, fails_by_two, NULL), 2);
    assert_true(keep[1] && keep[3]);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_one_of_many_is_found),
        cmocka_unit_test(test_several_far_apart_are_found),
        cmocka_unit_test(test_what_fails_without_any_needs_none),
        cmocka_unit_test(test_it_stops_asking_where_it_is_told_to),
        cmocka_unit_test(test_each_set_of_needed_faults_is_found_among_few),
        cmocka_unit_test(test_a_fault_is_tried_again_when_another_one_has_gone),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
