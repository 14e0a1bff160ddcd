/* second_wait.c - a time limit holds for the whole call, however often the caller is woken meanwhile, and
 * even if it waits for several events in turn.
 *
 * The worlds are simulated: their clock goes straight to the next deadline, so that the test knows the
 * time of a call to the millisecond. */
#include <engset/pool.h>
#include <engset/port.h>
#include <engset/request.h>
#include <engset/server.h>
#include <engset/task.h>
#include "quiet.h"
#include "story.h"

ES_ATOMS(tick, hold, silent, slow_one, done);

enum { TIMEOUT_MS = 100, PERIOD_MS = 15 }; /* PERIOD_MS does not divide TIMEOUT_MS */

/* How many milliseconds of the virtual clock an expression takes. */
#define MS_OF(expression)                    \
    __extension__({                          \
        int64_t esi_begun = es_now_ns();     \
        (void)(expression);                  \
        (es_now_ns() - esi_begun) / 1000000; \
    })

/* ------------------------------------------------------------ wake-ups without the awaited event */

static void ticks(es_term receiver)
{
    for (;;) {
        es_sleep(PERIOD_MS);
        es_send(receiver, tick);
    }
}

static es_term sleeps_long(es_term unused)
{
    es_sleep(10000);
    return unused;
}

SIMULATED_STORY(messages_that_wake_a_process_do_not_give_it_more_time, "")
{
    es_term out;
    es_pid deaf = es_spawn(waits);
    es_requests *set = es_requests_new();
    es_task task = es_task_async_nolink(sleeps_long, tick);
    es_spawn(ticks, es_self());
    EXPECT(MS_OF(es_sleep(TIMEOUT_MS)) == TIMEOUT_MS);
    EXPECT(MS_OF(got_within(done, TIMEOUT_MS)) == TIMEOUT_MS);
    EXPECT(MS_OF(es_try_call(deaf, tick, TIMEOUT_MS, &out)) == TIMEOUT_MS);
    EXPECT(MS_OF(es_stop_process(deaf, done, TIMEOUT_MS)) == TIMEOUT_MS);
    EXPECT(MS_OF(es_receive_response(es_send_request(deaf, tick), TIMEOUT_MS, &out)) == TIMEOUT_MS);
    EXPECT(MS_OF(es_task_yield(task, TIMEOUT_MS, &out)) == TIMEOUT_MS);
    EXPECT(es_requests_add(set, es_send_request(deaf, tick), tick) == ES_OK);
    es_response response;
    EXPECT(MS_OF(es_requests_receive(set, TIMEOUT_MS, true, &response)) == TIMEOUT_MS);
}

/* ------------------------------------------------------------ several waits in turn */

/* Takes a message each PERIOD_MS, with the highest priority. */
static void takes_now_and_then(void)
{
    es_set_priority(ES_PRIORITY_MAX);
    for (;;) {
        es_sleep(PERIOD_MS);
        es_receive {
            es_case(tick) {
            }
            es_after(0) {
            }
        }
    }
}

static int places_taken;

/* Takes each place as soon as it is free. Only the receiver has a higher priority. It gives up after a
 * time: a sender that waited for ever would then get a place. */
static void takes_each_place(es_term receiver)
{
    es_set_priority(ES_PRIORITY_HIGH);
    for (int i = 0; i < 20; i++) {
        es_sleep(PERIOD_MS);
        places_taken += es_send_wait(receiver, tick, 0) == ES_OK;
    }
}

SIMULATED_STORY(a_sender_that_waits_for_room_that_others_take_waits_no_longer, "")
{
    es_pid receiver = es_spawn_opt(ES_WITH(.message_limit = 1, .message_limit_policy = ES_LIMIT_DROP_NEWEST),
                                   takes_now_and_then);
    places_taken = 0;
    es_send(receiver, tick);
    es_spawn(takes_each_place, receiver);
    EXPECT(MS_OF(EXPECT(es_send_wait(receiver, tick, TIMEOUT_MS) == ES_ETIMEOUT)) == TIMEOUT_MS);
    EXPECT(places_taken == TIMEOUT_MS / PERIOD_MS);
}

typedef struct {
    int64_t nothing;
} worker;

static es_answer worker_call(worker *self, es_term request, es_from from)
{
    int64_t time_ms;
    (void)self, (void)from;
    if (!es_match(request, ES_TUPLE(hold, &time_ms)))
        return es_unknown(request);
    es_sleep(time_ms);
    return es_reply(hold);
}

static void worker_terminate(worker *self, es_term reason)
{
    (void)self, (void)reason;
    es_sleep(ES_INFINITY);
}

static es_answer worker_init(worker *self, es_term args)
{
    (void)self, (void)args;
    es_trap_exit(true);
    return es_ok();
}
ES_SERVER(worker_server, worker, .call = worker_call);
ES_SERVER(stubborn_server, worker, .init = worker_init, .terminate = worker_terminate);
ES_POOL(pool_of_one, .worker = &worker_server, .size = 1, .queue_limit = 10);
ES_POOL(stubborn_pool, .worker = &stubborn_server, .size = 3);

static void holds_a_worker(es_term pool)
{
    es_term out;
    EXPECT(es_pool_call(pool, ES_TUPLE(hold, 70), ES_INFINITY, &out) == ES_OK);
}

SIMULATED_STORY(the_wait_for_a_worker_is_part_of_the_time_for_its_answer, "")
{
    es_term out;
    es_pid pool = es_start_link(&pool_of_one, tick);
    es_spawn(holds_a_worker, pool);
    es_sleep(0);
    es_sleep(10);
    EXPECT(MS_OF(EXPECT(es_pool_call(pool, ES_TUPLE(hold, 60), TIMEOUT_MS, &out) == ES_ETIMEOUT)) ==
           TIMEOUT_MS);
}

SIMULATED_STORY(the_workers_of_a_pool_that_ends_have_their_time_together, "")
{
    enum { SHUTDOWN_MS = 5000 };
    es_pid pool = es_start(&stubborn_pool, tick);
    EXPECT(MS_OF(EXPECT(es_stop_process(pool, done, ES_INFINITY) == ES_OK)) == SHUTDOWN_MS);
}

SIMULATED_STORY(all_nodes_have_the_time_of_one_call_together, "")
{
    EXPECT(es_register(silent, es_spawn(waits)) == ES_OK);
    es_term nodes = es_lend(ES_LIST(es_am_nonode_nohost, es_am_nonode_nohost, es_am_nonode_nohost));
    EXPECT(MS_OF(es_drop(es_multi_call(nodes, silent, tick, TIMEOUT_MS))) == TIMEOUT_MS);
}

static es_term takes_so_long(es_term time_ms)
{
    int64_t ms = 0;
    es_match(time_ms, &ms);
    es_sleep(ms);
    return time_ms;
}

SIMULATED_STORY(a_task_has_no_more_time_because_another_was_done, "")
{
    EXPECT(MS_OF(es_drop(es_task_each(
               ES_LIST(60, 1000), takes_so_long,
               ES_TASKS(.max_concurrency = 2, .timeout_ms = TIMEOUT_MS, .kills_late = true)))) == TIMEOUT_MS);
}

/* ------------------------------------------------------------ bytes that arrive one by one */

static int64_t in_ms(int64_t time_ms)
{
    return es_now_ns() + time_ms * 1000000;
}

static void writes_byte_by_byte(es_term descriptor)
{
    int64_t fd = -1;
    EXPECT(es_match(descriptor, &fd));
    while (es_write((int)fd, "x", 1, ES_INFINITY) == 1)
        es_sleep(PERIOD_MS);
}

SIMULATED_STORY(bytes_that_trickle_do_not_give_a_reader_more_time, "")
{
    int fds[2];
    char buffer[100];
    EXPECT(es_pipe(fds) == ES_OK);
    es_spawn(writes_byte_by_byte, fds[1]);
    EXPECT(MS_OF(EXPECT(es_read_exactly(fds[0], buffer, sizeof buffer, in_ms(TIMEOUT_MS)) == ES_ETIMEOUT)) ==
           TIMEOUT_MS);
}

/* ------------------------------------------------------------ tries at growing intervals */

SIMULATED_STORY(the_tries_to_connect_to_a_full_backlog_end_at_the_deadline, "")
{
    es_address at;
    EXPECT(es_address_parse("unix:@full", &at) == ES_OK);
    EXPECT(es_listen(&at, &(es_listen_options){.backlog = 1}) >= 0);
    while (es_connect(&at, in_ms(1)) >= 0) {
    }
    EXPECT(MS_OF(EXPECT(es_connect(&at, in_ms(TIMEOUT_MS)) == ES_ETIMEOUT)) == TIMEOUT_MS);
}

int main(void)
{
    be_quiet();
    return run_all_tests(NULL, NULL);
}
