/* dead_locks.c - a process that exits with a pthread lock is reported, and a process that needs that lock
 * crashes. A lock that may still be released is waited for. */
#include <errno.h>
#include <pthread.h>
#include <stdio.h>
#include <sys/mman.h>
#include <threads.h>
#include <time.h>
#include <engset.h>
#include "bounds.h"
#include "expect.h"
#include "proc/fault/report.h"
#include "real_node.h"

ES_ATOMS(inside, lock_owner_died);

static pthread_mutex_t mutex;
static pthread_rwlock_t rwlock;
static es_pid observer;
static int *volatile nowhere;

/* ---- reports ---- */

static char reports[1 << 16];
static pthread_mutex_t reports_lock = PTHREAD_MUTEX_INITIALIZER;

static void report_keep(const char *text, size_t length)
{
    pthread_mutex_lock(&reports_lock);
    const size_t used = strlen(reports);
    snprintf(reports + used, sizeof reports - used, "%.*s\n", (int)length, text);
    pthread_mutex_unlock(&reports_lock);
}

static int times_reported(const char *part)
{
    int count = 0;
    for (const char *at = reports; (at = strstr(at, part)); at++)
        count++;
    return count;
}

static void begin(void)
{
    observer = es_self();
    mutex = (pthread_mutex_t)PTHREAD_MUTEX_INITIALIZER;
    rwlock = (pthread_rwlock_t)PTHREAD_RWLOCK_INITIALIZER;
    reports[0] = '\0';
    esi_report_configure(); /* restarts the limit of reports */
}

static void mutex_init(int (*set)(pthread_mutexattr_t *, int), int value)
{
    pthread_mutexattr_t attributes;
    pthread_mutexattr_init(&attributes);
    set(&attributes, value);
    pthread_mutex_init(&mutex, &attributes);
}

/* ---- holders and waiters ---- */

static void locks_mutex(void)
{
    EXPECT_INT(pthread_mutex_lock(&mutex), 0);
}

static void locks_c11(void)
{
    EXPECT_INT(mtx_lock((mtx_t *)&mutex), thrd_success);
}

static void tries_mutex(void)
{
    EXPECT_INT(pthread_mutex_trylock(&mutex), 0);
}

static void locks_to_write(void)
{
    EXPECT_INT(pthread_rwlock_wrlock(&rwlock), 0);
}

static void locks_to_read(void)
{
    EXPECT_INT(pthread_rwlock_rdlock(&rwlock), 0);
}

static void uses_mutex(void)
{
    locks_mutex();
    EXPECT_INT(pthread_mutex_unlock(&mutex), 0);
}

static __attribute__((no_sanitize("undefined"))) void faults(void)
{
    *nowhere = 1;
}

static void aborts(void)
{
    abort();
}

static void exits_normally(void)
{
    es_exit(es_am_normal);
}

static void waits_for_kill(void)
{
    es_send(observer, inside);
    waits();
}

static void (*const endings[])(void) = {faults, aborts, exits_normally, returns, waits_for_kill};
enum { ENDINGS = sizeof endings / sizeof *endings };

static void (*locking)(void), (*ending)(void);

static void holder_main(void)
{
    es_label("holder");
    locking();
    ending();
}

/* Returns the holder when it has exited. */
static es_pid lock_leave(void (*lock)(void), void (*end)(void))
{
    es_ref ref;
    locking = lock;
    ending = end;
    const es_pid holder = es_spawn_monitor(&ref, holder_main);
    if (end == waits_for_kill && EXPECT(got(inside)))
        es_send_exit(holder, es_am_kill);
    EXPECT(got_down(ref, holder, ES_ANY));
    return holder;
}

static void expect_crash(void (*lock)(void), es_pid holder)
{
    es_ref ref;
    const es_pid waiter = es_spawn_monitor(&ref, lock);
    EXPECT(got_down(ref, waiter, ES_TUPLE(lock_owner_died, holder)));
}

static void expect_return(void (*function)(void))
{
    es_ref ref;
    const es_pid pid = es_spawn_monitor(&ref, function);
    EXPECT(got_down(ref, pid, es_am_normal));
}

/* Returns once the watchdog has found the new process blocked. */
static es_pid waiter_block(es_ref *ref, void (*lock)(void))
{
    const int64_t handovers = node_info().handovers;
    const es_pid waiter = es_spawn_monitor(ref, lock);
    REPEAT_UNTIL(node_info().handovers > handovers || !es_is_alive(waiter), es_sleep(1));
    return waiter;
}

/* ---- dead locks ---- */

REAL_STORY(after_each_kind_of_exit_a_process_that_needs_the_mutex_crashes, 1, "")
{
    const int types[] = {PTHREAD_MUTEX_NORMAL, PTHREAD_MUTEX_RECURSIVE, PTHREAD_MUTEX_ERRORCHECK,
                         PTHREAD_MUTEX_ADAPTIVE_NP};
    for (size_t i = 0; i < sizeof types / sizeof *types * ENDINGS; i++) {
        begin();
        mutex_init(pthread_mutexattr_settype, types[i / ENDINGS]);
        const es_pid holder = lock_leave(i % 2 ? locks_mutex : tries_mutex, endings[i % ENDINGS]);
        expect_crash(locks_mutex, holder);
        expect_crash(locks_c11, holder);
    }
}

REAL_STORY(a_write_lock_crashes_readers_and_writers, 1, "")
{
    for (size_t i = 0; i < ENDINGS; i++) {
        begin();
        const es_pid holder = lock_leave(locks_to_write, endings[i]);
        expect_crash(locks_to_read, holder);
        expect_crash(locks_to_write, holder);
    }
}

STORY(the_node_needs_a_restart_from_the_first_such_crash_and_the_report_names_the_holder, "")
{
    begin();
    const es_pid holder = lock_leave(locks_c11, exits_normally);
    EXPECT(!es_node_needs_restart());
    expect_crash(locks_mutex, holder);
    EXPECT(es_node_needs_restart());
    EXPECT_INT(times_reported("(holder) has exited with the lock, which it took at locks_c11+"), 1);
    EXPECT_INT(times_reported("at              locks_mutex+"), 1);
}

REAL_STORY(a_dead_lock_stays_locked_and_the_try_and_timed_forms_keep_their_results, 1, "")
{
    const struct timespec past = {0};
    begin();
    expect_crash(locks_mutex, lock_leave(locks_mutex, faults));
    expect_crash(locks_to_read, lock_leave(locks_to_write, faults));
    EXPECT_INT(pthread_mutex_trylock(&mutex), EBUSY);
    EXPECT_INT(pthread_mutex_timedlock(&mutex, &past), ETIMEDOUT);
    EXPECT_INT(pthread_mutex_clocklock(&mutex, CLOCK_MONOTONIC, &past), ETIMEDOUT);
    EXPECT_INT(pthread_rwlock_tryrdlock(&rwlock), EBUSY);
    EXPECT_INT(pthread_rwlock_timedwrlock(&rwlock, &past), ETIMEDOUT);
}

static void locks_both_and_waits(void)
{
    locks_mutex();
    locks_to_write();
    waits_for_kill();
}

static void waiters_crash_with_holder(void)
{
    void (*const locks[])(void) = {locks_mutex, locks_c11, locks_to_read, locks_to_write, locks_to_write};
    enum { WAITERS = sizeof locks / sizeof *locks };
    es_ref refs[WAITERS];
    es_pid waiters[WAITERS];
    begin();
    const es_pid holder = es_spawn(locks_both_and_waits);
    EXPECT(got(inside));
    for (int i = 0; i < WAITERS; i++)
        waiters[i] = waiter_block(&refs[i], locks[i]);
    es_send_exit(holder, es_am_kill);
    for (int i = 0; i < WAITERS; i++)
        EXPECT(got_down(refs[i], waiters[i], ES_TUPLE(lock_owner_died, holder)));
}

CASE(the_processes_that_wait_already_crash_too_even_if_they_have_all_spare_threads, 1, "")
{
    play_on_one_scheduler(waiters_crash_with_holder);
    play_with(waiters_crash_with_holder, &(es_options){.schedulers = 1, .spare_thread_limit = 1});
}

static _Atomic(bool) may_return;

static void blocks_thread(void)
{
    while (!may_return)
        usleep(1000);
}

/* On the holder's thread, the next process would acquire the recursive mutex. */
static void holder_exits_at_thread_limit(void)
{
    es_ref ref;
    begin();
    mutex_init(pthread_mutexattr_settype, PTHREAD_MUTEX_RECURSIVE);
    may_return = false;
    const es_pid blocker = waiter_block(&ref, blocks_thread);
    expect_crash(locks_mutex, lock_leave(locks_mutex, returns));
    may_return = true;
    EXPECT(got_down(ref, blocker, es_am_normal));
}

CASE(the_thread_of_the_holder_retires_even_if_no_spare_thread_is_left, 1, "")
{
    play_with(holder_exits_at_thread_limit, &(es_options){.schedulers = 1, .spare_thread_limit = 1});
}

static void locks_many_and_one_more(void)
{
    static pthread_mutex_t many[3 * ESI_HELD_LOCKS_MAX];
    for (size_t i = 0; i < sizeof many / sizeof *many; i++)
        pthread_mutex_lock(&many[i]);
    for (size_t i = 0; i < sizeof many / sizeof *many; i++)
        pthread_mutex_unlock(&many[i]);
    locks_mutex();
}

REAL_STORY(locks_may_be_many_and_may_be_released_in_any_order, 1, "")
{
    begin();
    expect_crash(locks_mutex, lock_leave(locks_many_and_one_more, returns));
    EXPECT_INT(times_reported("E0125]"), 1);
}

static void mutex_use_later(void *unused)
{
    (void)unused;
    uses_mutex();
}

static void locks_with_needy_destructor(void)
{
    EXPECT_INT(es_own(&mutex, mutex_use_later), ES_OK);
    locks_mutex();
}

REAL_STORY(a_destructor_that_needs_the_mutex_of_its_process_does_not_delay_the_exit, 1, "")
{
    for (size_t i = 0; i < ENDINGS; i++) {
        begin();
        expect_crash(locks_mutex, lock_leave(locks_with_needy_destructor, endings[i]));
    }
}

/* ---- the report of the exit ---- */

static FILE *stream;

static void locks_stream(void)
{
    stream = fopen("/dev/null", "w");
    EXPECT_INT(ftrylockfile(stream), 0);
}

REAL_STORY(an_exit_with_a_lock_is_reported_before_its_down_and_once_for_each_line, 1, "")
{
    begin();
    for (size_t i = 0; i < ENDINGS; i++) {
        mutex = (pthread_mutex_t)PTHREAD_MUTEX_INITIALIZER;
        lock_leave(locks_mutex, endings[i]);
        EXPECT_INT(times_reported("(holder) has exited with a lock held\n  locked at       locks_mutex+"), 1);
    }
    lock_leave(locks_to_read, returns);
    EXPECT_INT(times_reported("locked at       locks_to_read+"), 1);
    lock_leave(locks_stream, returns);
    EXPECT_INT(times_reported("E0125]"), 3);
    EXPECT_INT(times_reported("waits forever"), 2);
    funlockfile(stream); /* glibc lets any thread do this. Otherwise exit() may wait for the stream */
    fclose(stream);
}

/* ---- locks that are not dead ---- */

static void mutex_unlock_later(void *unused)
{
    (void)unused;
    es_sleep(1);
    EXPECT_INT(pthread_mutex_unlock(&mutex), 0);
}

static void locks_with_destructor(void)
{
    locks_mutex();
    EXPECT_INT(es_own(&mutex, mutex_unlock_later), ES_OK);
}

/* Only the thread that has locked a mutex of this type can unlock it. */
REAL_STORY(a_destructor_may_unlock_the_mutex, 1, "")
{
    begin();
    mutex_init(pthread_mutexattr_settype, PTHREAD_MUTEX_ERRORCHECK);
    for (size_t i = 0; i < ENDINGS; i++) {
        lock_leave(locks_with_destructor, endings[i]);
        expect_return(uses_mutex);
    }
    EXPECT_INT(times_reported("E0125]"), 0);
}

static void holds_until_told(void)
{
    locks_mutex();
    es_send(observer, inside);
    EXPECT(got(go));
    EXPECT_INT(pthread_mutex_unlock(&mutex), 0);
}

/* With one scheduler, the next holder would run on the thread of the first. */
STORY_WITH(a_mutex_that_is_overwritten_without_a_call_is_a_new_one, 1, "", play_on_one_scheduler)
{
    es_ref ref;
    begin();
    lock_leave(locks_mutex, returns);
    mutex = (pthread_mutex_t)PTHREAD_MUTEX_INITIALIZER;
    const es_pid holder = es_spawn(holds_until_told);
    EXPECT(got(inside));
    const es_pid waiter = waiter_block(&ref, uses_mutex);
    es_send(holder, go);
    EXPECT(got_down(ref, waiter, es_am_normal));
    EXPECT(!es_node_needs_restart());
}

static pthread_mutex_t gate = PTHREAD_MUTEX_INITIALIZER;

/* Only a process that already waits is stranded by a kill. glibc marks a mutex for which a thread waits. */
static bool gate_has_waiter(void)
{
    enum { HAS_WAITERS = 2 };
    return __atomic_load_n(&gate.__data.__lock, __ATOMIC_RELAXED) == HAS_WAITERS;
}

static void holds_until_gate_opens(void)
{
    locks_mutex();
    pthread_mutex_lock(&gate);
    pthread_mutex_unlock(&gate);
    pthread_mutex_unlock(&mutex);
}

STORY_WITH(a_stranded_holder_may_yet_unlock, 1, "", play_on_one_scheduler)
{
    es_ref ref;
    begin();
    pthread_mutex_lock(&gate);
    const es_pid holder = es_spawn_monitor(&ref, holds_until_gate_opens);
    REPEAT_UNTIL(gate_has_waiter(), es_sleep(1));
    es_send_exit(holder, es_am_kill);
    EXPECT(got_down(ref, holder, es_am_killed));
    EXPECT_INT(node_info().stranded, 1);
    const es_pid waiter = waiter_block(&ref, uses_mutex);
    pthread_mutex_unlock(&gate);
    EXPECT(got_down(ref, waiter, es_am_normal));
    REPEAT_UNTIL(node_info().stranded == 0, es_sleep(1));
    EXPECT_INT(times_reported("E0125]"), 0);
}

static void *mutex_unlock_in_thread(void *unused)
{
    pthread_mutex_unlock(&mutex);
    return unused;
}

static void lets_thread_unlock(void)
{
    pthread_t thread;
    locks_mutex();
    pthread_create(&thread, NULL, mutex_unlock_in_thread, NULL);
    pthread_join(thread, NULL);
}

static void locks_and_unmaps(void)
{
    pthread_mutex_t *mapped =
        mmap(NULL, sizeof mutex, PROT_READ | PROT_WRITE, MAP_PRIVATE | MAP_ANONYMOUS, -1, 0);
    pthread_mutex_lock(mapped);
    munmap(mapped, sizeof mutex);
}

REAL_STORY(a_lock_that_no_longer_shows_its_holder_is_not_reported, 1, "")
{
    begin();
    lock_leave(lets_thread_unlock, returns);
    expect_return(uses_mutex);
    lock_leave(locks_and_unmaps, faults);
    EXPECT_INT(times_reported("E0125]"), 0);
}

static void finds_owner_dead(void)
{
    EXPECT_INT(pthread_mutex_lock(&mutex), EOWNERDEAD);
    EXPECT_INT(pthread_mutex_unlock(&mutex), 0);
}

static void finds_mutex_unrecoverable(void)
{
    EXPECT_INT(pthread_mutex_lock(&mutex), ENOTRECOVERABLE);
}

REAL_STORY(a_robust_mutex_returns_its_errors, 1, "")
{
    for (size_t i = 0; i < ENDINGS; i++) {
        begin();
        mutex_init(pthread_mutexattr_setrobust, PTHREAD_MUTEX_ROBUST);
        lock_leave(locks_mutex, endings[i]);
        expect_return(finds_owner_dead);
        expect_return(finds_mutex_unrecoverable);
        expect_return(finds_mutex_unrecoverable);
    }
    EXPECT(!es_node_needs_restart());
}

STORY(a_holder_that_locks_again_gets_the_errors_of_libc, "")
{
    begin();
    mutex_init(pthread_mutexattr_settype, PTHREAD_MUTEX_ERRORCHECK);
    locks_mutex();
    EXPECT_INT(pthread_mutex_lock(&mutex), EDEADLK);
    EXPECT_INT(mtx_lock((mtx_t *)&mutex), thrd_error);
    EXPECT_INT(pthread_mutex_unlock(&mutex), 0);
    locks_to_write();
    EXPECT_INT(pthread_rwlock_rdlock(&rwlock), EDEADLK);
    EXPECT_INT(pthread_rwlock_wrlock(&rwlock), EDEADLK);
    EXPECT_INT(pthread_rwlock_unlock(&rwlock), 0);
}

int main(void)
{
    setenv("ES_REPORTS", "1", 1);
    esi_report_set_sink(report_keep);
    return run_all_tests(NULL, NULL);
}
