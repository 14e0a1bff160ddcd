/* preempt.c - this file is compiled with -fsanitize-coverage=trace-pc: its processes share a scheduler
 * even if they make no call. */
#include <engset.h>
#include "story.h"

ES_ATOMS(ping, pong);

enum { ASKS = 100, FEW_ASKS = 5 };

static _Atomic(long) turns;

static void computes_for_ever(void)
{
    for (;;)
        atomic_fetch_add_explicit(&turns, 1, memory_order_relaxed);
}

static void answers(void)
{
    es_pid from;
    for (;;)
        es_receive
            es_case(ES_TUPLE(ping, &from))
                es_send(from, pong);
}

/* Returns how often the watchdog had to take a scheduler away meanwhile. */
static int64_t share(int asks)
{
    es_node_info before, after;
    turns = 0;
    es_node_info_get(&before);
    es_pid computing[2] = {es_spawn(computes_for_ever), es_spawn(computes_for_ever)};
    es_pid answering = es_spawn(answers);
    for (int i = 0; i < asks; i++) {
        es_send(answering, ES_TUPLE(ping, es_self()));
        es_yield(); /* goes to the end of the run queue, behind both processes that compute */
        EXPECT(got(pong));
    }
    for (int i = 0; i < 2; i++) {
        es_ref ref = es_monitor(computing[i]);
        es_send_exit(computing[i], es_am_kill);
        EXPECT(got_down(ref, computing[i], es_am_killed));
    }
    es_node_info_get(&after);
    EXPECT(turns > 0);
    return after.handovers - before.handovers;
}

static void play_on_one_scheduler(void (*body)(void))
{
    story_begin(body);
    story_check(es_run(story_first, NULL, &(es_options){.schedulers = 1}), "one scheduler", 0);
}

/* On a busy machine, a thread that has not run for 4 ms looks to the watchdog like a process that does not
 * return. So a try is shorter than a time slice of the kernel, and only the tries without a handover count. */
STORY_WITH(endless_loops_share_one_scheduler_with_others_and_are_not_handed_over, 1, "",
           play_on_one_scheduler)
{
    const int64_t give_up_ns = es_now_ns() + INT64_C(60000000000);
    int asks = 0;
    while (asks < ASKS && es_now_ns() < give_up_ns)
        asks += share(FEW_ASKS) == 0 ? FEW_ASKS : 0;
    EXPECT(asks == ASKS);
}

static void play_in_simulated_worlds(void (*body)(void))
{
    play_simulated(body, 5);
}

/* The end of a turn depends on the code that has run, not on the time: so it is the same in each run. */
STORY_WITH(endless_loops_share_a_simulated_world, 1, "", play_in_simulated_worlds)
{
    share(ASKS);
}

static int64_t in_thread;

CASE(in_a_thread_that_is_no_process_nothing_happens, 1, "")
{
    for (volatile int i = 0; i < 100000; i++)
        in_thread += i;
    assert_true(in_thread > 0);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(endless_loops_share_one_scheduler_with_others_and_are_not_handed_over),
        cmocka_unit_test(endless_loops_share_a_simulated_world),
        cmocka_unit_test(in_a_thread_that_is_no_process_nothing_happens),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
