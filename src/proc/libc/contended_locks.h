/* proc/libc/contended_locks.h - lets a process wait for a mutex or a pthread_rwlock_t, unless that is dead
 * (fault/left_locks.h).
 *
 * A lock may die while processes wait for it, and nothing may unlock it to wake them. So a process tries the
 * lock, and then waits in libc's timed function, until a deadline in the far future. Periodic timeouts would
 * cost it its place in the kernel's queue. A process that leaves a lock moves the deadlines of all threads
 * into the past, and wakes the lock's waiters. glibc then repeats the system call, which reads the deadline
 * again.
 *
 *   waiter:   deadline = never; is the lock left?; wait
 *   holder:   the lock is left; deadline = 0; wake
 *
 * All four accesses are seq_cst, so at least one side sees the other. A waiter whose deadline the kernel has
 * just copied may miss the wake-up, so each process that crashes for the lock repeats it. */
#ifndef PROC_LIBC_CONTENDED_LOCKS_H
#define PROC_LIBC_CONTENDED_LOCKS_H

#include <pthread.h>
#include "proc/libc/held_locks.h"

/* The functions of libc itself, which count nothing. All are NULL if another library replaces one of libc's
 * functions for locks, as a profiler or ThreadSanitizer does. That library then gets each call as the program
 * has made it. */
struct esi_lock_tries {
    int (*mutex)(pthread_mutex_t *);
    int (*read)(pthread_rwlock_t *);
    int (*write)(pthread_rwlock_t *);

    /* Each waits for a lock after its function above has failed, and returns what libc's blocking function
     * would, on the same thread. ETIMEDOUT, in a child of fork(): the caller must call that function. If the
     * lock is dead, the calling process crashes with {lock_owner_died, Holder}. Call from: a process, outside
     * the runtime. `mutex` is of the kind ESI_LOCK_MUTEX.
     *
     * They switch stacks only to crash. As pointers they show tests/source/test_thread_pointer.py that the
     * caller may keep its worker. */
    int (*wait_mutex)(pthread_mutex_t *mutex);
    int (*wait_rwlock)(pthread_rwlock_t *rwlock, bool writes);
};
extern struct esi_lock_tries esi_lock_tries __attribute__((visibility("hidden")));

/* Returns the time until the deadline `end` of such a wait, and at most `max_ns`. `end` may be NULL. 0: it has come or
 * is not valid. Only glibc knows the clock of a condition variable. */
enum { ESI_CLOCK_UNKNOWN = -1 };
uint64_t esi_time_left_ns(clockid_t clock, const struct timespec *end, uint64_t max_ns);

/* To libc, the processes of one thread are one owner: a recursive lock would admit them all, and any other would block
 * the thread forever. So a process first waits, as a process, until no *neighbour* holds the lock. */
struct esi_lock_request {
    const void *address;
    enum esi_lock_kind kind; /* ESI_LOCK_WRITE also for a read lock */
    bool reads, may_wait;
    clockid_t clock;
    const struct timespec *end; /* NULL: it has no deadline */
};

/* False: a neighbour still holds it. The process may return on another thread, or crash as above. Call from: a process,
 * outside the runtime. */
bool esi_lock_await_neighbours(struct esi_lock_request request);

/* Finds the functions. Call it while no process runs. */
void esi_contended_locks_start(void);

#endif
