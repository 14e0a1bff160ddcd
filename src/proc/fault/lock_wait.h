/* proc/fault/lock_wait.h - finds the processes that wait for a lock which an ended process may have held.
 *
 * These are the waits that libc/contended_locks.h cannot end. left_locks.h knows who has left a counted lock.
 * Of the others glibc tells only the thread, so a living process may be the holder, and the evidence has
 * grades. */
#ifndef PROC_FAULT_LOCK_WAIT_H
#define PROC_FAULT_LOCK_WAIT_H

#include "proc/fault/abrupt_end.h"
#include "proc/fault/left_locks.h"

enum esi_lock_evidence {
    ESI_EVIDENCE_NONE,
    ESI_EVIDENCE_EARLIER, /* the process has ended below a library's frame, and no living holder is known */
    ESI_EVIDENCE_LIBRARY, /* it has ended there on the thread that has taken the lock */
    ESI_EVIDENCE_LEFT,    /* it has left a counted lock at that address */
};

struct esi_lock_wait {
    uint64_t id, name; /* of the waiter */
    enum esi_lock_evidence evidence;
    struct esi_abrupt_end end; /* with ESI_EVIDENCE_LEFT, only its id */
    struct esi_left_lock left; /* only with ESI_EVIDENCE_LEFT */
    char place[256];           /* by esi_place_of(), or "" */
};

/* The process that a worker runs in its turn `seen_slice`. */
struct esi_runner {
    uint64_t id, name;
    void (*function)(void);
    struct esi_stack_span span;
    bool is_in_section; /* of ES_BLOCKING */
};

/* Forgets all waits and ends. Call it after esi_module_kinds_start(), while no process runs. */
void esi_lock_waits_start(void);

/* Checks `runner`, which has not come back for long. True: it waits for such a lock. Call from: the watchdog. */
bool esi_lock_wait_check(struct esi_worker *worker, const struct esi_runner *runner);

/* Does the thread of `worker` seem to sleep in the kernel for a lock? Call from: the watchdog, as the next two. */
bool esi_worker_sleeps_for_lock(const struct esi_worker *worker);

/* These are for a lock that no living process holds. Has its holder exited, as far as the lock shows? */
bool esi_lock_has_lost_holder(const void *address);

/* Returns the mutex for which the holder of that mutex waits. NULL: none is known. */
const void *esi_lock_awaited_by_holder(const void *address);

/* Returns a copy of the waits that go on, for free(), and writes their number. Without memory there are none. With
 * `only_new` it copies those that no such call has copied with the same evidence. The waits for one ended process stand
 * together, the best evidence first.
 * Call from: the watchdog, or between esi_outside_enter() and esi_outside_leave(). */
struct esi_lock_wait *esi_lock_waits_read(bool only_new, size_t *count);

/* Returns how many of the first `count` waits have the ended process and the evidence of the first. */
size_t esi_lock_waits_alike(const struct esi_lock_wait *waits, size_t count);

#endif
