/* abandoned.c - a worker of a pool whose user has left before the answer. */
#include <engset/pool.h>
#include <engset/request.h>
#include <engset/server.h>
#include "story.h"
#include "expect.h"
#include "outcome.h"

ES_ATOMS(hold, who, let_go, done);

static es_pid boss;

static es_answer worker_call(int *self, es_term request, es_from from)
{
    (void)self, (void)from;
    if (es_is(request, hold)) {
        es_send(boss, ES_TUPLE(hold, es_self()));
        es_receive
            es_case(let_go) {
            }
    }
    return es_reply(es_self());
}
ES_SERVER(worker_server, int, .call = worker_call);
ES_POOL(pair_pool, .worker = &worker_server, .size = 2, .queue_limit = 10);
ES_POOL(single_pool, .worker = &worker_server);

static es_pid pool_start(const es_behaviour *pool)
{
    boss = es_self();
    return es_start_link(pool, 0);
}

static es_pid held_worker(void)
{
    es_pid worker = ES_NO_PID;
    EXPECT(got(ES_TUPLE(hold, &worker)));
    return worker;
}

/* The pool has two workers. */
static void expect_lent_only_after_its_request(es_pid pool, es_pid held)
{
    es_pid other = ES_NO_PID, next = ES_NO_PID;
    let_all_come_to_rest();
    EXPECT_INT(es_pool_take(pool, 100, &other), ES_OK);
    EXPECT(!es_pid_equal(other, held));
    EXPECT_INT(es_pool_take(pool, 100, &next), ES_ETIMEOUT);
    es_send(held, let_go);
    EXPECT_INT(es_pool_take(pool, 100, &next), ES_OK);
    EXPECT(es_pid_equal(next, held));
}

SIMULATED_STORY(a_worker_is_not_lent_while_it_serves_a_call_that_has_timed_out, "")
{
    es_term answer;
    const es_pid pool = pool_start(&pair_pool);
    EXPECT_INT(es_pool_call(pool, hold, 10, &answer), ES_ETIMEOUT);
    expect_lent_only_after_its_request(pool, held_worker());
}

static void holds(es_term pool)
{
    es_term answer;
    EXPECT_INT(es_pool_call(pool, hold, ES_INFINITY, &answer), ES_OK);
}

SIMULATED_STORY(a_worker_is_not_lent_while_it_serves_a_user_that_was_killed, "")
{
    const es_pid pool = pool_start(&pair_pool), user = es_spawn(holds, pool), held = held_worker();
    es_send_exit(user, es_am_kill);
    expect_lent_only_after_its_request(pool, held);
}

SIMULATED_STORY(a_worker_that_is_given_back_after_a_timeout_is_not_lent_at_once, "")
{
    es_term answer;
    es_pid worker = ES_NO_PID;
    const es_pid pool = pool_start(&pair_pool);
    EXPECT_INT(es_pool_take(pool, 100, &worker), ES_OK);
    EXPECT_INT(es_try_call(worker, hold, 10, &answer), ES_ETIMEOUT);
    EXPECT_INT(es_pool_give(pool, worker), ES_OK);
    EXPECT_INT(es_pool_give(pool, worker), ES_OK); /* has no effect */
    expect_lent_only_after_its_request(pool, held_worker());
}

SIMULATED_STORY(a_worker_that_is_given_back_after_a_late_response_is_not_lent_at_once, "")
{
    es_term answer;
    es_pid worker = ES_NO_PID;
    const es_pid pool = pool_start(&pair_pool);
    EXPECT_INT(es_pool_take(pool, 100, &worker), ES_OK);
    EXPECT_INT(es_receive_response(es_send_request(worker, hold), 10, &answer), ES_ETIMEOUT);
    EXPECT_INT(es_pool_give(pool, worker), ES_OK);
    expect_lent_only_after_its_request(pool, held_worker());
}

static void asks(es_term pool)
{
    es_term answer;
    es_send(boss, ES_TUPLE(done, (int)es_pool_call(pool, who, ES_INFINITY, &answer)));
}

SIMULATED_STORY(without_a_queue_one_caller_waits_for_such_a_worker_or_for_its_replacement, "")
{
    const es_pid pool = pool_start(&single_pool);
    for (int is_killed = 0; is_killed < 2; is_killed++) {
        es_term answer;
        EXPECT_INT(es_pool_call(pool, hold, 10, &answer), ES_ETIMEOUT);
        const es_pid held = held_worker();
        es_spawn(asks, pool);
        let_all_come_to_rest();
        EXPECT_INT(es_pool_call(pool, who, 10, &answer), ES_EFULL);
        if (is_killed)
            es_send_exit(held, es_am_kill);
        else
            es_send(held, let_go);
        EXPECT(got(ES_TUPLE(done, ES_OK)));
        let_all_come_to_rest();
    }
    es_pid worker;
    EXPECT_INT(es_pool_take(pool, 10, &worker), ES_OK);
    EXPECT_INT(es_pool_take(pool, 10, &worker), ES_EFULL);
}
