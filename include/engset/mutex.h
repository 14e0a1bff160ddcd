/* engset/mutex.h - a lock that processes and threads share, for C data that several of them change.
 *
 *     static es_mutex lock = ES_MUTEX_INIT;
 *     es_err error = es_mutex_lock(&lock);
 *     if (error == ES_ECLOSED)
 *         repair(&table);                     // the last owner exited in the middle of a change
 *     table.count++;
 *     es_mutex_unlock(&lock);
 *
 * A pthread_mutex_t occupies a thread for each waiting process, and stays locked when its owner exits. */
#ifndef ENGSET_MUTEX_H
#define ENGSET_MUTEX_H

#include <engset/base.h>
#include <engset/strict.h>

ES_BEGIN_DECLS

/* A lock that is released when the process that holds it exits. ES_MUTEX_INIT or zeroed memory is an unlocked
 * mutex. Its fields are private to the library. It must outlive all other processes that use it: a mutex on a
 * stack is destroyed when that stack's process exits. */
typedef struct es_mutex {
    uint64_t owner;
    void *waiters;
    uint32_t guard, state;
} es_mutex;
#define ES_MUTEX_INIT \
    {                 \
        0, 0, 0, 0    \
    }

/* Locks the mutex. Waits without a time limit until it is free. Only the calling process waits, and it
 * handles signals meanwhile; a thread that is not a process blocks.
 *   ES_OK       the caller holds the lock
 *   ES_ECLOSED  the caller holds the lock, but the previous owner exited without es_mutex_unlock(), or
 *               unlocked it during an abnormal exit: the data may be inconsistent. Handle this error. If the
 *               caller exits instead, as in es_must(), the next owner gets it too
 *   ES_EDEADLK  the caller already holds the lock
 *   ES_ENOMEM   the caller does not hold the lock
 *
 * A call that ignores the result does not compile. Any thread. */
ES_API ES_CHECKED es_err es_mutex_lock(es_mutex *mutex);
#define es_mutex_lock(mutex) ESI_MUST_USE(es_mutex_lock, mutex)

/* Unlocks the mutex, and gives it to the process or thread that has waited longest. ES_EINVAL: the caller
 * does not hold it. Any thread.
 *
 * If an abnormal exit has begun since the lock was taken, the next owner gets ES_ECLOSED. That concerns an
 * unlock by es_defer(), a destructor or a terminate callback. Each exit is abnormal, except a return and the
 * process's own es_exit() with normal, shutdown or {shutdown, _}. */
ES_API es_err es_mutex_unlock(es_mutex *mutex);

ES_END_DECLS
#endif
