/* pool_grace.c - what a pool does with a worker that stays busy after its caller has left. */
#include <engset.h>
#include "expect.h"
#include "quiet.h"
#include "story.h"

enum { TIMEOUT_MS = 100, GRACE_MS = 500, ISOLATED_GRACE_MS = 1000, HOUR_MS = 3600000 };

/* Works for as many milliseconds as the request says, and replies with the number of its calls. */
static es_answer worker_call(int *self, es_term request, es_from from)
{
    int64_t time_ms = 0;
    (void)from;
    es_get_int64(request, &time_ms);
    es_sleep(time_ms);
    return es_reply(++*self);
}
ES_SERVER(worker, int, .call = worker_call);

ES_POOL(patient, .worker = &worker, .queue_limit = 1);
ES_POOL(strict, .worker = &worker, .queue_limit = 1, .grace_ms = GRACE_MS);
ES_POOL(apart, .worker = &worker, .queue_limit = 1, .isolated = true);

/* Returns the worker's count, or the error. */
static int64_t work(es_pid pool, int64_t time_ms, int64_t timeout_ms)
{
    es_term reply = es_none();
    int64_t count = es_pool_call(pool, time_ms, timeout_ms, &reply);
    if (count == ES_OK)
        es_get_int64(reply, &count);
    es_drop(reply);
    return count;
}

static void expect_grace(const es_behaviour *behaviour, int64_t grace_ms)
{
    const es_pid pool = es_start_link(behaviour, es_nil());
    for (int round = 0; round < 2; round++) {
        const int64_t before = work(pool, 0, ES_INFINITY);
        EXPECT_INT(work(pool, TIMEOUT_MS + grace_ms - 1, TIMEOUT_MS), ES_ETIMEOUT);
        EXPECT_INT(work(pool, 0, ES_INFINITY), before + 2);
        EXPECT_INT(work(pool, TIMEOUT_MS + grace_ms + 1, TIMEOUT_MS), ES_ETIMEOUT);
        EXPECT_INT(work(pool, 0, ES_INFINITY), 1);
    }
}

SIMULATED_STORY(a_worker_is_replaced_only_if_it_outlasts_the_timeout_and_the_grace, "")
{
    expect_grace(&strict, GRACE_MS);
}

SIMULATED_STORY(an_isolated_pool_has_a_grace_of_one_second_by_default, "")
{
    expect_grace(&apart, ISOLATED_GRACE_MS);
}

SIMULATED_STORY(no_worker_is_killed_while_its_caller_waits, "")
{
    const es_pid pool = es_start_link(&strict, es_nil());
    EXPECT_INT(work(pool, HOUR_MS, ES_INFINITY), 1);
    es_sleep(HOUR_MS);
    EXPECT_INT(work(pool, 0, ES_INFINITY), 2);
}

static void calls_for_ever(es_term pool)
{
    es_term reply = es_none();
    (void)!es_pool_call(pool, HOUR_MS, ES_INFINITY, &reply);
}

SIMULATED_STORY(the_grace_also_begins_when_the_caller_is_killed, "")
{
    const es_pid pool = es_start_link(&strict, es_nil());
    const es_pid caller = es_spawn(calls_for_ever, pool);
    es_sleep(10 * GRACE_MS);
    es_send_exit(caller, es_am_kill);
    EXPECT_INT(work(pool, 0, GRACE_MS + 1), 1);
}

static int advice_count;

static void count_advice(int level, const char *line, size_t length)
{
    static const char advice[] = "set .isolated or .grace_ms";
    if (level == ESI_LOG_ERROR && memmem(line, length, advice, strlen(advice)))
        advice_count++;
}

SIMULATED_STORY(by_default_a_slow_worker_in_the_node_finishes_and_is_logged_once, "")
{
    advice_count = 0;
    const es_pid pool = es_start_link(&patient, es_nil());
    EXPECT_INT(work(pool, HOUR_MS, TIMEOUT_MS), ES_ETIMEOUT);
    EXPECT_INT(work(pool, 0, ES_INFINITY), 2);
    EXPECT_INT(advice_count, 1);
}

int main(void)
{
    be_quiet();
    esi_log_set_sink(count_advice);
    return run_all_tests(NULL, NULL);
}
