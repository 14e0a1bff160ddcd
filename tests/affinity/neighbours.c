/* neighbours.c - proves that each kind of lock excludes the processes that share a thread (RES-11). */
#include <threads.h>
#include "affinity.h"

ES_ATOMS(lock_owner_died);

enum { ADDERS = 4, ADDITIONS = 3, FAR_S = 3600 };

static pthread_mutex_t mutex;
static mtx_t c11_mutex;
static pthread_rwlock_t rwlock;
static pthread_spinlock_t spin_lock;
static FILE *stream;

static void locks_init(int type, int robustness)
{
    pthread_mutexattr_t attributes;
    pthread_mutexattr_init(&attributes);
    pthread_mutexattr_settype(&attributes, type);
    pthread_mutexattr_setrobust(&attributes, robustness);
    pthread_mutex_init(&mutex, &attributes);
    mtx_init(&c11_mutex, mtx_timed | (type == PTHREAD_MUTEX_RECURSIVE ? mtx_recursive : 0));
    pthread_rwlock_init(&rwlock, NULL);
    pthread_spin_init(&spin_lock, PTHREAD_PROCESS_PRIVATE);
    stream = stream ?: fopen("/dev/null", "we");
}

static void play_shared(void (*body)(void))
{
    if (ESI_TSAN)
        skip_since("ThreadSanitizer defines the functions of pthreads in the program");
    play_past_limit(body);
}

static void play_shared_and_simulated(void (*body)(void))
{
    play_shared(body);
    play_simulated(body, 2);
}

#define SHARING_STORY(name) STORY_WITH(name, 1, "RES-11", play_shared_and_simulated)

/* ---- the ways to lock ---- */

enum way {
    MUTEX,
    MUTEX_TRY,
    MUTEX_TIMED,
    MUTEX_CLOCK,
    C11,
    C11_TRY,
    C11_TIMED,
    WRITE,
    WRITE_TRY,
    WRITE_TIMED,
    WRITE_CLOCK,
    SPIN,
    SPIN_TRY,
    STREAM,
    STREAM_TRY,
    EXCLUSIVE_WAYS,
    READ = EXCLUSIVE_WAYS,
    READ_TRY,
    READ_TIMED,
    READ_CLOCK,
    WAYS,
};

static struct timespec time_after(clockid_t clock, int time_s)
{
    struct timespec end;
    clock_gettime(clock, &end);
    end.tv_sec += time_s;
    return end;
}

static int lock_once(enum way way, int time_s)
{
    const struct timespec real = time_after(CLOCK_REALTIME, time_s);
    const struct timespec steady = time_after(CLOCK_MONOTONIC, time_s);
    /* clang-format off */
    switch (way) {
    case MUTEX: return pthread_mutex_lock(&mutex);
    case MUTEX_TRY: return pthread_mutex_trylock(&mutex);
    case MUTEX_TIMED: return pthread_mutex_timedlock(&mutex, &real);
    case MUTEX_CLOCK: return pthread_mutex_clocklock(&mutex, CLOCK_MONOTONIC, &steady);
    case C11: return mtx_lock(&c11_mutex);
    case C11_TRY: return mtx_trylock(&c11_mutex) == thrd_busy ? EBUSY : 0;
    case C11_TIMED: return mtx_timedlock(&c11_mutex, &real) == thrd_timedout ? ETIMEDOUT : 0;
    case WRITE: return pthread_rwlock_wrlock(&rwlock);
    case WRITE_TRY: return pthread_rwlock_trywrlock(&rwlock);
    case WRITE_TIMED: return pthread_rwlock_timedwrlock(&rwlock, &real);
    case WRITE_CLOCK: return pthread_rwlock_clockwrlock(&rwlock, CLOCK_MONOTONIC, &steady);
    case SPIN: return pthread_spin_lock(&spin_lock);
    case SPIN_TRY: return pthread_spin_trylock(&spin_lock);
    case STREAM: flockfile(stream); return 0;
    case STREAM_TRY: return ftrylockfile(stream) ? EBUSY : 0;
    case READ: return pthread_rwlock_rdlock(&rwlock);
    case READ_TRY: return pthread_rwlock_tryrdlock(&rwlock);
    case READ_TIMED: return pthread_rwlock_timedrdlock(&rwlock, &real);
    default: return pthread_rwlock_clockrdlock(&rwlock, CLOCK_MONOTONIC, &steady);
    }
    /* clang-format on */
}

static void lock(enum way way)
{
    int result;
    while ((result = lock_once(way, FAR_S)) == EBUSY)
        es_sleep(1);
    EXPECT_INT(result, 0);
}

static void unlock(enum way way)
{
    if (way < C11)
        EXPECT_INT(pthread_mutex_unlock(&mutex), 0);
    else if (way < WRITE)
        EXPECT_INT(mtx_unlock(&c11_mutex), thrd_success);
    else if (way == SPIN || way == SPIN_TRY)
        pthread_spin_unlock(&spin_lock);
    else if (way == STREAM || way == STREAM_TRY)
        funlockfile(stream);
    else
        EXPECT_INT(pthread_rwlock_unlock(&rwlock), 0);
}

/* ---- neighbours ---- */

static void (*action)(void);
static enum way way, held_way;
static int counter;

/* All of them come to the thread before one takes a lock. */
static void acts_as_neighbour(void)
{
    KEEP_THREAD();
    waits_for_go();
    action();
}

static void run_neighbours(int count, void (*function)(void))
{
    action = function;
    crowd_finish(crowd_start(count, acts_as_neighbour));
}

static void adds(void)
{
    for (int i = 0; i < ADDITIONS; i++) {
        lock(way);
        const int before = counter;
        es_sleep(1);
        counter = before + 1;
        unlock(way);
    }
}

static void expect_exclusion(enum way end)
{
    for (way = 0; way < end; way++) {
        counter = 0;
        run_neighbours(ADDERS, adds);
        EXPECT_INT(counter, ADDERS * ADDITIONS);
    }
}

SHARING_STORY(each_way_to_lock_excludes)
{
    locks_init(PTHREAD_MUTEX_RECURSIVE, PTHREAD_MUTEX_STALLED);
    expect_exclusion(EXCLUSIVE_WAYS);
    locks_init(PTHREAD_MUTEX_NORMAL, PTHREAD_MUTEX_STALLED);
    expect_exclusion(WRITE);
    locks_init(PTHREAD_MUTEX_ERRORCHECK, PTHREAD_MUTEX_STALLED);
    expect_exclusion(C11);
    locks_init(PTHREAD_MUTEX_RECURSIVE, PTHREAD_MUTEX_ROBUST);
    expect_exclusion(C11);
}

static void adds_under_two_levels(void)
{
    lock(MUTEX);
    adds();
    unlock(MUTEX);
}

SHARING_STORY(a_recursive_mutex_still_admits_its_holder)
{
    locks_init(PTHREAD_MUTEX_RECURSIVE, PTHREAD_MUTEX_STALLED);
    way = MUTEX;
    counter = 0;
    run_neighbours(ADDERS, adds_under_two_levels);
    EXPECT_INT(counter, ADDERS * ADDITIONS);
}

static _Atomic(bool) is_held;

static void holds_until_go(void)
{
    lock(held_way);
    is_held = true;
    waits_for_go();
    is_held = false;
    unlock(held_way);
}

/* Returns a process that holds a lock on the caller's thread. */
static es_pid holder_start(enum way taken)
{
    held_way = taken;
    const es_pid pid = es_spawn(holds_until_go);
    REPEAT_UNTIL(is_held, es_yield());
    return pid;
}

static void holder_finish(es_pid holder)
{
    es_send(holder, go);
    wait_for_end(holder);
}

static void expect_result(enum way taken, enum way wanted, int expected)
{
    const es_pid holder = holder_start(taken);
    EXPECT_INT(lock_once(wanted, 0), expected);
    if (expected == 0)
        unlock(wanted);
    holder_finish(holder);
}

SHARING_STORY(tries_and_timed_locks_give_up_and_readers_share)
{
    KEEP_THREAD();
    locks_init(PTHREAD_MUTEX_RECURSIVE, PTHREAD_MUTEX_STALLED);
    expect_result(MUTEX, MUTEX_TRY, EBUSY);
    expect_result(MUTEX, MUTEX_TIMED, ETIMEDOUT);
    expect_result(MUTEX, MUTEX_CLOCK, ETIMEDOUT);
    expect_result(C11, C11_TIMED, ETIMEDOUT);
    expect_result(READ, WRITE_TIMED, ETIMEDOUT);
    expect_result(WRITE, READ_CLOCK, ETIMEDOUT);
    for (enum way reading = READ; reading < WAYS; reading++)
        expect_result(READ, reading, 0);
}

STORY_WITH(a_timed_lock_waits_until_its_deadline, 1, "RES-11", play_shared)
{
    enum { WAIT_NS = 20000000, NS_PER_S = 1000000000 };
    KEEP_THREAD();
    locks_init(PTHREAD_MUTEX_RECURSIVE, PTHREAD_MUTEX_STALLED);
    const es_pid holder = holder_start(MUTEX);
    struct timespec end = time_after(CLOCK_MONOTONIC, 0);
    const int64_t end_ns = end.tv_sec * NS_PER_S + end.tv_nsec + WAIT_NS;
    end = (struct timespec){end_ns / NS_PER_S, end_ns % NS_PER_S};
    EXPECT_INT(pthread_mutex_clocklock(&mutex, CLOCK_MONOTONIC, &end), ETIMEDOUT);
    const struct timespec now = time_after(CLOCK_MONOTONIC, 0);
    EXPECT_COMPARE(now.tv_sec * NS_PER_S + now.tv_nsec, >=, end_ns);
    holder_finish(holder);
}

static void expect_to_wait(enum way taken, enum way wanted)
{
    es_send_after(2, holder_start(taken), go);
    lock(wanted);
    EXPECT(!is_held);
    unlock(wanted);
}

SHARING_STORY(readers_and_writers_wait_for_each_other)
{
    KEEP_THREAD();
    locks_init(PTHREAD_MUTEX_NORMAL, PTHREAD_MUTEX_STALLED);
    for (enum way reading = READ; reading < WAYS; reading++)
        expect_to_wait(WRITE, reading);
    expect_to_wait(READ, WRITE);
}

/* ---- locks that the thread's table lacks ---- */

enum { MANY_LOCKS = 70 };

static void holds_many(void)
{
    static pthread_mutex_t others[MANY_LOCKS];
    for (int i = 0; i < MANY_LOCKS; i++)
        pthread_mutex_lock(&others[i]);
    holds_until_go();
    for (int i = 0; i < MANY_LOCKS; i++)
        pthread_mutex_unlock(&others[i]);
}

SHARING_STORY(a_mutex_excludes_also_beyond_the_table_of_held_locks)
{
    KEEP_THREAD();
    locks_init(PTHREAD_MUTEX_RECURSIVE, PTHREAD_MUTEX_STALLED);
    held_way = MUTEX;
    const es_pid holder = es_spawn(holds_many);
    REPEAT_UNTIL(is_held, es_yield());
    EXPECT_INT(pthread_mutex_trylock(&mutex), EBUSY);
    holder_finish(holder);
    way = MUTEX;
    adds_under_two_levels();
}

static void takes_mutex(void)
{
    lock(MUTEX);
}

STORY_WITH(a_recursive_mutex_that_a_neighbour_has_left_admits_nobody, 1, "RES-11", play_shared)
{
    es_ref monitor;
    locks_init(PTHREAD_MUTEX_RECURSIVE, PTHREAD_MUTEX_STALLED);
    action = takes_mutex;
    const es_pid neighbour = es_spawn_monitor(&monitor, acts_as_neighbour);
    REPEAT_UNTIL(is_waiting(neighbour), es_yield());
    const es_pid holder = holder_start(MUTEX);
    expect_killed(holder);
    is_held = false;
    es_send(neighbour, go);
    EXPECT(got_down(monitor, neighbour, ES_TUPLE(lock_owner_died, holder)));
}

/* ---- condition variables ---- */

static pthread_cond_t condition = PTHREAD_COND_INITIALIZER;
static int arrived_count;

static void meets_and_adds(void)
{
    lock(MUTEX);
    arrived_count++;
    pthread_cond_broadcast(&condition);
    while (arrived_count < ADDERS)
        pthread_cond_wait(&condition, &mutex);
    const int before = counter;
    es_sleep(1);
    counter = before + 1;
    unlock(MUTEX);
}

STORY_WITH(a_condition_wait_regains_its_mutex_alone, 1, "RES-11", play_shared)
{
    locks_init(PTHREAD_MUTEX_RECURSIVE, PTHREAD_MUTEX_STALLED);
    counter = 0;
    run_neighbours(ADDERS, meets_and_adds);
    EXPECT_INT(counter, ADDERS);
}

/* ---- no further neighbours ---- */

static void waits_with_lock_and_own_thread(void)
{
    pthread_mutex_t own = PTHREAD_MUTEX_INITIALIZER;
    pthread_mutex_lock(&own);
    waits_with_own_thread();
    pthread_mutex_unlock(&own);
}

STORY_WITH(past_the_limit_no_process_comes_to_the_thread_of_a_waiting_holder, 1, "RES-11", play_shared)
{
    crowd_finish(crowd_start(ADDERS, waits_with_lock_and_own_thread));
}
