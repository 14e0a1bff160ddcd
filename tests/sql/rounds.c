/* rounds.c - the phases of stores/sqlite_hold.h, for readers of several kinds. */
#include "case.h"
#include "stores/sqlite_hold.h"

enum { NS_PER_MS = 1000000 };

struct world {
    struct esi_sqlite_hold hold;
    struct esi_sqlite_log log;
    int64_t now_ms;
};

/* Meanwhile a frame is written, and no reader finishes. */
static enum esi_sqlite_phase pass(struct world *w, int64_t time_ms)
{
    w->now_ms += time_ms;
    w->log.frames++;
    esi_sqlite_hold_advance(&w->hold, w->log, w->now_ms * NS_PER_MS);
    return w->hold.phase;
}

static enum esi_sqlite_phase readers_finish_after(struct world *w, int64_t time_ms)
{
    w->log.copied_frames = ++w->log.frames;
    return pass(w, time_ms);
}

static int64_t left_ms(const struct world *w)
{
    return w->hold.end_ns / NS_PER_MS - w->now_ms;
}

static bool is_futile(const struct world *w)
{
    return esi_sqlite_hold_is_futile(&w->hold, w->now_ms * NS_PER_MS);
}

static struct world world_with_long_log(void)
{
    struct world w = {.log = {.salt = 1, .frames = ESI_SQLITE_LONG_LOG_FRAMES - 2}, .now_ms = 12345};
    assert_int_equal(pass(&w, 1), ESI_SQLITE_IDLE);
    assert_int_equal(pass(&w, 1), ESI_SQLITE_WATCH);
    return w;
}

TEST(quick_readers_need_only_a_gap_unless_it_fails)
{
    struct world w = world_with_long_log();
    assert_int_equal(readers_finish_after(&w, 30), ESI_SQLITE_WATCH);
    assert_int_equal(readers_finish_after(&w, 30), ESI_SQLITE_GAP);
    assert_false(w.hold.holds_readers);
    assert_int_equal(pass(&w, ESI_SQLITE_GAP_MS - 1), ESI_SQLITE_GAP);
    assert_int_equal(pass(&w, 1), ESI_SQLITE_REST);
    assert_int_equal(pass(&w, left_ms(&w)), ESI_SQLITE_WATCH);
    assert_int_equal(readers_finish_after(&w, 30), ESI_SQLITE_WATCH);
    assert_int_equal(readers_finish_after(&w, 30), ESI_SQLITE_DRAIN);
}

TEST(slow_readers_are_drained_even_if_the_first_watch_sees_only_their_end)
{
    struct world w = world_with_long_log();
    assert_int_equal(readers_finish_after(&w, 1), ESI_SQLITE_WATCH);
    assert_int_equal(readers_finish_after(&w, 600), ESI_SQLITE_DRAIN);
    assert_true(w.hold.holds_readers);
    w.log.copied_frames = w.log.frames; /* a reader may have just that snapshot */
    assert_int_equal(pass(&w, 1200), ESI_SQLITE_DRAIN);
    assert_int_equal(readers_finish_after(&w, 1), ESI_SQLITE_GAP);
    assert_true(w.hold.holds_readers);
    w.log.can_restart = true;
    assert_int_equal(pass(&w, 1), ESI_SQLITE_IDLE);
    assert_false(w.hold.holds_readers);
}

TEST(readers_that_wait_for_new_ones_get_them_and_then_a_gap)
{
    struct world w = world_with_long_log();
    readers_finish_after(&w, 200);
    assert_int_equal(readers_finish_after(&w, 200), ESI_SQLITE_DRAIN);
    assert_int_equal(pass(&w, 601), ESI_SQLITE_GAP);
    assert_false(w.hold.holds_readers);
}

TEST(one_long_reader_delays_nobody_and_is_reported)
{
    struct world w = world_with_long_log();
    assert_int_equal(pass(&w, ESI_SQLITE_DRAIN_MS), ESI_SQLITE_WATCH);
    assert_false(is_futile(&w));
    assert_int_equal(pass(&w, 3600000), ESI_SQLITE_WATCH);
    assert_true(is_futile(&w));
    assert_int_equal(readers_finish_after(&w, 1), ESI_SQLITE_WATCH);
    assert_false(is_futile(&w));
}

TEST(futile_rounds_become_rare_and_begin_at_the_same_times_in_all_pools)
{
    struct world w = world_with_long_log();
    for (int64_t period_ms = 250; period_ms <= 64000; period_ms *= 2) {
        assert_int_equal(readers_finish_after(&w, 2900), ESI_SQLITE_DRAIN);
        assert_int_equal(left_ms(&w), ESI_SQLITE_DRAIN_MS);
        assert_int_equal(pass(&w, ESI_SQLITE_DRAIN_MS), ESI_SQLITE_REST);
        assert_false(w.hold.holds_readers);
        assert_int_equal(is_futile(&w), period_ms >= 1000);
        assert_in_range(left_ms(&w), 1, 16000);
        assert_int_equal(pass(&w, left_ms(&w) - 1), ESI_SQLITE_REST);
        assert_int_equal(pass(&w, 1), ESI_SQLITE_WATCH);
        assert_int_equal(w.now_ms % (period_ms < 16000 ? period_ms : 16000), 0);
    }
}

TEST(a_restart_ends_the_round_although_the_log_is_long_again)
{
    struct world w = world_with_long_log();
    assert_int_equal(readers_finish_after(&w, 600), ESI_SQLITE_DRAIN);
    w.log.salt++;
    assert_int_equal(pass(&w, 1), ESI_SQLITE_IDLE);
}
