/* floating_point.c - proves that each process has its own floating-point environment. */
#include <fenv.h>
#include "boundary.h"
#include "expect.h"

/* On x86-64 the first type is computed by SSE, and the second by the x87 unit. Each has its own flags. */
static volatile double zero, quotient;
static volatile long double long_zero, long_quotient;

static void divides(void)
{
    quotient = 1 / zero;
}

static void divides_long(void)
{
    long_quotient = 1 / long_zero;
}

static void (*divide)(void);

static void finds_no_flag(void)
{
    EXPECT_INT(fetestexcept(FE_DIVBYZERO), 0);
}

static void raises_a_flag_and_waits(void)
{
    divide();
    waits_for_go();
    EXPECT_INT(fetestexcept(FE_DIVBYZERO | FE_INVALID), FE_DIVBYZERO);
}

static void raises_a_flag_and_faults(void)
{
    divide();
    faults();
}

static void play_with_each_unit(void (*body)(void))
{
    divide = divides;
    play_on_one_scheduler(body);
    divide = divides_long;
    play_on_one_scheduler(body);
    play_simulated(body, 1);
}

#define FLAG_STORY(name) STORY_WITH(name, 1, "RES-10", play_with_each_unit)

FLAG_STORY(a_flag_survives_a_wait_and_reaches_no_other_process)
{
    const es_pid divider = start_waiting(raises_a_flag_and_waits);
    finds_no_flag();
    EXPECT(ends_with(finds_no_flag, es_am_normal));

    long_quotient = long_zero / long_zero;
    es_send(divider, go);
    wait_for_end(divider);
    EXPECT_INT(fetestexcept(FE_DIVBYZERO | FE_INVALID), FE_INVALID);
}

FLAG_STORY(a_flag_ends_with_its_process)
{
    EXPECT(ends_with(divide, es_am_normal));
    finds_no_flag();
    EXPECT(ends_with(raises_a_flag_and_faults, ES_ANY));
    finds_no_flag();
    expect_killed(start_waiting(raises_a_flag_and_waits));
    finds_no_flag();
}

/* Most aarch64 processors have no traps. The calls then do nothing. */
FLAG_STORY(the_flag_of_one_process_does_not_trap_in_another)
{
    feenableexcept(FE_DIVBYZERO);
    const es_pid divider = start_waiting(raises_a_flag_and_waits);
    long_quotient = long_zero + 1;
    fedisableexcept(FE_DIVBYZERO);
    expect_killed(divider);
}

static void rounds_to_nearest(void)
{
    EXPECT_INT(fegetround(), FE_TONEAREST);
}

static void rounds_upward(void *unused)
{
    (void)unused;
    EXPECT_INT(fegetround(), FE_UPWARD);
}

STORY(the_rounding_mode_reaches_a_big_stack_and_no_new_process, "RES-10")
{
    EXPECT_INT(fesetround(FE_UPWARD), 0);
    EXPECT(ends_with(rounds_to_nearest, es_am_normal));
    EXPECT_INT(es_on_big_stack(1 << 20, rounds_upward, NULL), ES_OK);
}

static void job_checks_and_changes_its_environment(void *unused)
{
    (void)unused;
    rounds_to_nearest();
    finds_no_flag();
    divides();
    divides_long();
    EXPECT_INT(fesetround(FE_DOWNWARD), 0);
}

SERIAL_STORY(a_blocking_job_inherits_nothing_from_a_process_or_another_job)
{
    EXPECT_INT(fesetround(FE_UPWARD), 0);
    for (int i = 0; i < 3; i++)
        EXPECT_INT(es_blocking(job_checks_and_changes_its_environment, &(char){0}, 1, ES_INFINITY), ES_OK);
}

TEST(test_the_programs_loop_keeps_its_own_flags)
{
    feclearexcept(FE_ALL_EXCEPT);
    assert_int_equal(es_node_start(&(es_options){.is_driven = true}), ES_OK);
    long_quotient = long_zero / long_zero;
    const es_pid divider = es_spawn(divides_long);
    while (es_is_alive(divider))
        es_loop_step(1000000);
    assert_int_equal(fetestexcept(FE_DIVBYZERO | FE_INVALID), FE_INVALID);
    assert_int_equal(es_node_stop(ES_INFINITY), ES_OK);
}
