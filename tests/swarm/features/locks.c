/* tests/swarm/features/locks.c - locks whose holders are killed. */
#include <pthread.h>
#include "../swarm.h"

/* ------------------------ mutexes: the next holder learns that a change was left incomplete */

static void mutexes_step(void)
{
    static es_mutex mutex = ES_MUTEX_INIT;
    static volatile int holder; /* 0 unless a change is in progress */
    const int self = swarm_unique();
    const es_err error = es_mutex_lock(&mutex);
    if (error != ES_ECLOSED) {
        CHECK_OK("mutex.h", error);
        CHECK_INT("mutex.h", holder, ==, 0);
    }
    holder = self;
    swarm_jitter();
    CHECK_INT("mutex.h", holder, ==, self);
    holder = 0;
    CHECK_OK("mutex.h", es_mutex_unlock(&mutex));
}
SWARM_FEATURE(mutexes);

/* ------------------------ pthread_mutexes: a kill waits for the unlock */

/* ThreadSanitizer defines the pthread functions in the program, so the runtime cannot count its locks. */
#ifndef SWARM_THREAD_SANITIZER

enum { SECTIONS = 500 }; /* several milliseconds, in which only an interrupt can deliver a kill */

static void locker_main(pthread_mutex_t *mutex)
{
    swarm_notify_ready();
    for (;;) {
        for (int i = 0; i < SECTIONS; i++) {
            pthread_mutex_lock(mutex);
            swarm_compute();
            pthread_mutex_unlock(mutex);
        }
        es_yield();
    }
}

static void pthread_mutexes_step(void)
{
    pthread_mutex_t *mutex = es_alloc(sizeof *mutex);
    pthread_mutex_init(mutex, NULL);
    const es_pid locker = es_spawn_link(locker_main, mutex);
    swarm_await_ready(locker);
    swarm_jitter();
    const struct swarm_victim victim = swarm_kill(locker);
    swarm_await_exit(victim);
    if (swarm_is_overdue(victim))
        return;
    CHECK_INT("CRH-17", pthread_mutex_trylock(mutex), ==, 0);
    pthread_mutex_unlock(mutex);
    es_free(mutex);
}
SWARM_FEATURE(pthread_mutexes);

#endif
