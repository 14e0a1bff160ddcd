/* near_deadline.c - work finishes at the deadline of a wait, or 1 ms on either side. The wait has one result,
 * nothing is lost or done twice, and the next wait is not disturbed. */
#include "near_deadline.h"
#include <engset.h>
#include "leftovers.h"

enum { TIMEOUT_MS = 100, LONG_MS = 10 * TIMEOUT_MS };

ES_ATOMS(work);

/* Plays `wait` for each duration, twice, with the same long-lived processes. */
static void expect_clean_near_deadline(void (*wait)(int64_t work_ms))
{
    wait(0); /* it may start what later ones use */
    struct leftovers before = leftovers_baseline();
    before.checks_signals = true;
    for (int round = 0; round < 2; round++) {
        FOR_EACH_NEAR(work_ms, TIMEOUT_MS)
        {
            wait(work_ms);
            es_sleep(LONG_MS);
            EXPECT_NO_LEFTOVERS(before);
        }
    }
}

/* Sleeps for the time in {work, Ms}, and returns that time. */
static int64_t work_on(es_term job)
{
    int64_t work_ms = 0;
    EXPECT(es_match(job, ES_TUPLE(work, &work_ms)));
    es_sleep(work_ms);
    return work_ms;
}

/* ---- servers ---- */

typedef struct {
    int unused;
} worker;

static es_answer worker_call(worker *self, es_term job, es_from from)
{
    (void)self, (void)from;
    return es_reply(work_on(job));
}

ES_SERVER(slow_server, worker, .call = worker_call);
ES_POOL(slow_pool, .worker = &slow_server, .size = 1, .queue_limit = 1);

static es_pid peer;

static void expect_reply(es_err error, es_term reply, int64_t work_ms)
{
    EXPECT_BY_DEADLINE(error, work_ms, TIMEOUT_MS);
    if (error == ES_OK)
        EXPECT_EQUAL(reply, work_ms);
}

static void calls(int64_t work_ms)
{
    es_term reply = es_none();
    const es_err error = es_try_call(peer, ES_TUPLE(work, work_ms), TIMEOUT_MS, &reply);
    expect_reply(error, reply, work_ms);
    EXPECT_EQUAL(es_call(peer, ES_TUPLE(work, 1), LONG_MS), 1);
}

SIMULATED_STORY(a_call_never_gets_the_reply_to_an_earlier_one, "")
{
    peer = es_start(&slow_server, 0);
    expect_clean_near_deadline(calls);
}

static void receives_a_response(int64_t work_ms)
{
    es_term reply = es_none();
    const es_err error =
        es_receive_response(es_send_request(peer, ES_TUPLE(work, work_ms)), TIMEOUT_MS, &reply);
    expect_reply(error, reply, work_ms);
}

static void waits_for_a_response(int64_t work_ms)
{
    es_term reply = es_none();
    const es_request request = es_send_request(peer, ES_TUPLE(work, work_ms));
    const es_err error = es_wait_response(request, TIMEOUT_MS, &reply);
    expect_reply(error, reply, work_ms);
    if (error == ES_OK)
        return;
    EXPECT_INT(es_wait_response(request, LONG_MS, &reply), ES_OK);
    EXPECT_EQUAL(reply, work_ms);
}

SIMULATED_STORY(a_late_response_is_dropped_after_a_receive_and_kept_after_a_wait, "")
{
    peer = es_start(&slow_server, 0);
    expect_clean_near_deadline(receives_a_response);
    expect_clean_near_deadline(waits_for_a_response);
}

/* ---- pools ---- */

static void calls_the_pool(int64_t work_ms)
{
    es_term reply = es_none();
    const es_err error = es_pool_call(peer, ES_TUPLE(work, work_ms), TIMEOUT_MS, &reply);
    expect_reply(error, reply, work_ms);
    EXPECT_INT(es_pool_call(peer, ES_TUPLE(work, 1), LONG_MS, &reply), ES_OK);
    EXPECT_EQUAL(reply, 1);
}

static void holds_the_worker(es_term args)
{
    es_pid caller, taken;
    es_term job;
    EXPECT(es_match(args, ES_TUPLE(&caller, &job)));
    EXPECT_INT(es_pool_take(peer, LONG_MS, &taken), ES_OK);
    es_send(caller, go);
    work_on(job);
    EXPECT_INT(es_pool_give(peer, taken), ES_OK);
}

static void takes_the_worker(int64_t work_ms)
{
    es_pid taken;
    es_spawn(holds_the_worker, ES_TUPLE(es_self(), ES_TUPLE(work, work_ms)));
    EXPECT(got(go));
    const es_err error = es_pool_take(peer, TIMEOUT_MS, &taken);
    EXPECT_BY_DEADLINE(error, work_ms, TIMEOUT_MS);
    if (error != ES_OK)
        EXPECT_INT(es_pool_take(peer, LONG_MS, &taken), ES_OK);
    EXPECT_INT(es_pool_give(peer, taken), ES_OK);
}

SIMULATED_STORY(a_pool_does_not_lose_its_worker_to_a_caller_that_has_given_up, "")
{
    peer = es_start(&slow_pool, 0);
    expect_clean_near_deadline(calls_the_pool);
    expect_clean_near_deadline(takes_the_worker);
}

/* ---- processes and tasks ---- */

static es_term task_main(es_term job)
{
    return es_keep(work_on(job));
}

static void yields_to_a_task(int64_t work_ms)
{
    es_term result = es_none();
    const es_task task = es_task_async(task_main, ES_TUPLE(work, work_ms));
    const es_err error = es_task_yield(task, TIMEOUT_MS, &result);
    expect_reply(error, result, work_ms);
    if (error != ES_OK)
        EXPECT_EQUAL(es_task_await(task, LONG_MS), work_ms);
}

SIMULATED_STORY(the_result_of_a_task_arrives_once, "")
{
    expect_clean_near_deadline(yields_to_a_task);
}

static void receives_a_message(int64_t work_ms)
{
    es_send_after(work_ms, es_self(), message);
    const bool has_received = got_within(message, TIMEOUT_MS);
    EXPECT_BY_DEADLINE(has_received ? ES_OK : ES_ETIMEOUT, work_ms, TIMEOUT_MS);
    EXPECT(got_within(message, LONG_MS) != has_received);
}

SIMULATED_STORY(a_message_is_received_or_stays_in_the_mailbox, "")
{
    expect_clean_near_deadline(receives_a_message);
}

/* ---- channels ---- */

static es_chan(int64_t) channel;

static void sends_late(es_term job)
{
    const int64_t work_ms = work_on(job);
    EXPECT_INT(es_chan_send_wait(channel, work_ms, LONG_MS), ES_OK);
}

static void receives_a_value(int64_t work_ms)
{
    int64_t value = -1;
    channel = es_chan_new(int64_t, 0);
    es_spawn(sends_late, ES_TUPLE(work, work_ms));
    const es_err error = es_chan_recv_wait(channel, &value, TIMEOUT_MS);
    EXPECT_BY_DEADLINE(error, work_ms, TIMEOUT_MS);
    if (error != ES_OK)
        EXPECT_INT(es_chan_recv_wait(channel, &value, LONG_MS), ES_OK);
    EXPECT_INT(value, work_ms);
}

static void receives_late(es_term job)
{
    int64_t value = -1;
    const int64_t work_ms = work_on(job);
    EXPECT_INT(es_chan_recv_wait(channel, &value, LONG_MS), ES_OK);
    EXPECT_INT(value, work_ms);
}

static void sends_a_value(int64_t work_ms)
{
    channel = es_chan_new(int64_t, 0);
    es_spawn(receives_late, ES_TUPLE(work, work_ms));
    const es_err error = es_chan_send_wait(channel, work_ms, TIMEOUT_MS);
    EXPECT_BY_DEADLINE(error, work_ms, TIMEOUT_MS);
    if (error != ES_OK)
        EXPECT_INT(es_chan_send_wait(channel, work_ms, LONG_MS), ES_OK);
}

SIMULATED_STORY(a_value_passes_a_channel_once_whichever_side_times_out, "")
{
    expect_clean_near_deadline(receives_a_value);
    expect_clean_near_deadline(sends_a_value);
}
