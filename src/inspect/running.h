/* inspect/running.h - reads what the worker threads do, without stopping them. Call from: a thread outside the
 * runtime. */
#ifndef INSPECT_RUNNING_H
#define INSPECT_RUNNING_H

#include <sys/types.h>
#include <engset/term.h>

struct esi_blocked_call;
struct esi_lock_wait;

/* What a worker thread runs at this moment. */
struct esi_running {
    pid_t tid; /* 0: the thread has not begun */
    uint32_t slice;
    uint64_t id; /* of the process; 0: none */
};

/* Returns a bound for the indexes of workers. It only grows. */
int esi_running_slots(void);

/* Reads the first worker whose index is `from` or higher, and returns that index; -1: there is none. */
int esi_running_next(int from, struct esi_running *out);

/* Returns the thread that seems to run the process; 0: none. */
pid_t esi_running_thread(es_pid pid);

/* Finds the call in which the process `id` is blocked. False: it is in no system call. */
bool esi_running_blocked_call(uint64_t id, struct esi_blocked_call *out);

/* Returns how many processes are runnable, but need the thread on which the process `id` runs. Writes the id of the
 * first, if there is one. */
int esi_running_count_sharers(uint64_t id, uint64_t *out_first);

/* As esi_lock_waits_read(), for all waits. */
struct esi_lock_wait *esi_running_lock_waits(size_t *out_count);

/* The process that has needed a dedicated thread last. */
struct esi_dedication {
    uint64_t id;
    uintptr_t function; /* with which it was spawned */
    unsigned reasons;   /* enum esi_affinity; 0: it waits in libc for a lock, a condition or a semaphore */
};

/* Calls `visit`, which must be short, for each dedicated thread. */
void esi_dedicated_threads_visit(void (*visit)(const struct esi_dedication *, void *), void *context);

#endif
