/* no_false_alarms.c - proves that searches in a node that runs accuse no process falsely, and log a cycle once. */
#include "story.h"
#include <engset/call.h>
#include <engset/chan.h>
#include <engset/par.h>
#include "deadlock/build_graph.h"
#include "logged.h"
#include "platform/clock.h"
#include "proc/process/cycle.h"

static es_pid pids[2];
static es_chan(int) to[2];
static es_barrier barrier;
static es_mutex mutex = ES_MUTEX_INIT;
static _Atomic(bool) is_over;
static _Atomic(int) searches;

/* The two wait for each other in each way, but never at the same time. */
static void takes_turns(es_pid *self)
{
    const int me = (int)(self - pids);
    int goes_on = 1;
    es_term from;
    *self = es_self();
    for (int i = 0; goes_on; i++) {
        es_barrier_sync(barrier);
        EXPECT(es_mutex_lock(&mutex) == ES_OK);
        es_yield();
        EXPECT(es_mutex_unlock(&mutex) == ES_OK);
        if (i % 2 == me) {
            goes_on = i < 2000 || searches < 2000;
            es_chan_send(to[!me], goes_on);
            es_drop(es_call(pids[!me], go, ES_INFINITY));
            continue;
        }
        es_chan_recv(to[me], &goes_on);
        es_receive
            es_case_call(from, go)
                es_reply_to(from, go);
    }
}

static void *keeps_searching(void *unused)
{
    for (char text[2000]; !is_over; searches++)
        EXPECT(es_deadlock_report(text, searches % 64 ? 20 : sizeof text) >= 0 &&
               strncmp(text, "deadlock", 8) != 0);
    return unused;
}

REAL_STORY(processes_that_wait_for_each_other_in_turns_are_not_accused, 1, "")
{
    pthread_t thread;
    barrier = es_barrier_new();
    for (int i = 0; i < 2; i++)
        to[i] = es_chan_new(int, 0);
    if (!EXPECT(pthread_create(&thread, NULL, keeps_searching, NULL) == 0))
        return;
    es_par_barrier(barrier)
    {
        es_branch(takes_turns, &pids[0]);
        es_branch(takes_turns, &pids[1]);
    }
    is_over = true;
    EXPECT(pthread_join(thread, NULL) == 0);
}

static void calls_when_told(void)
{
    es_pid server;
    es_term answer;
    for (int64_t timeout_ms;;)
        es_receive
            es_case(ES_TUPLE(&server, &timeout_ms))
                EXPECT(es_try_call(server, go, timeout_ms, &answer) != ES_OK);
}

static void start_cycle(void)
{
    const es_pid a = es_spawn(calls_when_told), b = es_spawn(calls_when_told);
    es_send(a, ES_TUPLE(b, ES_INFINITY));
    es_send(b, ES_TUPLE(a, ES_INFINITY));
}

SIMULATED_STORY(a_wait_that_has_ended_since_it_was_collected_closes_no_cycle, "")
{
    const es_pid a = es_spawn(calls_when_told), b = es_spawn(calls_when_told);
    struct esi_search search = {.graph.resize = realloc, .cycles_max = 1};
    struct esi_cycle *cycles = NULL;
    es_send(a, ES_TUPLE(b, ES_INFINITY));
    es_send(b, ES_TUPLE(a, 100));
    es_sleep(10);
    EXPECT(!esi_search_step(&search) && search.graph.edge_count == 2);
    es_sleep(200);
    EXPECT(esi_search_finish(&search, &cycles) == 0 && !cycles);
}

/* The search that finds the second cycle has seen the first one again. */
static void makes_two_cycles(void)
{
    for (int i = 0; i < 1500; i++) /* more than one step of a search */
        es_spawn(waits);
    for (int count = 1; count <= 2; count++) {
        start_cycle();
        while (logged_count("deadlock: 2") < count)
            es_sleep(20);
    }
}

TEST(test_a_real_node_logs_each_cycle_once)
{
    logged_begin();
    play_real(makes_two_cycles);
    assert_int_equal(logged_count("deadlock: "), 2);
}

SIMULATED_STORY(an_idle_node_plans_no_further_check, "")
{
    const uint64_t due_ns = esi_cycle_hooks.tick(1, true);
    EXPECT(due_ns < 2 * ESI_NS_PER_S && esi_cycle_hooks.tick(2, false) == due_ns);
    EXPECT(esi_cycle_hooks.tick(due_ns, false) == ESI_NO_DEADLINE);
}
