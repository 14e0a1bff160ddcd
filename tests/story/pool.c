/* pool.c - pools of workers, as users of engset/pool.h see them. */
#include <engset/pool.h>
#include <engset/server.h>
#include <engset/sys.h>
#include "accumulation.h"
#include "expect.h"
#include "story.h"
#include "quiet.h"
#include "outcome.h"

ES_ATOMS(square, hold, crash, none, decoders, done, let_go, r, third_stops);

typedef struct {
    int64_t nothing;
} worker;

/* How many workers of a pool of three have begun, and their pids. */
static _Atomic(int) inits;
static es_pid begun[3];

static es_answer third_of_three_stops(void)
{
    int number = atomic_fetch_add(&inits, 1);
    EXPECT(number < 3);
    begun[number % 3] = es_self();
    return number == 2 ? es_stop(es_am_normal) : es_ok();
}

static es_answer worker_init(worker *self, es_term args)
{
    (void)self;
    if (es_is(args, third_stops))
        return third_of_three_stops();
    return es_is(args, crash) ? es_stop(r) : es_ok();
}

static es_answer worker_call(worker *self, es_term request, es_from from)
{
    int64_t n;
    (void)self, (void)from;
    if (es_match(request, ES_TUPLE(square, &n)))
        return es_reply(n * n);
    if (es_match(request, ES_TUPLE(hold, &n))) {
        es_sleep(n);
        return es_reply(hold);
    }
    if (es_is(request, crash))
        es_exit(crash);
    return es_unknown(request);
}
ES_SERVER(worker_server, worker, .init = worker_init, .call = worker_call);
ES_POOL(fixed_pool, .worker = &worker_server, .size = 2, .queue_limit = 100);
ES_POOL(narrow_pool, .worker = &worker_server, .size = 1, .queue_limit = 1);
ES_POOL(growing_pool, .worker = &worker_server, .size = 1, .most = 3);
ES_POOL(third_fails_pool, .worker = &worker_server, .args = "third_stops", .size = 3);
ES_POOL(failing_pool, .worker = &worker_server, .args = "crash", .size = 2);

static bool has(es_pid pool, int64_t workers, int64_t waiting)
{
    es_term state = es_none();
    bool does = es_sys_get_state(pool, &state) == ES_OK && es_match(state, ES_TUPLE(workers, waiting));
    es_drop(state);
    return does;
}

static es_pid up(const es_behaviour *pool)
{
    es_pid pid = es_start_link(pool, none);
    EXPECT(!es_pid_is_none(pid));
    return pid;
}

STORY(a_pool_answers_by_one_of_its_workers, "")
{
    es_term answer = es_none();
    es_pid pool = es_start_opt(ES_WITH(.name = "decoders", .link = true), &fixed_pool, none);
    EXPECT(es_pool_call(decoders, ES_TUPLE(square, 7), 5000, &answer) == ES_OK && es_match(answer, 49));
    EXPECT(has(pool, 2, 0));
    EXPECT(es_pool_call(dead_pid(), 1, 5000, &answer) == ES_ECLOSED && es_is(answer, es_am_noproc));
    EXPECT(es_pool_call(r, 1, 5000, &answer) == ES_ECLOSED && es_is(answer, es_am_noproc));
}

SIMULATED_STORY(a_pool_may_be_given_all_the_time_there_is, "")
{
    const int64_t times_ms[] = {INT64_MAX, INT64_MAX / 3, INT64_MAX / 1000000, ES_INFINITY};
    es_pid pool = up(&fixed_pool);
    for (int i = 0; i < 4; i++) {
        es_term answer = es_none();
        EXPECT(es_pool_call(pool, ES_TUPLE(hold, 10), times_ms[i], &answer) == ES_OK && es_is(answer, hold));
    }
}

static void asks(es_term args)
{
    es_pid pool, boss;
    int64_t n, time_ms;
    es_term answer = es_none();
    EXPECT(es_match(args, ES_TUPLE(&boss, &pool, &n, &time_ms)));
    es_err error = es_pool_call(pool, ES_TUPLE(hold, n), time_ms, &answer);
    es_send(boss, ES_TUPLE(done, (int)error));
}

SIMULATED_STORY(a_process_that_finds_all_workers_busy_waits_in_turn, "")
{
    enum { ASKERS = 10 };
    es_pid pool = up(&fixed_pool);
    int64_t before_ns = es_now_ns();
    for (int i = 0; i < ASKERS; i++)
        es_spawn(asks, ES_TUPLE(es_self(), pool, 10, 5000));
    for (int i = 0; i < ASKERS; i++)
        EXPECT(got(ES_TUPLE(done, ES_OK)));
    int64_t time_ms = (es_now_ns() - before_ns) / 1000000;
    EXPECT(time_ms >= 50 && time_ms < 60); /* two at a time */
    EXPECT(has(pool, 2, 0));
}

SIMULATED_STORY(a_pool_grows_while_all_are_busy_and_refuses_more, "")
{
    es_pid pool = up(&growing_pool), extra;
    for (int i = 0; i < 3; i++)
        es_spawn(asks, ES_TUPLE(es_self(), pool, 100, 5000));
    es_sleep(10);
    EXPECT(has(pool, 3, 0));
    EXPECT(es_pool_take(pool, 5000, &extra) == ES_EFULL && strstr(es_last_detail(), "busy"));
    for (int i = 0; i < 3; i++)
        EXPECT(got(ES_TUPLE(done, ES_OK)));
    while (!has(pool, 1, 0))
        es_yield();
}

SIMULATED_STORY(a_process_that_gives_up_waiting_leaves_no_worker_behind, "")
{
    es_pid pool = up(&fixed_pool), one, two, three;
    EXPECT(es_pool_take(pool, 5000, &one) == ES_OK && es_pool_take(pool, 5000, &two) == ES_OK);
    EXPECT(es_pool_take(pool, 10, &three) == ES_ETIMEOUT);
    EXPECT(has(pool, 2, 0));
    EXPECT(es_pool_give(pool, one) == ES_OK && es_pool_take(pool, 5000, &three) == ES_OK &&
           es_pid_equal(one, three));
}

static int64_t memory_of(es_pid pool)
{
    es_info info = {0};
    EXPECT(has(pool, 2, 0));
    EXPECT(es_process_info(pool, &info));
    return info.memory_bytes;
}

/* `count` times a process waits until a worker is free, and another one gives up waiting. */
static int64_t memory_after(es_pid pool, int count)
{
    es_pid one, two, none_left;
    for (int i = 0; i < count; i++) {
        EXPECT(es_pool_take(pool, 5000, &one) == ES_OK && es_pool_take(pool, 5000, &two) == ES_OK);
        EXPECT(es_pool_take(pool, 10, &none_left) == ES_ETIMEOUT);
        es_spawn(asks, ES_TUPLE(es_self(), pool, 1, 5000));
        es_sleep(10);
        EXPECT(has(pool, 2, 1));
        EXPECT(es_pool_give(pool, one) == ES_OK && es_pool_give(pool, two) == ES_OK);
        EXPECT(got(ES_TUPLE(done, ES_OK)));
        es_sleep(10);
    }
    return memory_of(pool);
}

SIMULATED_STORY(nothing_is_kept_of_processes_that_waited, "")
{
    es_pid pool = up(&fixed_pool);
    int64_t before = memory_after(pool, 2);
    EXPECT(memory_after(pool, 20) == before);
}

static void takes_one(es_term args)
{
    es_pid pool, boss, worker_pid;
    EXPECT(es_match(args, ES_TUPLE(&boss, &pool)));
    EXPECT(es_pool_take(pool, 5000, &worker_pid) == ES_OK);
    es_send(boss, done);
    es_receive
        es_case(let_go) {
        }
}

STORY(a_worker_comes_back_however_its_user_ends, "")
{
    es_pid pool = up(&fixed_pool), one, two, user;
    user = es_spawn(takes_one, ES_TUPLE(es_self(), pool));
    EXPECT(got(done) && es_pool_take(pool, 5000, &one) == ES_OK);
    es_send_exit(user, es_am_kill);
    EXPECT(es_pool_take(pool, 5000, &two) == ES_OK && !es_pid_equal(one, two));
}

STORY(a_process_that_ends_while_it_waits_leaves_its_place_to_others, "")
{
    es_pid pool = up(&narrow_pool), one, two, waiting;
    EXPECT(es_pool_take(pool, 5000, &one) == ES_OK);
    waiting = es_spawn(takes_one, ES_TUPLE(es_self(), pool));
    while (!has(pool, 1, 1))
        es_yield();
    EXPECT(es_pool_take(pool, 5000, &two) == ES_EFULL);
    es_send_exit(waiting, es_am_kill);
    while (!has(pool, 1, 0))
        es_yield();
    es_spawn(takes_one, ES_TUPLE(es_self(), pool));
    while (!has(pool, 1, 1))
        es_yield();
    EXPECT(es_pool_give(pool, one) == ES_OK && got(done));
}

STORY(a_worker_is_given_back_only_by_the_process_that_has_it, "")
{
    es_pid pool = up(&fixed_pool), one, two, three, user;
    EXPECT(es_pool_take(pool, 5000, &one) == ES_OK && es_pool_give(pool, one) == ES_OK);
    user = es_spawn(takes_one, ES_TUPLE(es_self(), pool)); /* has `one` now */
    EXPECT(got(done) && es_pool_give(pool, one) == ES_OK);
    EXPECT(es_pool_take(pool, 5000, &two) == ES_OK && !es_pid_equal(one, two));
    EXPECT(es_pool_take(pool, 0, &three) == ES_ETIMEOUT);
    es_send(user, let_go);
    EXPECT(es_pool_take(pool, 5000, &three) == ES_OK && es_pid_equal(one, three));
}

STORY(a_worker_that_crashes_is_replaced, "")
{
    es_term answer = es_none();
    es_pid pool = up(&fixed_pool);
    for (int i = 0; i < 5; i++)
        EXPECT(es_pool_call(pool, crash, 5000, &answer) == ES_ECLOSED && es_is(answer, crash));
    EXPECT(es_pool_call(pool, ES_TUPLE(square, 3), 5000, &answer) == ES_OK && es_match(answer, 9));
    while (!has(pool, 2, 0))
        es_yield();
}

static void squares_once(es_term pool)
{
    es_term answer = es_none();
    EXPECT(es_pool_call(pool, ES_TUPLE(square, 3), STORY_PATIENCE_MS, &answer) == ES_OK &&
           es_match(answer, 9));
}

/* The pool gets the worker back before its EXIT, as after a call that has crashed it. */
STORY(a_worker_that_has_ended_is_not_handed_out, "")
{
    es_pid pool = up(&narrow_pool), worker_pid;
    EXPECT(es_pool_take(pool, 5000, &worker_pid) == ES_OK);
    es_ref end;
    const es_pid user = es_spawn_monitor(&end, squares_once, pool);
    while (!has(pool, 1, 1))
        es_yield();
    EXPECT(es_sys_suspend(pool) == ES_OK && es_pool_give(pool, worker_pid) == ES_OK);
    es_send_exit(worker_pid, es_am_kill);
    wait_for_end(worker_pid);
    EXPECT(es_sys_resume(pool) == ES_OK && got_down(end, user, es_am_normal));
}

STORY(a_pool_whose_workers_do_not_start_does_not_either, "")
{
    es_term why = es_none();
    es_pid pid;
    es_trap_exit(true);
    EXPECT(es_try_start(ES_WITH(.link = true), &failing_pool, none, &pid, &why) == ES_ECLOSED &&
           es_is(why, r));
}

/* The pool ends the workers that have begun. A link alone would not: the reason `normal` ends no linked
 * process. */
STORY(a_pool_that_does_not_start_leaves_no_worker, "")
{
    es_term why = es_none();
    es_pid pid;
    atomic_store(&inits, 0);
    EXPECT(es_try_start(NULL, &third_fails_pool, none, &pid, &why) == ES_ECLOSED && es_is(why, es_am_normal));
    EXPECT(atomic_load(&inits) == 3);
    for (int i = 0; i < 3; i++)
        EXPECT(!es_pid_is_none(begun[i]) && !es_is_alive(begun[i]));
}

STORY(the_workers_end_with_the_pool, "")
{
    es_trap_exit(true);
    for (int i = 0; i < 2; i++) { /* a link alone would not tell of the second worker's end */
        es_pid pool = up(&fixed_pool), one;
        EXPECT(es_pool_take(pool, 5000, &one) == ES_OK);
        es_ref ref = es_monitor(one);
        EXPECT(es_stop_process(pool, es_from_atom(i ? es_am_normal : es_am_shutdown), 5000) == ES_OK);
        /* The worker ends before the pool. */
        EXPECT(!es_process_info(one, &(es_info){0}) && got_down(ref, one, es_am_shutdown));
    }
}

static void *asks_from_outside(void *pool)
{
    const es_pid to = *(const es_pid *)pool;
    es_pid one;
    es_term answer;
    EXPECT(es_pool_take(to, 5000, &one) == ES_ENOPROC);
    EXPECT(es_pool_call(to, ES_TUPLE(square, 3), 5000, &answer) == ES_ENOPROC);
    EXPECT(es_pool_give(to, to) == ES_ENOPROC);
    return NULL;
}

REAL_STORY(a_thread_that_is_no_process_gets_no_worker, 1, "")
{
    es_pid pool = up(&fixed_pool);
    pthread_t thread;
    if (EXPECT(pthread_create(&thread, NULL, asks_from_outside, &pool) == 0))
        pthread_join(thread, NULL);
    EXPECT(es_is_alive(pool) && has(pool, 2, 0));
}

ES_POOL(default_pool, .worker = &worker_server);
ES_POOL(odd_pool, .worker = &worker_server, .size = 3, .most = 2);
ES_POOL(elastic_pool, .worker = &worker_server, .size = 1, .most = 2, .queue_limit = 3);
ES_POOL(garbled_pool, .worker = &worker_server, .args = "{");
ES_POOL(once_pool, .worker = &worker_server, .args = "third_stops", .size = 2);

static es_pid taken(es_pid pool)
{
    es_pid one = ES_NO_PID;
    EXPECT(es_pool_take(pool, 100, &one) == ES_OK);
    return one;
}

SIMULATED_STORY(by_default_a_pool_has_one_worker_and_no_queue_and_never_fewer_than_its_size, "")
{
    es_pid one;
    for (int size = 1; size <= 3; size += 2) {
        es_pid pool = up(size == 1 ? &default_pool : &odd_pool);
        EXPECT(has(pool, size, 0));
        for (int i = 0; i < size; i++)
            taken(pool);
        EXPECT(es_pool_take(pool, 100, &one) == ES_EFULL && has(pool, size, 0));
    }
    EXPECT(es_pid_is_none(es_start(&garbled_pool, none)) && detail_has("badarg"));
}

static es_pid queued_at;

static void takes_and_tells(es_term boss)
{
    es_send(boss, ES_TUPLE(es_self(), taken(queued_at)));
    waits();
}

SIMULATED_STORY(those_that_wait_get_the_workers_in_their_order_and_the_last_extra_one_ends, "")
{
    es_pid pool = queued_at = up(&elastic_pool), first = taken(pool), extra = taken(pool), users[3],
           none_left;
    es_ref ref = es_monitor(extra);
    for (int i = 0; i < 3; i++) {
        users[i] = es_spawn(takes_and_tells, es_self());
        let_all_come_to_rest();
    }
    EXPECT(has(pool, 2, 3) && es_pool_take(pool, 100, &none_left) == ES_EFULL &&
           es_pool_give(pool, extra) == ES_OK);
    for (int i = 0; i < 3; i++) {
        EXPECT(got(ES_TUPLE(users[i], extra)) && is_quiet());
        es_send_exit(users[i], es_am_kill);
    }
    EXPECT(got_down(ref, extra, es_am_shutdown) && has(pool, 1, 0) && es_is_alive(first));
}

SIMULATED_STORY(an_extra_worker_that_ends_is_replaced_only_for_a_process_that_waits, "")
{
    es_pid pool = queued_at = up(&elastic_pool), next = ES_NO_PID;
    taken(pool);
    es_pid extra = taken(pool), user = es_spawn(takes_and_tells, es_self());
    let_all_come_to_rest();
    es_send_exit(extra, es_am_kill);
    EXPECT(got(ES_TUPLE(user, &next)) && has(pool, 2, 0));
    es_send_exit(next, es_am_kill);
    EXPECT(info_at_rest(pool).monitors == 1 && has(pool, 1, 0));
}

SIMULATED_STORY(a_worker_that_is_idle_is_replaced_and_ends_with_the_pool, "")
{
    es_pid pool = up(&default_pool), first = taken(pool);
    EXPECT(es_pool_give(pool, first) == ES_OK && info_at_rest(pool).monitors == 0);
    es_send_exit(first, es_am_kill);
    let_all_come_to_rest();
    es_pid second = taken(pool);
    EXPECT(es_is_alive(second) && es_pool_give(pool, second) == ES_OK);
    EXPECT(took_ms(EXPECT(es_stop_process(pool, es_am_normal, 9000) == ES_OK)) == 0 && !es_is_alive(second));
}

SIMULATED_STORY(a_worker_comes_back_after_a_call_that_was_late, "")
{
    es_term answer = es_none();
    es_pid pool = up(&default_pool);
    EXPECT(es_pool_call(pool, ES_TUPLE(hold, 50), 10, &answer) == ES_ETIMEOUT);
    EXPECT(es_pool_call(pool, ES_TUPLE(square, 3), 100, &answer) == ES_OK && es_match(answer, 9) &&
           is_quiet());
}

SIMULATED_STORY(a_replacement_whose_init_fails_ends_the_pool_and_the_other_workers, "")
{
    es_ref ref;
    atomic_store(&inits, 0);
    es_pid pool = es_start_monitor(&ref, &once_pool, none);
    es_send_exit(begun[0], es_am_kill);
    EXPECT(got_down(ref, pool, es_am_normal) && !es_is_alive(begun[1]));
}

SIMULATED_STORY(a_pool_outlasts_messages_and_requests_that_are_not_for_it, "")
{
    es_term answer = es_none();
    es_pid pool = up(&default_pool);
    es_send(pool, r);
    es_cast(pool, r);
    EXPECT(es_try_call(pool, r, 100, &answer) == ES_ECLOSED && reads(answer, "{undef,r}"));
    EXPECT(es_sys_suspend(pool) == ES_OK && es_sys_change_code(pool, r, r) == ES_OK &&
           es_sys_resume(pool) == ES_OK);
    EXPECT(es_sys_replace_state(pool, r) == ES_EINVAL && has(pool, 1, 0));
}

/* ---- two pools ---- */

static es_pid pools[2];

/* Takes every worker of both pools, and exits without returning them. */
static void takes_from_both(void)
{
    es_pid taken;
    for (int i = 0; i < 2; i++)
        EXPECT_INT(es_pool_take(pools[i], STORY_PATIENCE_MS, &taken), ES_OK);
}

static void borrows_from_both_in_each_way(void)
{
    es_pid taken[2], other;
    for (int first = 0; first < 2; first++) {
        for (int i = 0; i < 2; i++)
            EXPECT_INT(es_pool_take(pools[i], STORY_PATIENCE_MS, &taken[i]), ES_OK);
        EXPECT_INT(es_pool_give(pools[first], taken[first]), ES_OK);
        es_pool_give(pools[first], taken[!first]); /* the wrong pool */
        EXPECT_INT(es_pool_take(pools[!first], 1, &other), ES_ETIMEOUT);
        EXPECT_INT(es_pool_give(pools[!first], taken[!first]), ES_OK);
    }
    wait_for_end(es_spawn(takes_from_both));
    EXPECT(has(pools[0], 1, 0));
    EXPECT(has(pools[1], 1, 0));
}

SIMULATED_STORY(two_pools_lend_independently_and_keep_nothing_of_a_loan, "")
{
    pools[0] = up(&narrow_pool);
    pools[1] = up(&narrow_pool);
    EXPECT_NO_ACCUMULATION(pools[0], borrows_from_both_in_each_way, 8);
}

int main(void)
{
    be_quiet();
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_pool_answers_by_one_of_its_workers),
        cmocka_unit_test(a_pool_may_be_given_all_the_time_there_is),
        cmocka_unit_test(a_process_that_finds_all_workers_busy_waits_in_turn),
        cmocka_unit_test(a_pool_grows_while_all_are_busy_and_refuses_more),
        cmocka_unit_test(a_process_that_gives_up_waiting_leaves_no_worker_behind),
        cmocka_unit_test(nothing_is_kept_of_processes_that_waited),
        cmocka_unit_test(a_worker_comes_back_however_its_user_ends),
        cmocka_unit_test(a_process_that_ends_while_it_waits_leaves_its_place_to_others),
        cmocka_unit_test(a_worker_is_given_back_only_by_the_process_that_has_it),
        cmocka_unit_test(a_worker_that_crashes_is_replaced),
        cmocka_unit_test(a_worker_that_has_ended_is_not_handed_out),
        cmocka_unit_test(a_pool_whose_workers_do_not_start_does_not_either),
        cmocka_unit_test(a_pool_that_does_not_start_leaves_no_worker),
        cmocka_unit_test(the_workers_end_with_the_pool),
        cmocka_unit_test(a_thread_that_is_no_process_gets_no_worker),
        cmocka_unit_test(by_default_a_pool_has_one_worker_and_no_queue_and_never_fewer_than_its_size),
        cmocka_unit_test(those_that_wait_get_the_workers_in_their_order_and_the_last_extra_one_ends),
        cmocka_unit_test(an_extra_worker_that_ends_is_replaced_only_for_a_process_that_waits),
        cmocka_unit_test(a_worker_that_is_idle_is_replaced_and_ends_with_the_pool),
        cmocka_unit_test(a_worker_comes_back_after_a_call_that_was_late),
        cmocka_unit_test(a_replacement_whose_init_fails_ends_the_pool_and_the_other_workers),
        cmocka_unit_test(a_pool_outlasts_messages_and_requests_that_are_not_for_it),
        cmocka_unit_test(two_pools_lend_independently_and_keep_nothing_of_a_loan),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
