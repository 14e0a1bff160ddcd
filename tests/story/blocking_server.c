/* blocking_server.c - the option `.blocks` of servers, of the servers of a listener, and of pools. */
#include <semaphore.h>
#include "blocking_block.h"
#include "quiet.h"

ES_ATOMS(init, call, cast, info, continued, timeout, terminate, packet, closed);
ES_ATOMS(alone, now, crash, fault, hold, nested, none);

typedef struct {
    int unused;
} state;

static es_pid observer;
static sem_t gate;
static _Atomic(int) held_count;
static int *volatile nowhere;

/* Tells the observer how the callback has begun. */
static void report(es_atom callback)
{
    const bool is_alone = runs_alone();
    es_send(observer, ES_TUPLE(callback, is_alone));
}

static es_answer on_init(state *self, es_term args)
{
    (void)self;
    report(init);
    if (es_match(args, ES_TUPLE(1, "two")))
        es_send(observer, args);
    return es_ok();
}

static es_answer plain_call(state *self, es_term request, es_from from)
{
    (void)self, (void)request, (void)from;
    return es_reply(runs_alone());
}
ES_SERVER(plain_server, state, .call = plain_call);

static __attribute__((no_sanitize("undefined"))) es_answer on_call(state *self, es_term request, es_from from)
{
    if (es_is(request, now))
        es_answer_now(es_reply(runs_alone()));
    if (es_is(request, crash))
        es_exit(crash);
    if (es_is(request, fault))
        *nowhere = 1;
    if (es_is(request, nested))
        return es_reply(es_call(es_start(&plain_server, 0), alone, STORY_PATIENCE_MS));
    if (es_is(request, hold)) {
        EXPECT(runs_alone());
        held_count++;
        sem_wait(&gate);
    }
    return plain_call(self, request, from);
}

static es_answer on_cast(state *self, es_term any)
{
    (void)self, (void)any;
    report(cast);
    return es_with_continue(es_noreply(), 0);
}

static es_answer on_continued(state *self, es_term what)
{
    (void)self, (void)what;
    report(continued);
    return es_with_timeout(es_noreply(), 1);
}

static es_answer on_timeout(state *self)
{
    (void)self;
    report(timeout);
    return es_noreply();
}

static es_answer on_info(state *self, es_term any)
{
    (void)self, (void)any;
    report(info);
    return es_noreply();
}

static void on_terminate(state *self, es_term reason)
{
    (void)self, (void)reason;
    report(terminate);
}

static es_answer on_packet(state *self, es_bin bytes)
{
    (void)self, (void)bytes;
    report(packet);
    return es_ok();
}

static es_answer on_closed(state *self)
{
    (void)self;
    report(closed);
    return es_stop(es_am_normal);
}

#define CALLBACKS                                                                                  \
    .init = on_init, .call = on_call, .cast = on_cast, .info = on_info, .continued = on_continued, \
    .timeout = on_timeout, .terminate = on_terminate

ES_SERVER(blocking_server, state, CALLBACKS, .blocks = true);
ES_SERVER(worker_server, state, CALLBACKS);
ES_SERVER(connection_server, state, CALLBACKS, .packet = on_packet, .closed = on_closed, .blocks = true);
ES_LISTENER(listener, .server = &connection_server, .address = "127.0.0.1:0");
ES_POOL(blocking_pool, .worker = &worker_server, .args = "{1, <<\"two\">>}", .size = 1, .most = 8,
        .blocks = true);
ES_POOL(plain_pool, .worker = &worker_server);
ES_POOL(pool_of_pools, .worker = &plain_pool, .blocks = true);

static bool answers(es_pid server, es_atom request, bool expected)
{
    return es_match(es_call(server, request, STORY_PATIENCE_MS), expected);
}

static void expect_callbacks(es_pid server, bool is_alone)
{
    EXPECT(got(ES_TUPLE(init, is_alone)));
    EXPECT(answers(server, alone, is_alone));
    es_cast(server, go);
    EXPECT(got(ES_TUPLE(cast, is_alone)));
    EXPECT(got(ES_TUPLE(continued, is_alone)));
    EXPECT(got(ES_TUPLE(timeout, is_alone)));
    es_send(server, go);
    EXPECT(got(ES_TUPLE(info, is_alone)));
    EXPECT(es_stop_process(server, es_am_normal, STORY_PATIENCE_MS) == ES_OK);
    EXPECT(got(ES_TUPLE(terminate, is_alone)));
}

REAL_STORY(each_callback_of_a_server_runs_without_a_scheduler, 1, "")
{
    observer = es_self();
    expect_callbacks(es_start(&blocking_server, 0), true);
    expect_callbacks(es_start(&worker_server, 0), false);
}

SIMULATED_STORY(in_a_simulated_world_the_option_changes_nothing, "")
{
    observer = es_self();
    expect_callbacks(es_start(&blocking_server, 0), false);
}

REAL_STORY(a_server_has_no_thread_between_its_callbacks, 1, "")
{
    observer = es_self();
    const es_pid server = es_start(&blocking_server, 0);
    EXPECT(answers(server, alone, true));
    EXPECT(no_thread_stays_reserved());
    EXPECT(answers(server, now, true));
    EXPECT(no_thread_stays_reserved());
    EXPECT(answers(server, alone, true));
}

REAL_STORY(the_option_outlasts_a_suspension, 1, "")
{
    observer = es_self();
    const es_pid server = es_start(&blocking_server, 0);
    EXPECT(es_sys_suspend(server) == ES_OK);
    EXPECT(es_sys_resume(server) == ES_OK);
    EXPECT(answers(server, alone, true));
}

REAL_STORY(an_error_in_a_callback_runs_terminate_and_frees_the_thread, 1, "")
{
    const es_atom errors[] = {crash, fault};
    observer = es_self();
    for (int i = 0; i < 2; i++) {
        es_term reason;
        EXPECT(es_try_call(es_start(&blocking_server, 0), errors[i], STORY_PATIENCE_MS, &reason) ==
               ES_ECLOSED);
        EXPECT(got(ES_TUPLE(terminate, true)));
        EXPECT(no_thread_stays_reserved());
    }
}

REAL_STORY(the_callbacks_of_a_connection_run_without_a_scheduler, 1, "")
{
    es_address address;
    observer = es_self();
    EXPECT(es_listener_address(es_start(&listener, 0), &address) == ES_OK);
    const int fd = es_connect(&address, es_deadline_in_ms(STORY_PATIENCE_MS));
    EXPECT(got(ES_TUPLE(init, true)));
    EXPECT(es_write(fd, "a", 1, ES_INFINITY) == 1);
    EXPECT(got(ES_TUPLE(packet, true)));
    es_close(fd);
    EXPECT(got(ES_TUPLE(closed, true)));
}

static bool pool_answers(es_pid pool, es_atom request, bool expected)
{
    es_term answer;
    return es_pool_call(pool, request, STORY_PATIENCE_MS, &answer) == ES_OK && es_match(answer, expected);
}

REAL_STORY(the_option_of_a_pool_holds_for_its_workers_and_for_no_other_server, 1, "")
{
    es_pid worker;
    es_info about;
    observer = es_self();
    const es_pid pool = es_start(&blocking_pool, none);
    EXPECT(got(ES_TUPLE(1, "two")));
    EXPECT(pool_answers(pool, nested, false));
    EXPECT(es_pool_take(pool, STORY_PATIENCE_MS, &worker) == ES_OK);
    EXPECT(es_process_info(worker, &about));
    EXPECT((uintptr_t)about.function == (uintptr_t)worker_server.main);
    expect_callbacks(worker, true);
    EXPECT(got(ES_TUPLE(init, true))); /* of the worker that replaces it */
    EXPECT(pool_answers(es_start(&plain_pool, none), alone, false));
}

static void holds_a_worker(es_term pool)
{
    es_term answer;
    EXPECT(es_pool_call(pool, hold, STORY_PATIENCE_MS, &answer) == ES_OK);
}

REAL_STORY(all_workers_of_a_pool_block_at_once, 1, "")
{
    enum { CALLERS = 8 };
    es_pid callers[CALLERS];
    observer = es_self();
    held_count = 0;
    sem_init(&gate, 0, 0);
    const es_pid pool = es_start(&blocking_pool, none);
    for (int i = 0; i < CALLERS; i++)
        callers[i] = es_spawn(holds_a_worker, ES_T(pool));
    for (int i = 0; i < STORY_PATIENCE_MS && held_count < CALLERS; i++)
        es_sleep(1);
    EXPECT(held_count == CALLERS);
    for (int i = 0; i < CALLERS; i++)
        sem_post(&gate);
    for (int i = 0; i < CALLERS; i++)
        wait_for_end(callers[i]);
}

STORY(a_pool_whose_worker_is_no_server_refuses_the_option, "")
{
    es_pid pool;
    EXPECT(es_try_start(NULL, &pool_of_pools, none, &pool, NULL) == ES_ECLOSED);
    EXPECT(strstr(es_last_detail(), ".worker must be an ES_SERVER()") != NULL);
}

int main(void)
{
    be_quiet();
    return run_all_tests(NULL, NULL);
}
