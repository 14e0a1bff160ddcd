/* plan.c - proves at which opportunities a plan injects a fault: by the seed, or by a list. */
#include <stdlib.h>
#include <string.h>
#include <engset/simulate.h>
#include "case.h"
#include "simulate/plan.h"
#include "rounds.h"

enum { ALL = (1 << ESI_INJECTION_COUNT) - 1, OPPORTUNITIES = 20000 };

/* Asks the plan for each opportunity of one kind, and notes at which ones it injects a fault. */
static void play(struct esi_plan *plan, enum esi_injection kind, bool injected[OPPORTUNITIES])
{
    for (uint32_t i = 0, number; i < OPPORTUNITIES; i++) {
        injected[i] = esi_plan_injections(plan, kind, &number);
        if (injected[i])
            assert_int_equal(number, i + 1);
    }
}

static int count(const bool injected[OPPORTUNITIES])
{
    int total = 0;
    for (int i = 0; i < OPPORTUNITIES; i++)
        total += injected[i];
    return total;
}

static bool first_time[OPPORTUNITIES], second_time[OPPORTUNITIES];

static void test_a_seed_strikes_the_same_again_whatever_other_kinds_see(void **state)
{
    (void)state;
    for (uint64_t seed = test_seed_or(1); seed <= test_seed_or(20); seed++) {
        struct esi_plan plan;
        uint32_t number;
        esi_plan_init(&plan, seed, ALL);
        play(&plan, ESI_INJECTION_HAND_OVER, first_time);
        esi_plan_init(&plan, seed, ALL);
        for (int i = 0; i < 100; i++)
            esi_plan_injections(&plan, ESI_INJECTION_KILL, &number);
        play(&plan, ESI_INJECTION_HAND_OVER, second_time);
        assert_memory_equal(first_time, second_time, sizeof first_time);
    }
}

static void test_seeds_differ_and_some_leave_a_kind_out(void **state)
{
    (void)state;
    int without = 0, often = 0, seldom = 0;
    for (uint64_t seed = test_seed_or(1); seed <= test_seed_or(300); seed++) {
        struct esi_plan plan;
        esi_plan_init(&plan, seed, ALL);
        play(&plan, ESI_INJECTION_HAND_OVER, first_time);
        int injected = count(first_time);
        without += injected == 0;
        often += injected > OPPORTUNITIES / 4;
        seldom += injected > 0 && injected < OPPORTUNITIES / 50;
    }
    assert_in_range(without, 60, 140);
    assert_in_range(often, 10, 100);
    assert_in_range(seldom, 10, 150);
}

static void test_a_fault_that_is_not_asked_for_is_never_injected(void **state)
{
    (void)state;
    for (uint64_t seed = test_seed_or(1); seed <= test_seed_or(50); seed++) {
        struct esi_plan plan;
        esi_plan_init(&plan, seed, ALL & ~(1u << ESI_INJECTION_CUT));
        play(&plan, ESI_INJECTION_CUT, first_time);
        assert_int_equal(count(first_time), 0);
    }
}

static void test_a_list_strikes_what_it_names_and_nothing_else(void **state)
{
    (void)state;
    struct esi_plan plan;
    esi_plan_init(&plan, 1, ALL);
    assert_int_equal(esi_plan_list(&plan, "cut@17,kill@3,cut@2", 0), ES_OK);
    play(&plan, ESI_INJECTION_CUT, first_time);
    assert_int_equal(count(first_time), 2);
    assert_true(first_time[1] && first_time[16]);
    play(&plan, ESI_INJECTION_KILL, first_time);
    assert_int_equal(count(first_time), 1);
    assert_true(first_time[2]);
    play(&plan, ESI_INJECTION_DISK, first_time);
    assert_int_equal(count(first_time), 0);
    assert_int_equal(esi_plan_list(&plan, "", 0), ES_OK);
    play(&plan, ESI_INJECTION_KILL, first_time);
    assert_int_equal(count(first_time), 0);
    esi_plan_fini(&plan);
}

static void test_a_listed_fault_strikes_only_its_own_machine(void **state)
{
    (void)state;
    for (int machine = 0; machine < 3; machine++) {
        struct esi_plan plan;
        esi_plan_init(&plan, 1, ALL);
        assert_int_equal(esi_plan_list(&plan, "cut@1,1:cut@2,2:cut@3", machine), ES_OK);
        play(&plan, ESI_INJECTION_CUT, first_time);
        esi_plan_fini(&plan);
        assert_int_equal(count(first_time), 1);
        assert_true(first_time[machine]);
    }
}

static void test_a_list_of_what_struck_strikes_it_again(void **state)
{
    (void)state;
    static char text[OPPORTUNITIES * 20];
    for (uint64_t seed = test_seed_or(1); seed <= test_seed_or(10); seed++) {
        struct esi_plan plan;
        esi_plan_init(&plan, seed, ALL);
        play(&plan, ESI_INJECTION_WAKE, first_time);
        size_t length = 0;
        for (int i = 0; i < OPPORTUNITIES; i++)
            if (first_time[i])
                length += (size_t)sprintf(text + length, "%swake@%d", length ? "," : "", i + 1);
        text[length] = 0;
        esi_plan_init(&plan, seed + 1000, 0);
        assert_int_equal(esi_plan_list(&plan, text, 0), ES_OK);
        play(&plan, ESI_INJECTION_WAKE, second_time);
        assert_memory_equal(first_time, second_time, sizeof first_time);
        esi_plan_fini(&plan);
    }
}

static void test_kinds_are_named(void **state)
{
    (void)state;
    uint32_t kinds = 7;
    assert_int_equal(esi_plan_kinds("all", &kinds), ES_OK);
    assert_int_equal(kinds, ALL);
    assert_int_equal(esi_plan_kinds("none", &kinds), ES_OK);
    assert_int_equal(kinds, 0);
    assert_int_equal(esi_plan_kinds("kill,no_memory", &kinds), ES_OK);
    assert_int_equal(kinds, 1 << ESI_INJECTION_KILL | 1 << ESI_INJECTION_NO_MEMORY);
    for (int kind = 0; kind < ESI_INJECTION_COUNT; kind++) {
        assert_int_equal(esi_plan_kinds(esi_injection_name((enum esi_injection)kind), &kinds), ES_OK);
        assert_int_equal(kinds, 1u << kind);
    }
}

static void test_other_words_are_refused(void **state)
{
    (void)state;
    static const char *const no_kinds[] = {"kil", "killl", "kill;cut", "kill@3", " kill", "alll"};
    static const char *const no_lists[] = {"kill",         "kill@", "kill@0",          "kill@x",
                                           "kill@3;cut@4", "@3",    "cut@99999999999", "all@1"};
    struct esi_plan plan;
    uint32_t kinds = 7;
    esi_plan_init(&plan, 1, 0);
    for (size_t i = 0; i < sizeof no_kinds / sizeof no_kinds[0]; i++)
        assert_int_equal(esi_plan_kinds(no_kinds[i], &kinds), ES_EINVAL);
    assert_int_equal(kinds, 7);
    assert_int_equal(esi_plan_list(&plan, "kill@5", 0), ES_OK);
    for (size_t i = 0; i < sizeof no_lists / sizeof no_lists[0]; i++)
        assert_int_equal(esi_plan_list(&plan, no_lists[i], 0), ES_EINVAL);
    assert_int_equal(plan.listed_count, 1);
    esi_plan_fini(&plan);
}

static void test_each_public_kind_has_the_name_that_the_environment_uses(void **state)
{
    (void)state;
    static const struct {
        const char *names;
        uint32_t kinds;
    } rows[] = {{"hand_over", ES_FAULT_HAND_OVER},
                {"wake", ES_FAULT_WAKE},
                {"kill", ES_FAULT_KILL},
                {"crash", ES_FAULT_CRASH},
                {"freeze", ES_FAULT_FREEZE},
                {"no_memory", ES_FAULT_NO_MEMORY},
                {"no_descriptor", ES_FAULT_NO_DESCRIPTOR},
                {"refuse", ES_FAULT_REFUSE},
                {"cut", ES_FAULT_CUT},
                {"half_close", ES_FAULT_HALF_CLOSE},
                {"delay", ES_FAULT_DELAY},
                {"short_io", ES_FAULT_SHORT_IO},
                {"disk", ES_FAULT_DISK},
                {"partition", ES_FAULT_PARTITION},
                {"power", ES_FAULT_POWER},
                {"hand_over,wake,freeze", ES_FAULTS_ORDER},
                {"kill,none,crash,no_memory", ES_FAULTS_PROCESSES},
                {"no_descriptor,refuse,cut,half_close,delay,short_io,disk", ES_FAULTS_OUTSIDE},
                {"partition,power", ES_FAULTS_CLUSTER},
                {"kill,all", ES_FAULTS_ALL},
                {"", ES_FAULTS_NONE}};
    for (size_t i = 0; i < sizeof rows / sizeof *rows; i++) {
        uint32_t kinds = 7;
        assert_int_equal(esi_plan_kinds(rows[i].names, &kinds), ES_OK);
        assert_int_equal(kinds, rows[i].kinds);
    }
}

static void test_each_kind_has_its_own_rate_in_two_thirds_of_the_seeds(void **state)
{
    (void)state;
    for (int kind = 0; kind < ESI_INJECTION_COUNT; kind++) {
        int with = 0, alone = 0;
        for (uint64_t seed = test_seed_or(1); seed <= test_seed_or(300); seed++) {
            struct esi_plan plan;
            esi_plan_init(&plan, seed, ALL);
            with += plan.rates[kind] > 0;
            alone += plan.rates[kind] > 0 && plan.rates[(kind + 1) % ESI_INJECTION_COUNT] == 0;
        }
        assert_in_range(with, 170, 230);
        assert_in_range(alone, 30, 100);
    }
}

static void test_the_number_of_an_opportunity_has_32_bits_and_that_of_a_machine_two_digits(void **state)
{
    (void)state;
    struct esi_plan plan;
    esi_plan_init(&plan, 1, 0);
    assert_int_equal(esi_plan_list(&plan, "cut@4294967296", 0), ES_EINVAL);
    assert_int_equal(esi_plan_list(&plan, "cut@4294967297", 0), ES_EINVAL);
    assert_int_equal(esi_plan_list(&plan, "1:cut@x", 0), ES_EINVAL);
    assert_int_equal(esi_plan_list(&plan, "1:cut@1,15:cut@4294967295,cut@90", 15), ES_OK);
    assert_int_equal(plan.listed_count, 1);
    assert_int_equal(plan.listed[0].number, UINT32_MAX);
    esi_plan_fini(&plan);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_a_seed_strikes_the_same_again_whatever_other_kinds_see),
        cmocka_unit_test(test_seeds_differ_and_some_leave_a_kind_out),
        cmocka_unit_test(test_a_fault_that_is_not_asked_for_is_never_injected),
        cmocka_unit_test(test_a_list_strikes_what_it_names_and_nothing_else),
        cmocka_unit_test(test_a_listed_fault_strikes_only_its_own_machine),
        cmocka_unit_test(test_a_list_of_what_struck_strikes_it_again),
        cmocka_unit_test(test_kinds_are_named),
        cmocka_unit_test(test_other_words_are_refused),
        cmocka_unit_test(test_each_public_kind_has_the_name_that_the_environment_uses),
        cmocka_unit_test(test_each_kind_has_its_own_rate_in_two_thirds_of_the_seeds),
        cmocka_unit_test(test_the_number_of_an_opportunity_has_32_bits_and_that_of_a_machine_two_digits),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
