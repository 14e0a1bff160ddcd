/* options.c - proves the options and variables of a simulation, and what a run prints and reports. */
#include <engset/simulate.h>
#include <fcntl.h>
#include <sys/mman.h>
#include "story.h"

static char printed[1 << 14]; /* on stderr, by the last run */
static uint64_t trace;
static int ticks;

static int clear_environment(void **state)
{
    static const char *const names[] = {"ES_SIM", "ES_SIM_FAULTS", "ES_SIM_STRIKES", "ES_SIM_TRACE",
                                        "ES_SIM_REPORT"};
    (void)state;
    for (size_t i = 0; i < sizeof names / sizeof *names; i++)
        unsetenv(names[i]);
    return 0;
}

static void read_printed(int fd)
{
    ssize_t length = pread(fd, printed, sizeof printed - 1, 0);
    printed[length > 0 ? length : 0] = '\0';
    close(fd);
}

static int simulate(void (*first)(void *), es_simulation how)
{
    int saved = dup(STDERR_FILENO), file = memfd_create("stderr", MFD_CLOEXEC);
    dup2(file, STDERR_FILENO);
    how.trace = &trace;
    ticks = 0;
    int status = es_simulate(first, &ticks, &how);
    dup2(saved, STDERR_FILENO);
    close(saved);
    read_printed(file);
    return status;
}

static void assert_printed(const char *text)
{
    if (!strstr(printed, text))
        fail_msg("\"%s\" is missing in:\n%s", text, printed);
}

static void ticks_for_ever(void *count)
{
    for (;; ++*(int *)count)
        es_sleep(10000);
}

static void sleeps_for_a_day(void *unused)
{
    (void)unused;
    es_sleep(86400000);
}

static void works(void)
{
    for (int i = 0; i < 100; i++)
        es_sleep(1);
}

static es_term watched(es_ref ref)
{
    es_term reason = es_from_atom(es_am_timeout);
    (void)got(ES_TUPLE(es_am_DOWN, ref, ES_ANY, ES_ANY, &reason));
    return reason;
}

/* Counts the worker if it does not end normally. */
static void watches_one(void *count)
{
    es_ref ref;
    es_spawn_monitor(&ref, works);
    *(int *)count += !es_is(watched(ref), es_am_normal);
}

static void draws(void *count)
{
    *(int *)count = (int)(es_random() % 1000000000);
}

/* ------------------------------------------------------------ times and counts */

FIXTURE(clear_environment, NULL)

TEST(test_infinity_is_the_only_negative_time)
{
    assert_int_equal(simulate(sleeps_for_a_day, (es_simulation){.faults_ms = ES_INFINITY}), 0);
    assert_int_equal(simulate(sleeps_for_a_day, (es_simulation){.settle_ms = ES_INFINITY}), 0);
    static const es_simulation wrong[] = {
        {.settle_ms = -2}, {.faults_from_ms = -1}, {.turns_most = -1}, {.faults = ES_FAULT_POWER << 1}};
    for (size_t i = 0; i < sizeof wrong / sizeof *wrong; i++) {
        assert_int_equal(simulate(draws, wrong[i]), 70);
        assert_printed("a negative time or count");
    }
}

TEST(test_a_time_too_long_to_count_has_no_end)
{
    assert_int_equal(simulate(sleeps_for_a_day, (es_simulation){.faults_ms = INT64_MAX}), 0);
    assert_int_equal(simulate(sleeps_for_a_day, (es_simulation){.settle_ms = UINT64_MAX / 1000000}), 0);
    assert_int_equal(simulate(sleeps_for_a_day, (es_simulation){.faults_from_ms = UINT64_MAX / 1000000 + 1}),
                     0);
}

TEST(test_the_time_to_settle_counts_from_the_end_of_the_faults)
{
    assert_int_equal(simulate(ticks_for_ever, (es_simulation){.seed = 7, .faults_from_ms = 25000}), 1);
    assert_int_equal(ticks, (25000 + 10000 + 600000) / 10000);
    assert_printed("simulation: seed 7: it has not settled 600000 ms after");
    assert_int_equal(simulate(ticks_for_ever, (es_simulation){.faults_ms = 30000, .settle_ms = 15000}), 1);
    assert_int_equal(ticks, 4);
    assert_printed("simulation: seed 1: it has not settled 15000 ms after");
}

static bool never(void *unused)
{
    (void)unused;
    return false;
}

static bool always(void *unused)
{
    (void)unused;
    return true;
}

TEST(test_a_run_that_fails_names_its_seed_and_the_cause)
{
    assert_int_equal(simulate(ticks_for_ever, (es_simulation){.seed = 8, .turns_most = 20}), 1);
    assert_in_range(ticks, 1, 20);
    assert_printed("seed 8: it has not ended after 20 turns");
    assert_int_equal(simulate(draws, (es_simulation){.seed = 9, .holds = never}), 1);
    assert_printed("simulation: seed 9: what must hold does not (.holds)\n");
    assert_null(strstr(strstr(printed, "(.holds)"), "simulation: "));
    assert_int_equal(simulate(draws, (es_simulation){.holds = always}), 0);
    assert_null(strstr(printed, "simulation: "));
}

/* ------------------------------------------------------------ the environment */

static int drawn_with(const char *variable, uint64_t seed)
{
    setenv("ES_SIM", variable, 1);
    assert_int_equal(simulate(draws, (es_simulation){.seed = seed}), 0);
    return ticks;
}

TEST(test_the_seed_of_the_environment_goes_before_that_of_the_program)
{
    assert_int_equal(drawn_with("", 0), drawn_with("", 1));
    assert_int_not_equal(drawn_with("", 1), drawn_with("", 16));
    assert_int_equal(drawn_with("16", 1), drawn_with("", 16));
    assert_int_equal(drawn_with("0x10", 1), drawn_with("", 16));
    assert_int_equal(drawn_with("18446744073709551615", 1), drawn_with("", UINT64_MAX));
    assert_int_equal(es_simulate(draws, &ticks, NULL), 0);
}

TEST(test_a_program_that_the_environment_simulates_has_no_time_limit)
{
    setenv("ES_SIM", "3", 1);
    assert_int_equal(es_run(sleeps_for_a_day, NULL, NULL), 0);
}

TEST(test_a_variable_that_is_refused_is_named_with_its_value)
{
    static const char *const rows[][2] = {{"ES_SIM", "7x"},
                                          {"ES_SIM", "18446744073709551616"},
                                          {"ES_SIM_FAULTS", "kil"},
                                          {"ES_SIM_STRIKES", "kill"}};
    char expected[64];
    for (size_t i = 0; i < sizeof rows / sizeof *rows; i++) {
        setenv(rows[i][0], rows[i][1], 1);
        assert_int_equal(simulate(draws, (es_simulation){0}), 70);
        snprintf(expected, sizeof expected, "%s is \"%s\"", rows[i][0], rows[i][1]);
        assert_printed(expected);
        unsetenv(rows[i][0]);
    }
}

static int struck_in_20_seeds(uint32_t faults)
{
    int count = 0;
    for (uint64_t seed = test_seed_or(1); seed <= test_seed_or(20); seed++) {
        assert_int_equal(simulate(watches_one, (es_simulation){.seed = seed, .faults = faults}), 0);
        count += ticks;
    }
    return count;
}

TEST(test_the_faults_of_the_environment_replace_those_of_the_program)
{
    setenv("ES_SIM_FAULTS", "kill", 1);
    assert_true(struck_in_20_seeds(ES_FAULTS_NONE) > 0);
    setenv("ES_SIM_FAULTS", "none", 1);
    assert_int_equal(struck_in_20_seeds(ES_FAULT_KILL), 0);
    unsetenv("ES_SIM_FAULTS");
    setenv("ES_SIM_STRIKES", "", 1);
    assert_int_equal(struck_in_20_seeds(ES_FAULT_KILL), 0);
}

/* ------------------------------------------------------------ faults */

static void allocates(void)
{
    for (int i = 0; i < 20; i++)
        es_drop(es_keep(ES_TUPLE(go, i)));
}

static bool is_spared;

static void may_be_spared(void)
{
    if (is_spared)
        es_simulate_spare(es_self());
    es_sleep(20);
    works();
    allocates();
}

/* Counts 1 if the worker does not end normally, and 2 if it is late. */
static void watches_for_faults(void *count)
{
    es_ref ref;
    int64_t before_ns = es_now_ns();
    es_spawn_monitor(&ref, may_be_spared);
    *(int *)count = !es_is(watched(ref), es_am_normal);
    *(int *)count += es_now_ns() - before_ns > 130000000 ? 2 : 0;
}

TEST(test_each_listed_fault_of_a_process_strikes_unless_the_process_is_spared)
{
    static const char *const strikes[] = {"kill@3", "crash@3", "no_memory@3", "freeze@3,freeze@4"};
    for (int i = 0; i < 8; i++) {
        is_spared = i % 2;
        setenv("ES_SIM_STRIKES", strikes[i / 2], 1);
        assert_int_equal(simulate(watches_for_faults, (es_simulation){.faults_from_ms = 10}), 0);
        assert_int_equal(ticks, is_spared ? 0 : i < 6 ? 1 : 2);
    }
}

static void spares_256_of_257(void *count)
{
    es_ref refs[257];
    for (int i = 0; i < 257; i++)
        es_simulate_spare(es_spawn_monitor(&refs[i], waits));
    for (int i = 0; i < 10; i++)
        es_sleep(10);
    *(int *)count = there_is(ES_TUPLE(es_am_DOWN, refs[256], ES_ANY, ES_ANY, es_am_killed)) && is_quiet();
}

TEST(test_a_run_spares_256_processes)
{
    setenv("ES_SIM_STRIKES", "kill@1,kill@4", 1);
    assert_int_equal(simulate(spares_256_of_257, (es_simulation){.faults_from_ms = 15}), 0);
    assert_int_equal(ticks, 1);
}

/* ------------------------------------------------------------ traces and reports */

static void ends_with_a_message(void)
{
    (void)got(ES_TUPLE(go, 7));
}

static void talks(void *unused)
{
    (void)unused;
    es_pid other = es_spawn(ends_with_a_message);
    es_sleep(12);
    es_send(other, ES_TUPLE(go, 7));
    es_sleep(1);
}

TEST(test_a_trace_of_level_1_has_only_the_faults)
{
    setenv("ES_SIM_STRIKES", "crash@9", 1);
    assert_int_equal(simulate(watches_one, (es_simulation){0}), 0);
    assert_null(strstr(printed, "crash@9"));
    uint64_t without = trace;
    setenv("ES_SIM_TRACE", "1", 1);
    assert_int_equal(simulate(watches_one, (es_simulation){0}), 0);
    assert_printed(" ms  crash@9  at a call of process ");
    assert_printed(" (works)\n");
    assert_null(strstr(printed, " runs\n"));
    assert_int_equal(trace, without);
}

/* Is there a line that has both texts? */
static void assert_line(const char *one, const char *other)
{
    for (const char *at = printed; (at = strstr(at, one)); at++)
        if (memmem(at, strcspn(at, "\n") + 1, other, strlen(other)))
            return;
    fail_msg("no line has \"%s\" and \"%s\" in:\n%s", one, other, printed);
}

TEST(test_a_trace_of_level_2_has_each_turn_spawn_message_and_end)
{
    setenv("ES_SIM_TRACE", "2", 1);
    assert_int_equal(simulate(talks, (es_simulation){0}), 0);
    assert_line("  0.0", " (first) runs\n");
    assert_line(" ms    spawns ", " (ends_with_a_message)\n");
    assert_line(" 12.0", " ms    sends to ");
    assert_line(" sends to ", " (ends_with_a_message)  {go,7}\n");
    assert_line(" in the mailbox of ", " (ends_with_a_message)  {go,7}\n");
    assert_line(" 12.0", " (ends_with_a_message) ends: normal\n");
    unsetenv("ES_SIM_TRACE");
    assert_int_equal(simulate(talks, (es_simulation){0}), 0);
    assert_null(strstr(printed, " runs\n"));
}

/* Runs a world that reports to a file of `size` bytes, and reads the file into `printed`. */
static void report_to_file(off_t size, es_simulation how)
{
    char number[16];
    int file = memfd_create("report", MFD_CLOEXEC);
    assert_int_equal(ftruncate(file, size), 0);
    snprintf(number, sizeof number, "%d", file);
    setenv("ES_SIM_REPORT", number, 1);
    setenv("ES_SIM_STRIKES", "wake@5,kill@17", 1);
    (void)simulate(watches_one, how);
    read_printed(file);
}

TEST(test_the_report_has_each_fault_and_the_end_as_far_as_it_has_room)
{
    char expected[100];
    for (off_t size = 0; size <= 4096; size += 4096) {
        report_to_file(size, (es_simulation){0});
        snprintf(expected, sizeof expected, "inject wake@5\ninject kill@17\nend 0 trace %016llx\n",
                 (unsigned long long)trace);
        assert_string_equal(printed, expected);
    }
    report_to_file(30, (es_simulation){0});
    assert_string_equal(printed, "inject wake@5\ninject kill@17\n");
    report_to_file(29, (es_simulation){0}); /* one byte stays 0 */
    assert_string_equal(printed, "inject wake@5\n");
    report_to_file(4096, (es_simulation){.holds = never});
    assert_printed("end 1 trace ");
}
