/* interrupted.c - proves what es_was_interrupted() tells a destructor after each kind of end. */
#include "boundary.h"
#include "library.h"

ES_COOPERATE;

enum answer { NOT_ASKED, INTERRUPTED, ORDERLY };

static _Atomic(enum answer) answer;
static _Atomic(bool) is_computing;
static void (*ending)(void);

static void asks(void *unused)
{
    (void)unused;
    answer = es_was_interrupted() ? INTERRUPTED : ORDERLY;
}

static void owns(void)
{
    answer = NOT_ASKED;
    EXPECT(!es_was_interrupted());
    EXPECT(es_own(&ending, asks) == ES_OK);
    ending();
}

static enum answer answer_after(void (*end)(void))
{
    ending = end;
    EXPECT(ends_with(owns, ES_ANY));
    return answer;
}

static enum answer answer_after_kill_in(void (*wait)(void))
{
    ending = wait;
    expect_killed(start_waiting(owns));
    return answer;
}

static void exits_abnormally(void)
{
    es_exit(message);
}

SERIAL_STORY(a_return_or_an_exit_does_not_interrupt)
{
    EXPECT(answer_after(returns) == ORDERLY);
    EXPECT(answer_after(exits_abnormally) == ORDERLY);
}

static void sleeps(void)
{
    sleep(INT32_MAX);
}

SERIAL_STORY(a_kill_in_a_wait_does_not_interrupt)
{
    EXPECT(answer_after_kill_in(waits) == ORDERLY);
    EXPECT(answer_after_kill_in(sleeps) == ORDERLY);
}

SERIAL_STORY(a_fault_interrupts_only_its_own_process)
{
    EXPECT(answer_after(faults) == INTERRUPTED);
    EXPECT(answer_after(returns) == ORDERLY);
}

static void computes(void)
{
    for (;;)
        is_computing = true;
}

SERIAL_STORY(a_kill_in_a_computation_interrupts)
{
    ending = computes;
    const es_pid pid = es_spawn(owns);
    EXPECT_SOON(is_computing);
    expect_killed(pid);
    EXPECT(answer == INTERRUPTED);
}

static void exits_in_library(void)
{
    library_call(exits_abnormally);
}

static void waits_in_library(void)
{
    library_call(waits);
}

SERIAL_STORY(an_end_inside_a_library_interrupts)
{
    EXPECT(answer_after(exits_in_library) == INTERRUPTED);
    EXPECT(answer_after_kill_in(waits_in_library) == INTERRUPTED);
}

CASE(a_thread_outside_the_runtime_is_not_interrupted, 1, "")
{
    assert_false(es_was_interrupted());
}
