/* trend.c - doctor's rules about growth, on given samples. */
#include "observe/doctor/growth/trend.h"

#include "case.h"

#define SERIES(...)          ((const int64_t[ESI_TREND_SAMPLES]){__VA_ARGS__})
#define EXPECT(verdict, ...) assert_int_equal(decide((struct esi_trend){__VA_ARGS__}), ESI_GROWTH_##verdict)

static const int64_t times_ms[] = {0, 500, 700, 900, 1100, 1300, 1500, 1700, 1900, 2100};
static const int64_t minute_ms[] = {0, 15000, 21000, 27000, 33000, 39000, 45000, 51000, 57000, 63000};
static const int64_t steady[] = {1000, 1050, 1070, 1090, 1110, 1130, 1150, 1170, 1190, 1210};

static enum esi_growth decide(struct esi_trend trend)
{
    if (!trend.times_ms)
        trend.times_ms = times_ms;
    return esi_trend_decide(&trend);
}

TEST(test_steady_growth_of_each_figure_is_a_leak)
{
    int64_t bytes[ESI_TREND_SAMPLES];
    for (int i = 0; i < ESI_TREND_SAMPLES; i++)
        bytes[i] = steady[i] * 4096;
    for (int leak = 0; leak < ESI_LEAKS; leak++)
        EXPECT(LEAK, .leak = leak, .samples = leak == ESI_LEAK_MALLOC ? bytes : steady);
    EXPECT(NONE, .leak = ESI_LEAK_MALLOC, .samples = steady);
}

TEST(test_a_leak_shows_in_steps_and_through_noise)
{
    EXPECT(LEAK, .samples = SERIES(800, 850, 850, 850, 900, 900, 950, 950, 950, 1000));
    EXPECT(LEAK, .samples = SERIES(1000, 1060, 1055, 1090, 1120, 1115, 1150, 1170, 1215, 1210));
}

TEST(test_a_level_a_step_bursts_and_an_ended_growth_are_nothing)
{
    EXPECT(NONE, .samples = SERIES(900, 900, 900, 900, 900, 900, 900, 900, 900, 900));
    EXPECT(NONE, .samples = SERIES(100, 100, 100, 100, 900, 900, 900, 900, 900, 900));
    EXPECT(NONE, .samples = SERIES(500, 600, 700, 800, 100, 500, 900, 950, 1000, 1100));
    EXPECT(NONE, .samples = SERIES(500, 600, 700, 800, 900, 950, 999, 999, 999, 999));
}

enum { BATCH_MS = 500 };

/* The timers of `leaks bursts`: eight more each millisecond, which are cancelled in batches. */
static enum esi_growth decide_batches(int64_t phase_ms, int64_t pause_ms)
{
    int64_t at_ms[ESI_TREND_SAMPLES], samples[ESI_TREND_SAMPLES];
    for (int i = 0; i < ESI_TREND_SAMPLES; i++) {
        at_ms[i] = i == 0 ? 0 : times_ms[1] + (i - 1) * pause_ms;
        samples[i] = 44000 + 8 * ((phase_ms + at_ms[i]) % BATCH_MS);
    }
    return decide((struct esi_trend){.leak = ESI_LEAK_TIMERS, .samples = samples, .times_ms = at_ms});
}

TEST(test_batches_are_no_leak_unless_the_samples_miss_each_fall)
{
    for (int phase_ms = 0; phase_ms < BATCH_MS; phase_ms++)
        for (int pause_ms = 90; pause_ms <= BATCH_MS; pause_ms++)
            assert_int_not_equal(decide_batches(phase_ms, pause_ms), ESI_GROWTH_LEAK);
    assert_int_equal(decide_batches(0, BATCH_MS + 50), ESI_GROWTH_LEAK);
}

TEST(test_weak_evidence_is_only_suspect)
{
    EXPECT(SMALL, .samples = SERIES(20, 25, 27, 29, 31, 33, 35, 37, 39, 41));
    EXPECT(SMALL, .samples = SERIES(900, 901, 901, 901, 902, 902, 902, 903, 903, 903));
    EXPECT(RECENT, .samples = times_ms);
    EXPECT(SLOWS, .samples = SERIES(1000, 1300, 1380, 1440, 1480, 1510, 1530, 1545, 1555, 1560));
    EXPECT(VARIES, .samples = SERIES(1000, 1010, 1008, 1020, 1025, 1030, 1040, 1039, 1050, 1060));
    EXPECT(VARIES, .samples = SERIES(5000, 5900, 5100, 5500, 6400, 5600, 6000, 6900, 6100, 6500));
}

TEST(test_what_grows_with_another_figure_is_nothing)
{
    EXPECT(NONE, .leak = ESI_LEAK_MONITORS, .samples = steady, .processes_gained = 100);
    EXPECT(LEAK, .leak = ESI_LEAK_MONITORS, .samples = steady, .processes_gained = 10);
    EXPECT(LEAK, .leak = ESI_LEAK_ATOMS, .samples = steady, .processes_gained = 1000);
    EXPECT(NONE, .samples = steady, .explained = 210);
}

TEST(test_a_gain_below_the_size_of_the_tables_is_only_suspect)
{
    int64_t bytes[ESI_TREND_SAMPLES];
    for (int i = 0; i < ESI_TREND_SAMPLES; i++)
        bytes[i] = (200 << 20) + 210 * times_ms[i];
    EXPECT(REPLACED, .leak = ESI_LEAK_MALLOC, .samples = bytes, .replaced = 200 << 20);
    EXPECT(LEAK, .leak = ESI_LEAK_MALLOC, .samples = bytes, .replaced = 400000);
}

/* The heap gains 300000 bytes. */
static enum esi_growth decide_heap(int64_t large_bytes, struct esi_memory_gain gain)
{
    int64_t samples[ESI_TREND_SAMPLES];
    for (int i = 0; i < ESI_TREND_SAMPLES; i++)
        samples[i] = 8000000 + 300000 * times_ms[i] / times_ms[ESI_TREND_LAST];
    gain.known_bytes = gain.process_bytes + gain.chunk_bytes + large_bytes;
    const int64_t explained = esi_trend_heap_bytes(&gain);
    return decide((struct esi_trend){.leak = ESI_LEAK_MALLOC, .samples = samples, .explained = explained});
}

#define EXPECT_HEAP(verdict, large_bytes, ...) \
    assert_int_equal(decide_heap(large_bytes, (struct esi_memory_gain){__VA_ARGS__}), ESI_GROWTH_##verdict)

TEST(test_small_blocks_of_processes_do_not_explain_the_heap)
{
    EXPECT_HEAP(LEAK, 0, .process_bytes = 540000, .chunk_bytes = 550000);
    EXPECT_HEAP(NONE, 0, .process_bytes = 290000, .chunk_bytes = 300000, .is_resident = true);
    EXPECT_HEAP(NONE, 290000, .process_bytes = 290000);
    EXPECT_HEAP(NONE, 290000, .process_bytes = 290000, .chunk_bytes = 290000);
    /* Long binaries: beside small blocks, beside rounded ones, beside timers, and on their way. */
    EXPECT_HEAP(NONE, 0, .process_bytes = 830000, .chunk_bytes = 550000);
    EXPECT_HEAP(NONE, 0, .process_bytes = 1500000, .chunk_bytes = 1500000);
    EXPECT_HEAP(NONE, 0, .process_bytes = 290000, .chunk_bytes = 290000, .records = 1000);
    EXPECT_HEAP(NONE, 0, .chunk_bytes = 200000);
}

TEST(test_timeouts_explain_less_than_a_minute_of_growth)
{
    EXPECT(LEAK, .samples = steady, .ending = 100, .in_use = 100);
    EXPECT(IN_USE, .samples = steady, .ending = 200);
    EXPECT(LEAK, .samples = steady, .ending = 200, .times_ms = minute_ms);
    EXPECT(IN_USE, .samples = steady, .in_use = 200, .times_ms = minute_ms);
}

TEST(test_only_work_at_each_rise_accompanies_it)
{
    assert_true(esi_trend_accompanies(SERIES(1, 2, 2, 4, 5, 6, 7, 8, 9, 9), steady));
    assert_false(esi_trend_accompanies(SERIES(1, 2, 2, 2, 2, 3, 3, 3, 3, 4), steady));
}
