/* waiting.c - the rules about waiting of `engset doctor`, on given samples. */
#include <stdlib.h>
#include "observe/doctor/waiting/decide.h"
#include "observe/doctor/waiting/graph.h"

#include "case.h"

#define VERDICT(...)  esi_decide_queue(&(struct esi_queue_facts){__VA_ARGS__})
#define SEVERITY(...) VERDICT(__VA_ARGS__).severity
#define STEADY(n)     .waiters = (n), .waiters_before = (n)

TEST(test_a_bottleneck_is_slow_and_stays)
{
    assert_int_equal(SEVERITY(STEADY(80), .departed = 40, .longest_ms = 4000), ESI_TROUBLED);
    assert_int_equal(SEVERITY(STEADY(8000), .departed = 8000, .longest_ms = 400), ESI_HEALTHY);
    assert_int_equal(SEVERITY(STEADY(4), .departed = 4, .longest_ms = 900), ESI_HEALTHY);
    assert_int_equal(SEVERITY(.waiters = 40, .waiters_before = 80, .departed = 40, .longest_ms = 4000),
                     ESI_SUSPECT);
    assert_int_equal(SEVERITY(STEADY(80), .departed = 40, .longest_ms = 4000, .is_back_pressure = true),
                     ESI_SUSPECT);
}

TEST(test_a_long_job_and_a_long_poll_are_no_missing_reply)
{
    assert_int_equal(SEVERITY(STEADY(3), .longest_ms = 2000), ESI_TROUBLED);
    assert_int_equal(SEVERITY(STEADY(1), .longest_ms = 9000), ESI_SUSPECT);
    assert_int_equal(SEVERITY(STEADY(1), .longest_ms = 9000, .end_asleep_ms = 9000), ESI_TROUBLED);
    assert_int_equal(VERDICT(STEADY(30), .departed = 9, .is_stalled = true).cause, ESI_CAUSE_STUCK);
    assert_int_equal(SEVERITY(STEADY(1), .longest_ms = 2000, .state = ESI_CALL_DROPPED), ESI_TROUBLED);
    assert_int_equal(SEVERITY(STEADY(2), .longest_ms = 10000), ESI_TROUBLED);
    assert_int_equal(SEVERITY(STEADY(2), .longest_ms = 10000, .expects_long_job = true), ESI_SUSPECT);
    assert_int_equal(VERDICT(STEADY(1), .is_back_pressure = true).cause, ESI_CAUSE_FULL);
    struct esi_queue_facts polls = {STEADY(50), .longest_ms = 9000, .state = ESI_CALL_DEFERRED};
    assert_int_equal(esi_decide_queue(&polls).severity, ESI_SUSPECT);
    polls.waiters = 60;
    assert_int_equal(esi_decide_queue(&polls).severity, ESI_TROUBLED);
    polls.has_deadline = true;
    assert_int_equal(esi_decide_queue(&polls).severity, ESI_HEALTHY);
}

TEST(test_a_busy_pool_is_not_used_up)
{
    assert_int_equal(SEVERITY(STEADY(50), .is_pool = true, .longest_ms = 100), ESI_HEALTHY);
    assert_int_equal(SEVERITY(STEADY(50), .is_pool = true, .longest_ms = 900), ESI_TROUBLED);
    assert_int_equal(SEVERITY(.is_pool = true, .pool_failures = 9), ESI_SUSPECT);
    assert_int_equal(SEVERITY(.is_pool = true, .pool_failures = 9, .is_stalled = true), ESI_TROUBLED);
    assert_int_equal(esi_decide_threads(50, 50, 100, 3), ESI_HEALTHY);
    assert_int_equal(esi_decide_threads(50, 50, 900, 3), ESI_TROUBLED);
    assert_int_equal(esi_decide_threads(0, 1, 10, 5000), ESI_TROUBLED);
}

TEST(test_a_backlog_neither_drains_nor_comes_in_bursts)
{
    struct esi_suspect suspect = {.has_read = true,
                                  .messages.samples = {900, 910, 900, 890, 900, 910, 900, 890, 900}};
    assert_true(esi_backlog_persists(&suspect));
    assert_int_equal(esi_decide_backlog(&suspect.messages, 1500, 4000), ESI_TROUBLED);
    assert_int_equal(esi_decide_backlog(&suspect.messages, 1500, 900), ESI_HEALTHY);
    suspect.messages.samples[0] = 1000;
    assert_int_equal(esi_decide_backlog(&suspect.messages, 1500, 4000), ESI_SUSPECT);
    suspect.messages.samples[4] = 200;
    assert_false(esi_backlog_persists(&suspect));
}

/* The healthy programs of fixtures/waits.c: at their own pace, and on a machine that delays them. */
TEST(test_a_healthy_program_is_named_only_while_it_is_held_up)
{
    assert_int_equal(SEVERITY(STEADY(5), .departed = 5, .longest_ms = 40), ESI_HEALTHY);
    assert_int_equal(SEVERITY(STEADY(5), .departed = 5, .longest_ms = 1000), ESI_TROUBLED);
    assert_int_equal(SEVERITY(STEADY(4), .is_pool = true, .longest_ms = 40), ESI_HEALTHY);
    assert_int_equal(SEVERITY(STEADY(4), .is_pool = true, .longest_ms = 1000), ESI_TROUBLED);
    assert_int_equal(SEVERITY(.is_start = true, .longest_ms = 500), ESI_HEALTHY);
    assert_int_equal(esi_decide_threads(4, 4, 100, 100), ESI_HEALTHY);
    assert_int_equal(esi_decide_threads(4, 4, 100, 2000), ESI_TROUBLED);
    assert_int_equal(esi_decide_peer(300, false, 0, 0), ESI_HEALTHY);
    assert_int_equal(esi_decide_peer(5000, false, 0, 0), ESI_TROUBLED);
    assert_int_equal(esi_decide_overload(125, 0), ESI_HEALTHY);
    assert_int_equal(esi_decide_overload(125, 125), ESI_TROUBLED);
    assert_int_equal(esi_decide_backoff(500), ESI_HEALTHY);
    assert_int_equal(esi_decide_errors(0, 0, 2000), ESI_HEALTHY);
}

TEST(test_less_evidence_makes_a_note)
{
    assert_int_equal(SEVERITY(.is_start = true, .longest_ms = 5000), ESI_TROUBLED);
    assert_int_equal(SEVERITY(.is_start = true, .longest_ms = 4999), ESI_SUSPECT);
    assert_int_equal(esi_decide_accept_queue(3, 6, 100), ESI_TROUBLED);
    assert_int_equal(esi_decide_accept_queue(3, 5, 100), ESI_SUSPECT);
    assert_int_equal(esi_decide_accept_queue(0, 101, 100), ESI_HEALTHY);
    assert_int_equal(esi_decide_backoff(5000), ESI_TROUBLED);
    assert_int_equal(esi_decide_backoff(4999), ESI_SUSPECT);
    assert_int_equal(esi_decide_peer(2000, true, 10, 0), ESI_TROUBLED);
    assert_int_equal(esi_decide_peer(9000, true, 0, 0), ESI_SUSPECT);
    assert_int_equal(esi_decide_timeouts(5, 1, false), ESI_TROUBLED);
    assert_int_equal(esi_decide_timeouts(5, 0, false), ESI_SUSPECT);
    assert_int_equal(esi_decide_timeouts(5, 1, true), ESI_SUSPECT);
    assert_int_equal(esi_decide_overload(90, 30), ESI_TROUBLED);
    assert_int_equal(esi_decide_overload(90, 29), ESI_SUSPECT);
    assert_int_equal(esi_decide_errors(40, 9, 2000), ESI_TROUBLED);
    assert_int_equal(esi_decide_errors(4000, 1, 2000), ESI_SUSPECT);
}

static void edge_add(struct esi_wait_edges *graph, uint64_t from, uint64_t to, int64_t age_ms)
{
    assert_true(esi_edges_add(graph, (struct esi_wait_edge){.from = from, .to = to, .age_ms = age_ms}));
}

TEST(test_a_chain_of_any_length_ends_before_a_brief_call)
{
    enum { FIRST = 10, LAST = 100000 };
    struct esi_wait_edges graph = {0}, before = {0};
    edge_add(&graph, 1, 2, 1000);
    edge_add(&graph, 2, 3, 1000);
    edge_add(&graph, 3, 2, 1000);
    for (uint64_t id = FIRST; id < LAST; id++)
        edge_add(&graph, id, id + 1, 1000);
    edge_add(&graph, LAST, 4, 0);
    edge_add(&graph, 5, FIRST, 0);
    edge_add(&before, 5, FIRST, 300);
    esi_edges_resolve(&graph, &before, 2000);
    assert_int_equal(esi_edges_end(&graph, 1), 0);
    assert_int_equal(esi_edges_end(&graph, 5), LAST);
    assert_int_equal(esi_edges_end(&graph, LAST - 1), LAST);
    assert_int_equal(esi_edges_find(&graph, 5)->age_ms, 2300);
    free(graph.edges);
    free(before.edges);
}
