/* limits.c - the kill of a time limit or a memory limit leaves no lock behind, until its bound. */
#include <errno.h>
#include <sys/eventfd.h>
#include <threads.h>
#include "boundary.h"
#include "bounds.h"
#include "expect.h"
#include "library.h"
#include "listener/handler_control.h"
#include "proc/libc/held_locks.h"

ES_ATOMS(inside, ping, pong, observer);

enum { MIB = 1 << 20, BOUND_MS = 30000 };

static pthread_mutex_t mutex, inner;
static pthread_rwlock_t rwlock;
static pthread_spinlock_t spin;
static pthread_cond_t condition;
static _Atomic(int) has_begun, may_continue, has_got_lock, has_finished, has_outlived_unlock;

static void begin(void)
{
    if (es_pid_is_none(es_whereis(observer)))
        es_must(es_register(observer, es_self()));
    mutex = inner = (pthread_mutex_t)PTHREAD_MUTEX_INITIALIZER;
    rwlock = (pthread_rwlock_t)PTHREAD_RWLOCK_INITIALIZER;
    condition = (pthread_cond_t)PTHREAD_COND_INITIALIZER;
    pthread_spin_init(&spin, PTHREAD_PROCESS_PRIVATE);
    has_begun = may_continue = has_got_lock = has_finished = has_outlived_unlock = false;
}

static void skip_without_counted_locks(void)
{
    if (ESI_TSAN)
        skip_since("ThreadSanitizer defines the functions of pthreads in the program");
}

static void play_on_threads(void (*body)(void))
{
    skip_without_counted_locks();
    play_real(body);
}

static void play_with_virtual_clock(void (*body)(void))
{
    skip_without_counted_locks();
    play_in_ten_worlds(body);
}

static void play_both(void (*body)(void))
{
    play_on_threads(body);
    play_in_ten_worlds(body);
}
#define THREAD_STORY(name)  STORY_WITH(name, 1, "", play_on_threads)
#define VIRTUAL_STORY(name) STORY_WITH(name, 1, "", play_with_virtual_clock)
#define LIMIT_STORY(name)   STORY_WITH(name, 1, "", play_both)

static void expire(es_pid pid)
{
    esi_handler_kill_by_limit(pid);
}

/* Starts a process with a memory limit, and waits until it has sent `inside`. */
static es_pid start(void (*function)(void))
{
    const es_pid pid = es_spawn_opt(ES_WITH(.memory_limit_bytes = MIB), function);
    EXPECT(got(inside));
    return pid;
}

static void expect_killed_after(es_pid pid, es_atom message_to_it)
{
    const es_ref monitor = es_monitor(pid);
    es_send(pid, message_to_it);
    EXPECT(got_down(monitor, pid, es_am_killed));
}

/* The pong follows all earlier signals. */
static void expect_responsive(es_pid pid)
{
    es_send(pid, ping);
    EXPECT(got(pong));
}

static void expect_all_unlocked(void)
{
    EXPECT_INT(pthread_mutex_trylock(&mutex), 0);
    EXPECT_INT(pthread_mutex_trylock(&inner), 0);
    EXPECT_INT(pthread_rwlock_trywrlock(&rwlock), 0);
    EXPECT_INT(pthread_spin_trylock(&spin), 0);
    pthread_spin_unlock(&spin);
    pthread_rwlock_unlock(&rwlock);
    pthread_mutex_unlock(&inner);
    pthread_mutex_unlock(&mutex);
    EXPECT(library_is_unlocked());
}

/* ---- the kinds of lock ---- */

enum kind { MUTEX, TIMED_MUTEX, C11_MUTEX, WRITE, READ, SPIN, KINDS };
static enum kind kind;

static void lock(void)
{
    const struct timespec never = {.tv_sec = INT32_MAX};
    if (kind == MUTEX)
        pthread_mutex_lock(&mutex);
    else if (kind == TIMED_MUTEX)
        pthread_mutex_timedlock(&mutex, &never);
    else if (kind == C11_MUTEX)
        mtx_lock((mtx_t *)&mutex);
    else if (kind == WRITE)
        pthread_rwlock_wrlock(&rwlock);
    else if (kind == READ)
        pthread_rwlock_rdlock(&rwlock);
    else
        pthread_spin_lock(&spin);
}

static void unlock(void)
{
    if (kind == WRITE || kind == READ)
        pthread_rwlock_unlock(&rwlock);
    else if (kind == SPIN)
        pthread_spin_unlock(&spin);
    else
        pthread_mutex_unlock(&mutex);
}

/* ---- holders ---- */

static void serves_until_go(void)
{
    es_send(observer, inside);
    for (;;) {
        es_receive {
            es_case(ping)
                es_send(observer, pong);
            es_case(go)
                return;
        }
    }
}

static void holds_across_waits(void)
{
    lock();
    serves_until_go();
    pthread_mutex_lock(&inner);
    es_sleep(1);
    pthread_mutex_unlock(&inner);
    es_sleep(1);
    has_finished = true;
    unlock();
    has_outlived_unlock = true;
}

static void expect_exit_at_unlock(es_pid pid)
{
    expect_responsive(pid);
    expect_responsive(pid);
    expect_killed_after(pid, go);
    EXPECT(has_finished);
    EXPECT(!has_outlived_unlock);
    expect_all_unlocked();
}

LIMIT_STORY(a_holder_receives_and_sleeps_after_its_limit_and_exits_at_its_last_unlock)
{
    for (kind = 0; kind < KINDS; kind++) {
        begin();
        const es_pid pid = start(holds_across_waits);
        expire(pid);
        expire(pid);
        expect_exit_at_unlock(pid);
    }
}

static es_next unlocks_at_go(void *state, es_term message)
{
    (void)state;
    if (es_is(message, ping)) {
        es_send(observer, pong);
        return ES_CONTINUE;
    }
    has_finished = true;
    pthread_mutex_unlock(&mutex);
    has_outlived_unlock = true;
    return ES_STOP;
}

static void holds_without_a_stack(void)
{
    pthread_mutex_lock(&mutex);
    es_send(observer, inside);
    es_react(unlocks_at_go, NULL);
}

LIMIT_STORY(so_does_one_that_keeps_its_lock_between_two_handlers)
{
    begin();
    const es_pid pid = start(holds_without_a_stack);
    expire(pid);
    expect_exit_at_unlock(pid);
}

static void cleans_up_under_lock(void *unused)
{
    (void)unused;
    pthread_mutex_lock(&mutex);
    has_finished = pthread_mutex_trylock(&mutex) == EBUSY;
    pthread_mutex_unlock(&mutex);
}

static void owns_and_waits(void)
{
    es_must(es_own(&mutex, cleans_up_under_lock));
    serves_until_go();
}

LIMIT_STORY(a_destructor_still_gets_its_lock)
{
    begin();
    const es_pid pid = start(owns_and_waits);
    expire(pid);
    EXPECT_GONE(pid);
    EXPECT(has_finished);
    expect_all_unlocked();
}

/* The watchdog would interrupt the call after 10 ms, and strand the process after a second. */
static void holds_in_a_system_call(void)
{
    pthread_mutex_lock(&mutex);
    es_send(observer, inside);
    EXPECT_INT(nanosleep(&(struct timespec){.tv_sec = 1, .tv_nsec = 700000000}, NULL), 0);
    has_finished = true;
    pthread_mutex_unlock(&mutex);
    has_outlived_unlock = true;
}

THREAD_STORY(the_system_call_of_a_holder_is_not_interrupted)
{
    begin();
    const es_pid pid = start(holds_in_a_system_call);
    expire(pid);
    EXPECT_GONE(pid);
    EXPECT(has_finished);
    EXPECT(!has_outlived_unlock);
    expect_all_unlocked();
}

static void unlocks_after_waits(void *unused)
{
    (void)unused;
    es_send(observer, inside);
    es_sleep(1000);
    has_finished = true;
    pthread_mutex_unlock(&mutex);
}

static void holds_in_a_defer(void)
{
    pthread_mutex_lock(&mutex);
    es_defer(unlocks_after_waits, NULL);
    es_exit(es_am_shutdown);
}

VIRTUAL_STORY(a_defer_function_that_holds_a_lock_is_not_cancelled)
{
    begin();
    const es_pid pid = start(holds_in_a_defer);
    expire(pid);
    EXPECT_GONE(pid);
    EXPECT(has_finished);
    expect_all_unlocked();
}

static void waits_in_a_locked_callback(void)
{
    library_call_locked(serves_until_go);
    waits();
}

LIMIT_STORY(the_lock_of_a_library_counts_too)
{
    begin();
    const es_pid pid = start(waits_in_a_locked_callback);
    expire(pid);
    expect_responsive(pid);
    expect_killed_after(pid, go);
    expect_all_unlocked();
}

static void sleeps_briefly(void)
{
    es_sleep(1);
}

static void locks_in_a_library_forever(void)
{
    es_send(observer, inside);
    for (;;)
        library_call_locked(sleeps_briefly);
}

THREAD_STORY(a_process_that_waits_only_under_the_lock_of_a_library_exits_at_one_of_its_unlocks)
{
    begin();
    const es_pid pid = start(locks_in_a_library_forever);
    const es_ref monitor = es_monitor(pid);
    expire(pid);
    EXPECT(got_down(monitor, pid, es_am_killed));
    expect_all_unlocked();
}

/* ---- waiters ---- */

static void critical_section(void)
{
    has_got_lock = true;
    es_sleep(1);
    has_finished = true;
}

static void waits_for_lock(void)
{
    es_send(observer, inside);
    lock();
    critical_section();
    unlock();
    waits();
}

static void waits_for_lock_of_library(void)
{
    es_send(observer, inside);
    library_call_locked(critical_section);
    waits();
}

static void excludes_all(void)
{
    pthread_mutex_lock(&mutex);
    pthread_rwlock_wrlock(&rwlock);
    pthread_spin_lock(&spin);
    library_call_locked(serves_until_go);
    pthread_spin_unlock(&spin);
    pthread_rwlock_unlock(&rwlock);
    pthread_mutex_unlock(&mutex);
}

/* With `is_late`, the waiter counts as exited before it gets the lock. */
static void expect_waiter_leaves_no_lock(void (*function)(void), bool is_late)
{
    begin();
    const es_pid holder = start(excludes_all), waiter = start(function);
    expire(waiter);
    if (is_late)
        EXPECT_GONE(waiter);
    es_send(holder, go);
    EXPECT_GONE(holder);
    EXPECT_GONE(waiter);
    REPEAT_UNTIL(node_info().stranded == 0, es_sleep(1));
    EXPECT_INT(has_got_lock, has_finished);
    if (is_late)
        EXPECT(!has_got_lock);
    expect_all_unlocked();
}

THREAD_STORY(a_waiter_never_gets_the_lock_or_runs_until_its_unlock)
{
    for (int is_late = 0; is_late < 2; is_late++) {
        for (kind = 0; kind < KINDS; kind++)
            expect_waiter_leaves_no_lock(waits_for_lock, is_late);
        expect_waiter_leaves_no_lock(waits_for_lock_of_library, is_late);
    }
}

static void robust_mutex_lock(pthread_mutex_t *robust)
{
    pthread_mutexattr_t attributes;
    pthread_mutexattr_init(&attributes);
    pthread_mutexattr_setrobust(&attributes, PTHREAD_MUTEX_ROBUST);
    pthread_mutex_init(robust, &attributes);
    pthread_mutex_lock(robust);
}

static void locks_after_a_long_call(void)
{
    library_count_and_await(&has_begun, &may_continue);
    pthread_mutex_lock(&mutex);
    critical_section();
    pthread_mutex_unlock(&mutex);
}

static void does_that_under_a_robust_mutex(void)
{
    static pthread_mutex_t robust;
    robust_mutex_lock(&robust);
    locks_after_a_long_call();
}

static void expect_no_lock_after_stranding(void (*function)(void))
{
    begin();
    const es_pid pid = es_spawn_opt(ES_WITH(.memory_limit_bytes = MIB), function);
    REPEAT_UNTIL(has_begun, es_sleep(1));
    expire(pid);
    EXPECT_GONE(pid);
    may_continue = true;
    REPEAT_UNTIL(node_info().stranded == 0, es_sleep(1));
    EXPECT(!has_got_lock);
    expect_all_unlocked();
}

THREAD_STORY(a_process_that_was_stranded_elsewhere_gets_no_lock_when_it_returns)
{
    expect_no_lock_after_stranding(locks_after_a_long_call);
    expect_no_lock_after_stranding(does_that_under_a_robust_mutex);
}

/* ---- condition variables ---- */

static void awaits_condition(void)
{
    has_begun = true;
    while (!may_continue)
        pthread_cond_wait(&condition, &mutex);
    critical_section();
}

static void waits_for_condition(void)
{
    pthread_mutex_lock(&mutex);
    serves_until_go();
    awaits_condition();
    pthread_mutex_unlock(&mutex);
}

static void waits_for_condition_under_lock(void)
{
    pthread_mutex_lock(&inner);
    waits_for_condition();
    pthread_mutex_unlock(&inner);
    has_outlived_unlock = true;
}

/* Returns with the mutex, so the process is in its wait. */
static void lock_beside_waiter(es_pid pid)
{
    es_send(pid, go);
    REPEAT_UNTIL(has_begun, es_sleep(1));
    pthread_mutex_lock(&mutex);
}

THREAD_STORY(a_process_that_waits_for_a_condition_holds_no_lock)
{
    begin();
    es_pid pid = start(waits_for_condition);
    lock_beside_waiter(pid);
    pthread_mutex_unlock(&mutex);
    const es_ref monitor = es_monitor(pid);
    expire(pid);
    EXPECT(got_down(monitor, pid, es_am_killed));

    pid = start(waits_for_condition);
    expire(pid);
    expect_responsive(pid);
    expect_killed_after(pid, go);
    REPEAT_UNTIL(node_info().stranded == 0, es_sleep(1));
    EXPECT(!has_got_lock);
    expect_all_unlocked();
}

THREAD_STORY(a_process_that_is_stranded_in_such_a_wait_does_not_keep_the_mutex)
{
    begin();
    const es_pid pid = start(waits_for_condition);
    lock_beside_waiter(pid);
    may_continue = true;
    pthread_cond_signal(&condition);
    expire(pid);
    EXPECT_GONE(pid);
    pthread_mutex_unlock(&mutex);
    REPEAT_UNTIL(node_info().stranded == 0, es_sleep(1));
    EXPECT(!has_got_lock);
    expect_all_unlocked();
}

static void waits_for_condition_in_a_library(void)
{
    pthread_mutex_lock(&mutex);
    serves_until_go();
    has_begun = true;
    library_await_condition(&condition, &mutex, &may_continue);
    critical_section();
    pthread_mutex_unlock(&mutex);
}

THREAD_STORY(a_wait_of_a_library_holds_no_lock_either)
{
    begin();
    const es_pid pid = start(waits_for_condition_in_a_library);
    lock_beside_waiter(pid);
    pthread_mutex_unlock(&mutex);
    const es_ref monitor = es_monitor(pid);
    expire(pid);
    EXPECT(got_down(monitor, pid, es_am_killed));
    may_continue = true;
    pthread_cond_signal(&condition);
    REPEAT_UNTIL(node_info().stranded == 0, es_sleep(1));
    EXPECT(!has_got_lock);
    expect_all_unlocked();
}

THREAD_STORY(a_wait_for_a_condition_under_another_lock_continues)
{
    begin();
    const es_pid pid = start(waits_for_condition_under_lock);
    expire(pid);
    lock_beside_waiter(pid);
    may_continue = true;
    pthread_cond_signal(&condition);
    pthread_mutex_unlock(&mutex);
    EXPECT_GONE(pid);
    EXPECT(has_finished);
    EXPECT(!has_outlived_unlock);
    expect_all_unlocked();
}

/* ---- the bounds, and kills that do not wait ---- */

static char report[1000];

static es_err report_keep(const es_log_event *event, void *state)
{
    (void)state;
    if (!strstr(event->message, "with a lock held"))
        return ES_OK;
    size_t used = (size_t)snprintf(report, sizeof report, "%s", event->message);
    for (int64_t i = 0; i < event->field_count && used < sizeof report; i++)
        used += (size_t)snprintf(report + used, sizeof report - used, " %s", event->fields[i].value);
    return ES_OK;
}

static void begin_with_reports(void)
{
    begin();
    kind = MUTEX;
    report[0] = '\0';
    EXPECT_INT(es_log_add_handler("test", ES_LOG_WARNING, report_keep, NULL), ES_OK);
}

static void expect_report(const char *cause, bool blames_code)
{
    REPEAT_UNTIL(report[0], es_sleep(1));
    EXPECT(strstr(report, cause));
    EXPECT_INT(strstr(report, "unlock on every path") != NULL, blames_code);
}

static void expect_killed_at_bound(es_pid pid)
{
    const es_ref monitor = es_monitor(pid);
    const int64_t bound_ns = es_deadline_in_ms(BOUND_MS);
    expect_responsive(pid);
    EXPECT(got_within(ES_TUPLE(es_am_DOWN, monitor, ES_ANY, ES_ANY, es_am_killed), BOUND_MS + 1000));
    EXPECT_COMPARE(es_now_ns(), >, bound_ns - 1000000000);
}

VIRTUAL_STORY(after_30_s_a_holder_is_killed_and_the_report_names_its_time_limit)
{
    begin_with_reports();
    const es_pid pid = start(holds_across_waits);
    es_sleep(BOUND_MS);
    expire(pid);
    expect_killed_at_bound(pid);
    expect_report("was killed by its time limit", false);
}

static void sleeps_forever(void *unused)
{
    (void)unused;
    es_send(observer, inside);
    es_sleep(ES_INFINITY);
}

static void holds_in_an_endless_defer(void)
{
    pthread_mutex_lock(&mutex);
    es_defer(sleeps_forever, NULL);
    es_exit(es_am_shutdown);
}

VIRTUAL_STORY(the_bound_also_cancels_a_defer_function)
{
    begin();
    const es_pid pid = start(holds_in_an_endless_defer);
    const es_ref monitor = es_monitor(pid);
    expire(pid);
    EXPECT(got_within(ES_TUPLE(es_am_DOWN, monitor, ES_ANY, ES_ANY, ES_ANY), BOUND_MS + 1000));
}

VIRTUAL_STORY(an_explicit_kill_does_not_wait_and_is_not_reported_as_a_limit)
{
    begin_with_reports();
    const es_pid pid = start(holds_across_waits);
    expire(pid);
    expect_responsive(pid);
    expect_killed(pid);
    expect_report("has exited", true);
}

static void holds_robust_mutex_and_es_mutex(void)
{
    static es_mutex own = ES_MUTEX_INIT;
    robust_mutex_lock(&mutex);
    EXPECT_INT(es_mutex_lock(&own), ES_OK);
    serves_until_go();
}

THREAD_STORY(the_kill_does_not_wait_for_a_lock_whose_next_owner_is_notified)
{
    begin();
    const es_pid pid = start(holds_robust_mutex_and_es_mutex);
    const es_ref monitor = es_monitor(pid);
    expire(pid);
    EXPECT(got_down(monitor, pid, es_am_killed));
    EXPECT_INT(pthread_mutex_lock(&mutex), EOWNERDEAD);
    pthread_mutex_consistent(&mutex);
    pthread_mutex_unlock(&mutex);
}

static pthread_mutex_t robust_mutexes[ESI_HELD_LOCKS_MAX];

/* The thread's table of locks has no entry left for the ordinary one. */
static void holds_after_many_robust_mutexes(void)
{
    for (int i = 0; i < ESI_HELD_LOCKS_MAX; i++)
        robust_mutex_lock(&robust_mutexes[i]);
    pthread_mutex_lock(&mutex);
    serves_until_go();
    pthread_mutex_unlock(&mutex);
    for (int i = 0; i < ESI_HELD_LOCKS_MAX; i++)
        pthread_mutex_unlock(&robust_mutexes[i]);
    waits();
}

THREAD_STORY(the_kill_waits_for_an_ordinary_lock_after_any_number_of_robust_ones)
{
    begin();
    const es_pid pid = start(holds_after_many_robust_mutexes);
    expire(pid);
    expect_responsive(pid);
    expect_killed_after(pid, go);
    expect_all_unlocked();
}

/* ---- the memory limit ---- */

static _Atomic(int) allocated_mib;
static void *volatile block;

static void holds_three_times_its_limit(void)
{
    pthread_mutex_lock(&mutex);
    for (int i = 0; i < 3; i++)
        block = es_alloc(MIB);
    serves_until_go();
    has_finished = true;
    pthread_mutex_unlock(&mutex);
    has_outlived_unlock = true;
}

LIMIT_STORY(a_holder_above_its_memory_limit_exits_at_its_unlock)
{
    begin();
    expect_exit_at_unlock(start(holds_three_times_its_limit));
}

LIMIT_STORY(so_does_one_that_a_message_takes_above_it)
{
    begin();
    kind = MUTEX;
    const es_pid pid = start(holds_across_waits);
    es_builder *list = es_builder_new();
    es_build_list(list);
    for (int i = 0; i < MIB / 8; i++) /* 16 bytes each */
        es_build(list, i);
    es_build_end(list);
    const es_term large = es_builder_finish(list);
    EXPECT_INT(es_send(pid, large), ES_OK);
    expect_exit_at_unlock(pid);
}

VIRTUAL_STORY(the_kill_of_a_memory_limit_waits_30_s_too)
{
    begin_with_reports();
    expect_killed_at_bound(start(holds_three_times_its_limit));
    expect_report("was killed by its memory limit", false);
}

static void allocates_forever_under_lock(void)
{
    pthread_mutex_lock(&mutex);
    es_send(observer, inside);
    for (allocated_mib = 0;; allocated_mib++) {
        block = es_alloc(MIB);
        es_sleep(1);
    }
}

LIMIT_STORY(a_holder_is_killed_at_four_times_its_memory_limit)
{
    begin_with_reports();
    EXPECT_GONE(start(allocates_forever_under_lock));
    EXPECT_INT(allocated_mib, 3);
    expect_report("was killed by its memory limit", false);
}

/* ---- a failed call. It comes last, since es_cooperate() outlasts its node ---- */

/* As the callbacks that libcurl has for shared connections, and the locks of jemalloc. */
static int silent_fd;

static void locks_after_a_failed_call(void)
{
    library_read(silent_fd);
    if (kind == MUTEX) {
        pthread_mutex_lock(&mutex);
        pthread_mutex_unlock(&mutex);
    } else {
        library_is_unlocked();
    }
    has_finished = true;
}

static void waits_in_a_library(void)
{
    library_call(locks_after_a_failed_call);
    waits();
}

THREAD_STORY(a_library_whose_call_has_failed_may_take_free_locks_until_it_has_returned)
{
    EXPECT_INT(es_cooperate("libboundary"), ES_OK);
    silent_fd = eventfd(0, EFD_CLOEXEC);
    for (kind = MUTEX; kind <= TIMED_MUTEX; kind++) {
        begin();
        const es_pid pid = es_spawn_opt(ES_WITH(.memory_limit_bytes = MIB), waits_in_a_library);
        EXPECT_SOON(is_waiting(pid));
        expire(pid);
        EXPECT_GONE(pid);
        EXPECT(has_finished);
        expect_all_unlocked();
    }
    close(silent_fd);
}
