/* locks.c - the LOCK step. A task holds a lock, starts contenders for it, and calls the runtime for longer
 * than one turn. No task waits for anything else under the lock. */
#include <pthread.h>
#include "program.h"

enum { CONTENDERS = 2 };

static atomic_int lock_violations;
static atomic_bool is_held;
static pthread_rwlock_t rwlock = PTHREAD_RWLOCK_INITIALIZER;
static pthread_mutex_t mutexes[] = {PTHREAD_MUTEX_INITIALIZER, PTHREAD_RECURSIVE_MUTEX_INITIALIZER_NP};

static void lock_check(int error)
{
    if (error || is_held)
        lock_violations++;
}

static void lock_release(enum lock lock)
{
    lock_check(lock == LOCK_READ_WRITE ? pthread_rwlock_unlock(&rwlock)
                                       : pthread_mutex_unlock(&mutexes[lock]));
}

static void *lock_contend(void *step)
{
    const enum lock lock = ((const struct step *)step)->form;
    lock_check(lock == LOCK_READ_WRITE ? pthread_rwlock_rdlock(&rwlock) : pthread_mutex_lock(&mutexes[lock]));
    lock_release(lock);
    helper_count--;
    return NULL;
}

int lock_run(const struct step *step)
{
    const enum lock lock = step->form;
    lock_check(lock == LOCK_READ_WRITE ? pthread_rwlock_wrlock(&rwlock) : pthread_mutex_lock(&mutexes[lock]));
    if (lock == LOCK_RECURSIVE) {
        lock_check(pthread_mutex_lock(&mutexes[lock]));
        lock_release(lock);
    }
    is_held = true;
    helper_count += CONTENDERS;
    for (int i = 0; i < CONTENDERS; i++)
        task_spawn(lock_contend, (void *)step);
    task_yield(step->flags ? YIELD_SPAWNS : YIELD_SENDS);
    is_held = false;
    lock_release(lock);
    return lock_violations;
}
