/* read_coalescing.c - when the reader of a connection pauses, and for how long. */
#include <stdint.h>

#include "case.h"
#include "cluster/conn/read_coalescing.h"

enum { US = 1000, MUCH = 100000 };

static struct esi_coalescing flood;
static int64_t now_ns;
static bool is_behind;

/* Returns the pause after `count` reads, between which the node sends `sent` messages. */
static int64_t after_reads(int count, int64_t bytes, int64_t gap_ns, int64_t sent)
{
    int64_t pause_ns = 0;
    for (int i = 0; i < count; i++)
        pause_ns = esi_coalescing_note(&flood, bytes, sent, is_behind, now_ns += gap_ns);
    return pause_ns;
}

static int begins_flood(void **state)
{
    (void)state;
    is_behind = false;
    flood = (struct esi_coalescing){.last_ns = now_ns};
    assert_int_equal(after_reads(32, 100, US, 0), 0);
    assert_int_equal(after_reads(1, 100, US, 0), 200 * US);
    return 0;
}

FIXTURE(begins_flood, NULL)

TEST(test_the_pause_doubles_up_to_a_limit)
{
    assert_int_equal(after_reads(1, MUCH, US, 0), 400 * US);
    assert_int_equal(after_reads(1, MUCH, US, 0), 800 * US);
    assert_int_equal(after_reads(9, MUCH, US, 0), 1600 * US);
}

TEST(test_the_pause_is_longer_only_while_the_other_node_is_behind)
{
    is_behind = true;
    for (int64_t pause_us = 400; pause_us < 100000; pause_us *= 2) {
        assert_int_equal(after_reads(3, MUCH, US, 0), 0); /* what was kept back is read at once */
        assert_int_equal(after_reads(1, 100, US, 1), (pause_us < 25600 ? pause_us : 25600) * US);
    }
    is_behind = false;
    assert_int_equal(after_reads(1, 2 * (int64_t)MUCH, US, 0), 1600 * US);
    assert_true(esi_coalescing_wants_small_buffer(&flood));
    assert_int_equal(after_reads(15, MUCH, US, 0), 1600 * US);
    assert_false(esi_coalescing_wants_small_buffer(&flood));
}

TEST(test_few_messages_of_a_node_that_is_behind_are_not_delayed)
{
    is_behind = true;
    assert_int_equal(after_reads(1, 99, US, 0), 0);
    for (int i = 0; i < 100; i++)
        assert_int_equal(after_reads(1, 100, 50 * (int64_t)US, 0), 0);
}

TEST(test_a_pause_that_gathers_little_is_the_last)
{
    assert_int_equal(after_reads(1, 1000, US, 0), 400 * US);
    assert_int_equal(after_reads(1, 1999, US, 0), 0);
    assert_int_equal(after_reads(32, 100, US, 0), 0);
}

TEST(test_calls_and_answers_are_never_delayed)
{
    assert_int_equal(after_reads(1, MUCH, US, 255), 0);
    assert_int_equal(after_reads(1000, 100, US, 1), 0);
}

TEST(test_a_flood_goes_on_while_this_node_sends_much)
{
    assert_int_equal(after_reads(1, MUCH, US, 256), 400 * US);
}

TEST(test_slow_or_long_reads_begin_no_flood)
{
    assert_int_equal(after_reads(1, 1, US, 0), 0);
    for (int i = 0; i < 100; i++)
        assert_int_equal(after_reads(1, 100, 50 * (int64_t)US, 0), 0);
    for (int i = 0; i < 100; i++)
        assert_int_equal(after_reads(1, 1024, US, 0), 0);
}
