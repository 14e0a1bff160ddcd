/* concurrent.c - threads and processes that use the allocator at the same time. Each case must return. Some of
 * the processes that it starts have bugs, so reports are expected. */
#include <assert.h>
#include <pthread.h>
#include <signal.h>
#include <stdatomic.h>
#include <stdlib.h>
#include <sys/wait.h>
#include <time.h>
#include <unistd.h>
#include "cases.h"

/* The quarantine has 16 shards, so that many threads share each one. */
enum { THREADS = 48, ROUNDS = 3000, SLOTS = 64, LARGE_BYTES = 300 << 10, PATIENCE_S = 20 };

static bool ends_normally(es_ref watch)
{
    es_receive {
        es_case(ES_TUPLE(es_am_DOWN, watch, ES_ANY, ES_ANY, es_am_normal))
            return true;
        es_case(ES_TUPLE(es_am_DOWN, watch, ES_ANY, ES_ANY, ES_ANY))
            return false;
    }
    return false;
}

/* ---- allocating, freeing, killing and forking ---- */

static _Atomic(size_t *) slots[SLOTS];
static _Atomic(int) running_count;

/* Leaves a new block in a slot, and frees the one that another thread has left there. A block holds its
 * length at both ends. */
static void exchanges_a_block(unsigned *seed)
{
    const size_t bytes_max = rand_r(seed) % 32 ? 4000 : 2 * LARGE_BYTES;
    const size_t length = 1 + rand_r(seed) % bytes_max / sizeof(size_t);
    size_t *block = malloc(length * sizeof *block);
    block[0] = length;
    block[length - 1] = length;
    size_t *old = atomic_exchange(&slots[rand_r(seed) % SLOTS], block);
    if (old)
        assert(old[old[0] - 1] == old[0]);
    free(old);
}

/* The child waits for ever if it has inherited a lock of the quarantine. */
static void forks(void)
{
    const pid_t child = fork();
    assert(child >= 0);
    if (child == 0) {
        sigset_t none;
        sigemptyset(&none);
        sigprocmask(SIG_SETMASK, &none, NULL);
        alarm(PATIENCE_S);
        free(hide(malloc(10)));
        _exit(0);
    }
    int status;
    const pid_t ended = waitpid(child, &status, 0);
    assert(ended == child);
    assert(status == 0);
}

static void *thread_main(void *number)
{
    unsigned seed = (uintptr_t)number;
    for (int i = 0; i < ROUNDS; i++) {
        exchanges_a_block(&seed);
        if (i == ROUNDS / 2 && (uintptr_t)number % 3 == 0)
            forks();
    }
    running_count--;
    return NULL;
}

static void allocates(void)
{
    for (unsigned seed = running_count;;)
        exchanges_a_block(&seed);
}

/* Its report searches the heap while the others change it. */
static void overflows(void)
{
    ((char *)hide(malloc(10)))[ten] = 1;
}

static void does_all_at_once(void)
{
    pthread_t threads[THREADS];
    running_count = THREADS;
    for (uintptr_t i = 0; i < THREADS; i++) {
        const int error = pthread_create(&threads[i], NULL, thread_main, (void *)i);
        assert(error == 0);
    }
    do {
        es_ref killed, faulty;
        const es_pid victim = es_spawn_monitor(&killed, allocates);
        es_spawn_monitor(&faulty, overflows);
        es_sleep(2);
        es_send_exit(victim, es_am_kill);
        es_receive {
            es_case(ES_TUPLE(es_am_DOWN, killed, ES_ANY, ES_ANY, es_am_killed)) {
            }
            es_case(ES_TUPLE(es_am_DOWN, killed, ES_ANY, ES_ANY, ES_ANY))
                assert(!"the process has ended before the kill");
        }
        const bool is_missed = ends_normally(faulty);
        assert(!is_missed);
    } while (running_count > 0);
    for (int i = 0; i < THREADS; i++)
        pthread_join(threads[i], NULL);
}

CASE(the_heap_survives_threads_kills_and_forks, does_all_at_once())

/* ---- a kill while a library allocates ---- */

void plain_allocate_often(int count, _Atomic int *depth);

static _Atomic int library_depth, ended_count;

static void count_end(void *unused)
{
    (void)unused;
    ended_count++;
}

static void calls_the_library(void)
{
    const es_err error = es_own(&ended_count, count_end);
    assert(error == ES_OK);
    for (;;) {
        plain_allocate_often(1000000, &library_depth);
        es_sleep(1);
    }
}

static void kills_in_the_library(void)
{
    ended_count = 0;
    for (int round = 1; round <= 10; round++) {
        const es_pid victim = es_spawn(calls_the_library);
        while (library_depth == 0)
            es_sleep(1);
        es_send_exit(victim, es_am_kill);
        while (ended_count < round)
            es_sleep(1);
        assert(library_depth == 0);
    }
}

CASE(a_kill_lets_a_library_that_allocates_return, kills_in_the_library())

/* ---- two calls of free() for one block ---- */

static void *contested;
static _Atomic(int) ready_count, turn;

static int64_t now_ms(void)
{
    struct timespec now;
    clock_gettime(CLOCK_MONOTONIC, &now);
    return now.tv_sec * 1000 + now.tv_nsec / 1000000;
}

/* Two processes get through many turns quickly only while each has a processor. A busy machine may never
 * allow that. */
static void frees_with_the_other(void)
{
    enum { TURNS = 100, WAIT_MS = 50 };
    const int side = ready_count++;
    const int64_t deadline_ms = now_ms() + WAIT_MS;
    for (int seen = turn; seen < TURNS && now_ms() < deadline_ms; seen = turn)
        if (seen % 2 == side)
            turn++;
    free(contested);
}

/* The end of a new large block is untouched. So free() has a page fault there, and the calls overlap more
 * often. */
static void frees_twice_at_once(void)
{
    for (const int64_t deadline_ms = now_ms() + 1000; now_ms() < deadline_ms;) {
        es_ref first, second;
        contested = malloc(LARGE_BYTES);
        ready_count = 0;
        turn = 0;
        es_spawn_monitor(&first, frees_with_the_other);
        es_spawn_monitor(&second, frees_with_the_other);
        const int returned_count = ends_normally(first) + ends_normally(second);
        assert(returned_count == 1);
    }
}

CASE(one_of_two_frees_at_once_fails, frees_twice_at_once())
