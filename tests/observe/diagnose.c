/* diagnose.c - the rules of `engset doctor`, on given samples. */
#include "observe/doctor/diagnose.h"

#include "case.h"

#define GROWING                                                                   \
    {                                                                             \
        40000, {41000, 42000, 41500, 44000, 45000, 46000, 47000, 49000, 48000}, 0 \
    }
#define STEP                                                                      \
    {                                                                             \
        40000, {90000, 90000, 90000, 90000, 90000, 90000, 90000, 90000, 90000}, 0 \
    }
#define EXPECT(expected, ...)                                          \
    do {                                                               \
        struct esi_suspect suspect = {__VA_ARGS__};                    \
        esi_suspects_diagnose(&suspect, 1, 0);                         \
        assert_int_equal(suspect.diagnosis, ESI_DIAGNOSIS_##expected); \
    } while (0)

TEST(test_only_steady_growth_counts)
{
    EXPECT(MEMORY_GROWS, .has_waited = true, .memory = GROWING);
    EXPECT(NONE, .has_waited = true, .memory = STEP);
    EXPECT(NONE, .has_waited = true, .memory = GROWING, .has_more_links = true);
    EXPECT(MAILBOX_GROWS, .has_waited = true, .memory = GROWING, .messages = GROWING);
    EXPECT(MAILBOX_UNREAD, .has_waited = true, .messages = STEP);
    EXPECT(NONE, .has_waited = true, .has_read = true, .messages = STEP);
}

TEST(test_a_table_may_grow_with_the_number_of_processes)
{
    struct esi_suspect table = {.has_waited = true, .memory = GROWING};
    table.memory.samples[ESI_SAMPLES - 1] *= 2; /* its buckets */
    esi_suspects_diagnose(&table, 1, 5);
    assert_int_equal(table.diagnosis, ESI_DIAGNOSIS_NONE);
    esi_suspects_diagnose(&table, 1, 1);
    assert_int_equal(table.diagnosis, ESI_DIAGNOSIS_MEMORY_GROWS);
}

TEST(test_a_busy_or_starved_process_does_not_spin)
{
    EXPECT(SPINNING, .has_run = true, .turns = 50);
    EXPECT(SPINNING, .has_run = true, .turns = 1, .cpu_ns = 100000000);
    EXPECT(SPINNING, .has_run = true, .turns = 1, .turn_ms = 60000);
    EXPECT(BLOCKED, .has_run = true, .blocked_samples = ESI_SAMPLES);
    EXPECT(NONE, .has_run = true, .turns = 50, .has_read = true);
    EXPECT(NONE, .has_run = true, .turns = 1);
    EXPECT(NONE, .messages = GROWING);
}

TEST(test_a_victim_is_not_named)
{
    struct esi_suspect two[] = {{.id = 1, .has_waited = true, .messages = GROWING, .awaited = {3, 2}},
                                {.id = 2, .has_run = true, .turns = 50}};
    esi_suspects_diagnose(two, 2, 0);
    assert_int_equal(two[0].diagnosis, ESI_DIAGNOSIS_NONE);
    assert_int_equal(two[1].diagnosis, ESI_DIAGNOSIS_SPINNING);
}

TEST(test_a_crash_loop_counts_while_it_goes_on)
{
    assert_int_equal(esi_crash_loop_length((int64_t[]){30000, 50000, 60000}, 3), 3);
    assert_int_equal(esi_crash_loop_length((int64_t[]){30000, 30100, 30200}, 3), 0);
    assert_int_equal(esi_crash_loop_length((int64_t[]){5000, 5010, 5020}, 3), 3);
    assert_int_equal(esi_crash_loop_length((int64_t[]){5001, 5010, 5020}, 3), 0);
    assert_int_equal(esi_crash_loop_length((int64_t[]){0, 100, 900000}, 3), 0);
}
