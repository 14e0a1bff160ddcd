/* late_handlers.c - the marks of a late handler, its last unlock, and which stranded handlers need a restart. */
#include <engset.h>
#include "../boundary/boundary.h"
#include "bounds.h"
#include "expect.h"
#include "listener/handler_control.h"
#include "proc/fault/leaked_bytes.h"
#include "proc/fault/stuck.h"
#include "proc/node/status.h"
#include "proc/process/handler.h"

static const char route;

/* ---- the marks ---- */

static void handler_waits(void)
{
    esi_handler_begin(es_self().id, &route, NULL);
    waits();
}

STORY(a_mark_belongs_to_one_process_and_not_to_its_slot, "")
{
    const es_pid other = start_waiting(waits);
    EXPECT(!esi_handler_mark_late(other.id));
    EXPECT(!esi_is_revocable(other));
    EXPECT(!esi_is_revocable(ES_NO_PID));
    es_pid earlier = ES_NO_PID;
    for (int round = 0; round < 6; round++) {
        const es_pid pid = start_waiting(handler_waits);
        esi_handler_mark_late(earlier.id);
        esi_handler_abandon(earlier.id);
        EXPECT(esi_handler_route(pid.id) == &route);
        EXPECT(!esi_is_revocable(pid));
        if (round % 2)
            esi_handler_abandon(pid.id);
        EXPECT(esi_handler_mark_late(pid.id) == &route);
        EXPECT(esi_is_revocable(pid));
        EXPECT_INT(esi_handler_is_abandoned(pid.id), round % 2);
        EXPECT(esi_handler_route(pid.id) == &route);
        expect_killed(pid);
        earlier = pid;
    }
}

static es_mutex mutexes[2];

static void locks_crosswise(es_term number)
{
    int own;
    EXPECT(es_match(number, ES_T(&own)));
    esi_handler_begin(es_self().id, &route, NULL);
    EXPECT_INT(es_mutex_lock(&mutexes[own]), ES_OK);
    waits_for_go();
    (void)!es_mutex_lock(&mutexes[1 - own]); /* the other one's kill ends this wait */
    waits();
}

REAL_STORY(the_handlers_in_a_cycle_are_abandoned_and_no_other, 1, "")
{
    const es_pid other = start_waiting(handler_waits);
    es_pid pids[2];
    for (int i = 0; i < 2; i++) {
        pids[i] = es_spawn(locks_crosswise, i);
        EXPECT_SOON(is_waiting(pids[i]));
    }
    for (int i = 0; i < 2; i++)
        es_send(pids[i], go);
    for (int i = 0; i < 2; i++)
        REPEAT_UNTIL(esi_handler_is_abandoned(pids[i].id), es_sleep(10));
    EXPECT(!esi_handler_is_abandoned(other.id));
    for (int i = 0; i < 2; i++)
        expect_killed(pids[i]);
    expect_killed(other);
}

static void calls_its_partner(void)
{
    es_pid partner = ES_NO_PID;
    esi_handler_begin(es_self().id, &route, NULL);
    es_receive
        es_case(ES_TUPLE(go, &partner)) {
        }
    (void)!es_try_ask(partner, go, patience_ms(), ES_ANY);
    waits();
}

SIMULATED_STORY(the_handlers_in_a_cycle_of_calls_are_not_abandoned, "")
{
    const es_pid pids[] = {es_spawn(calls_its_partner), es_spawn(calls_its_partner)};
    for (int i = 0; i < 2; i++)
        es_send(pids[i], ES_TUPLE(go, pids[1 - i]));
    es_sleep(2 * patience_ms()); /* a search precedes the first timeout */
    for (int i = 0; i < 2; i++) {
        EXPECT(!esi_handler_is_abandoned(pids[i].id));
        es_send_exit(pids[i], es_am_kill);
    }
}

/* ---- the last unlock ---- */

static pthread_mutex_t first = PTHREAD_MUTEX_INITIALIZER, second = PTHREAD_MUTEX_INITIALIZER;
static _Atomic(int) free_handles, has_continued;

static void handle_give_back(void *unused)
{
    (void)unused;
    free_handles++;
}

static void takes_handle(void)
{
    esi_handler_begin(es_self().id, &route, NULL);
    pthread_mutex_lock(&first);
    waits_for_go();
    free_handles--;
    pthread_mutex_unlock(&first);
    EXPECT_INT(es_own(&first, handle_give_back), ES_OK);
    es_sleep(1);
    has_continued = true;
}

static void relocks_forever(void)
{
    esi_handler_begin(es_self().id, &route, NULL);
    pthread_mutex_lock(&first);
    waits_for_go();
    for (;;) {
        pthread_mutex_unlock(&first);
        pthread_mutex_lock(&first);
    }
}

static void kill_holder(void (*holder)(void), bool is_late)
{
    const es_pid pid = es_spawn_opt(ES_WITH(.memory_limit_bytes = 1 << 20), holder);
    const es_ref monitor = es_monitor(pid);
    EXPECT_SOON(is_waiting(pid));
    if (is_late)
        esi_handler_mark_late(pid.id);
    esi_handler_kill_by_limit(pid);
    es_send(pid, go);
    EXPECT(got_down(monitor, pid, es_am_killed));
    EXPECT_INT(pthread_mutex_trylock(&first), 0);
    pthread_mutex_unlock(&first);
}

PTHREAD_STORY(an_es_own_after_the_last_unlock_of_a_late_handler_takes_effect)
{
    free_handles = 1;
    kill_holder(takes_handle, true);
    EXPECT_INT(free_handles, 1);
    kill_holder(takes_handle, false);
    EXPECT_INT(free_handles, 0);
    EXPECT(!has_continued);
}

PTHREAD_STORY(a_late_handler_that_keeps_locking_is_killed_at_an_unlock_all_the_same)
{
    kill_holder(relocks_forever, true);
}

/* ---- stranded handlers ---- */

static pthread_rwlock_t rwlock = PTHREAD_RWLOCK_INITIALIZER, rwlock_of_thread = PTHREAD_RWLOCK_INITIALIZER;
static pthread_barrier_t backend; /* no signal ends a wait at a barrier */
static _Atomic(int) begun_count;

static void calls_backend(void)
{
    begun_count++;
    pthread_barrier_wait(&backend);
}

static void holds_first_at_backend(void)
{
    pthread_mutex_lock(&first);
    calls_backend();
    pthread_mutex_unlock(&first);
}

static void *thread_holds_locks(void *unused)
{
    pthread_rwlock_wrlock(&rwlock_of_thread);
    holds_first_at_backend();
    pthread_rwlock_unlock(&rwlock_of_thread);
    return unused;
}

static void *thread_leaves_first(void *unused)
{
    pthread_mutex_lock(&first);
    return unused;
}

static void holds_first_in_receive(void)
{
    pthread_mutex_lock(&first);
    begun_count++;
    waits_for_go();
    pthread_mutex_unlock(&first);
}

static es_next unlocks_first(void *state, es_term message)
{
    (void)state, (void)message;
    pthread_mutex_unlock(&first);
    return ES_STOP;
}

static void forgets_unlock(void)
{
    pthread_mutex_lock(&first);
    begun_count++;
    es_react(unlocks_first, NULL);
}

static void lock_and_unlock(pthread_mutex_t *mutex)
{
    begun_count++;
    pthread_mutex_lock(mutex);
    pthread_mutex_unlock(mutex);
}

static void needs_first(void)
{
    lock_and_unlock(&first);
}

static void needs_second(void)
{
    lock_and_unlock(&second);
}

static void holds_second_needs_first(void)
{
    pthread_mutex_lock(&second);
    needs_first();
    pthread_mutex_unlock(&second);
}

static void *thread_holds_second_needs_first(void *unused)
{
    holds_second_needs_first();
    return unused;
}

static void reads_behind_thread(void)
{
    begun_count++;
    pthread_rwlock_rdlock(&rwlock_of_thread);
    pthread_rwlock_unlock(&rwlock_of_thread);
}

static void holds_first_needs_second_later(void)
{
    pthread_mutex_lock(&first);
    begun_count++;
    waits_for_go();
    const struct timespec never = {.tv_sec = INT32_MAX};
    if (pthread_mutex_timedlock(&second, &never) == 0)
        pthread_mutex_unlock(&second);
}

static void leaves_read_lock(void)
{
    pthread_rwlock_rdlock(&rwlock);
}

static void writes(void)
{
    begun_count++;
    pthread_rwlock_wrlock(&rwlock);
    pthread_rwlock_unlock(&rwlock);
}

static void as_handler(void (*function)(void))
{
    esi_handler_begin(es_self().id, &route, NULL);
    function();
}

/* With one scheduler, the caller continues only when the process waits or has blocked. */
static es_pid start(void (*function)(void), bool is_handler)
{
    const int before = begun_count;
    const es_pid pid = is_handler ? es_spawn(as_handler, (void *)(uintptr_t)function) : es_spawn(function);
    REPEAT_UNTIL(begun_count > before, es_sleep(1));
    return pid;
}

static void strand(void (*function)(void), bool is_handler)
{
    const int before = esi_node_stranded_count();
    expect_killed(start(function, is_handler));
    EXPECT_INT(esi_node_stranded_count(), before + 1);
}

/* A writer behind a read lock that its holder has left is stuck for certain. Once it is counted, so are the others. */
static void expect_stuck(int handler_count, int other_count)
{
    EXPECT(ends_with(leaves_read_lock, es_am_normal));
    strand(writes, true);
    REPEAT_UNTIL(esi_stuck_count() == handler_count + other_count + 1, es_sleep(10));
    REPEAT_UNTIL(node_info().stranded >= handler_count + other_count + 1, es_sleep(10));
    pthread_rwlock_unlock(&rwlock);
}

static void await_none_stranded(void)
{
    REPEAT_UNTIL(esi_node_stranded_count() == 0, es_sleep(1));
    REPEAT_UNTIL(esi_stuck_count() == 0, es_sleep(10));
}

PTHREAD_STORY(handlers_that_wait_for_a_backend_or_behind_one_that_does_are_not_counted)
{
    pthread_barrier_init(&backend, NULL, 4);
    strand(calls_backend, true);
    strand(holds_first_at_backend, true);
    strand(holds_second_needs_first, true);
    strand(needs_second, true);
    EXPECT_INT(node_info().stranded, 0);
    strand(calls_backend, false);
    EXPECT_INT(node_info().stranded, 1);
    expect_stuck(0, 0);
    REPEAT_UNTIL(node_info().stranded == 1, es_sleep(10));
    pthread_barrier_wait(&backend);
    await_none_stranded();
    first = second = (pthread_mutex_t)PTHREAD_MUTEX_INITIALIZER;
}

PTHREAD_STORY(nor_are_those_behind_a_process_that_waits_in_the_runtime)
{
    const es_pid holder = start(holds_first_in_receive, false);
    strand(needs_first, true);
    expect_stuck(0, 0);
    es_send(holder, go);
    await_none_stranded();
}

static pthread_t start_thread(void *(*function)(void *))
{
    pthread_t thread;
    const int before = begun_count;
    EXPECT_INT(pthread_create(&thread, NULL, function, NULL), 0);
    REPEAT_UNTIL(begun_count > before, es_sleep(1));
    return thread;
}

PTHREAD_STORY(nor_are_those_behind_threads_that_wait_for_a_backend)
{
    pthread_barrier_init(&backend, NULL, 2);
    const pthread_t threads[] = {start_thread(thread_holds_locks),
                                 start_thread(thread_holds_second_needs_first)};
    strand(needs_first, true);
    strand(needs_second, true);
    strand(reads_behind_thread, true);
    expect_stuck(0, 0);
    pthread_barrier_wait(&backend);
    await_none_stranded();
    for (size_t i = 0; i < COUNT_OF(threads); i++)
        EXPECT_INT(pthread_join(threads[i], NULL), 0);
}

PTHREAD_STORY(those_behind_a_thread_that_waits_for_an_exited_one_are_counted)
{
    pthread_t thread;
    EXPECT_INT(pthread_create(&thread, NULL, thread_leaves_first, NULL), 0);
    EXPECT_INT(pthread_join(thread, NULL), 0);
    thread = start_thread(thread_holds_second_needs_first);
    strand(needs_second, true);
    expect_stuck(1, 0);
    pthread_mutex_unlock(&first); /* glibc does not check the owner */
    await_none_stranded();
    EXPECT_INT(pthread_join(thread, NULL), 0);
}

PTHREAD_STORY(those_behind_a_forgotten_unlock_are_counted)
{
    const es_pid holder = start(forgets_unlock, false);
    strand(needs_first, true);
    strand(needs_first, false);
    REPEAT_UNTIL(node_info().stranded == 2, es_sleep(10));
    expect_stuck(1, 1);
    es_send(holder, go);
    await_none_stranded();
}

PTHREAD_STORY(so_are_those_behind_a_cycle)
{
    const es_pid holder = start(holds_first_needs_second_later, false);
    start(holds_second_needs_first, false);
    es_send(holder, go);
    strand(needs_second, true);
    expect_stuck(1, 0);
    pthread_mutex_unlock(&first); /* glibc does not check the owner */
    await_none_stranded();
}

static void make_late(void (*function)(void))
{
    esi_handler_mark_late(start(function, true).id);
}

PTHREAD_STORY(late_handlers_in_a_deadlock_are_counted_although_none_is_stranded)
{
    pthread_barrier_init(&backend, NULL, 2);
    make_late(holds_first_at_backend);
    make_late(needs_first);
    EXPECT(ends_with(leaves_read_lock, es_am_normal));
    start(writes, true);
    make_late(writes);
    make_late(writes);
    esi_late_handler_count++;
    REPEAT_UNTIL(esi_stuck_count() != 0, es_sleep(10));
    EXPECT_INT(esi_stuck_count(), 2);
    EXPECT_INT(esi_node_stranded_count(), 0);
    pthread_rwlock_unlock(&rwlock);
    pthread_barrier_wait(&backend);
    await_none_stranded();
    esi_late_handler_count--;
}

static _Atomic(int) may_stop;

static void holds_first_and_computes(void)
{
    pthread_mutex_lock(&first);
    begun_count++;
    while (!may_stop)
        continue;
    pthread_mutex_unlock(&first);
}

PTHREAD_STORY(so_are_those_behind_an_endless_loop_but_not_at_first)
{
    const int64_t earliest_ns = es_deadline_in_ms(5000);
    start(holds_first_and_computes, false);
    strand(needs_first, true);
    REPEAT_UNTIL(node_info().stranded == 1, es_sleep(10));
    EXPECT_COMPARE(es_now_ns(), >=, earliest_ns);
    may_stop = true;
    await_none_stranded();
}

/* ---- leaks ---- */

TEST(half_of_the_memory_limit_may_leak_within_bounds)
{
    const int64_t mib = 1 << 20;
    assert_int_equal(esi_leaked_bytes_max(0), 1024 * mib);
    assert_int_equal(esi_leaked_bytes_max(100 * mib), 64 * mib);
    assert_int_equal(esi_leaked_bytes_max(1024 * mib), 512 * mib);
    assert_int_equal(esi_leaked_bytes_max(8192 * mib), 1024 * mib);
}
