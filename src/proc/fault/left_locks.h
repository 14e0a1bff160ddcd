/* proc/fault/left_locks.h - reports the counted locks that a process leaves locked when it exits, and decides
 * which of them are dead.
 *
 * Nothing here writes to a lock: its data may be half written, and its memory may have been freed or reused.
 * A lock shows the thread of its holder, and not the process. So the thread retires, and a left lock is
 * *dead* while
 *
 *   - it shows that thread, and
 *   - the thread has exited, and so has not locked another lock at the same address; or the thread itself is
 *     about to wait for it, and none of its processes holds it.
 *
 * In every other case a process waits, as a thread would. */
#ifndef PROC_FAULT_LEFT_LOCKS_H
#define PROC_FAULT_LEFT_LOCKS_H

#include "proc/fault/fault.h"
#include "proc/libc/held_locks.h"

struct esi_left_lock {
    const void *address;
    enum esi_lock_kind kind;
    pid_t tid;
    uint64_t holder;       /* the id of the process */
    int64_t crash_count;   /* of the processes that would have waited for it */
    bool needs_restart;    /* one of those crashes concerns the current version */
    bool holder_continues; /* it has only lost the frames that took the lock */
    enum { ESI_NO_LIMIT, ESI_TIME_LIMIT, ESI_MEMORY_LIMIT } limit; /* that has killed the holder */
    /* Strings, since the holder's code may be unloaded. */
    char holder_text[112]; /* "process kv <0.5.1> (store)" */
    char site_text[192];   /* "put+0x1c in kv (src/kv.c:41)" */
};

/* Forgets all locks. `checks_waiters`: they will call esi_left_lock_check(). Call it while no process runs. */
void esi_left_locks_start(bool checks_waiters);

/* The slow paths of the next two. */
void esi_left_locks_keep_thread(struct esi_process *self);
void esi_left_locks_collect(struct esi_process *self);

/* `self` loses its frames, and the count of its locks with them. If it holds one, it stays on its thread
 * until it has exited, since a destructor may unlock it. On that thread, in the runtime, as the next two. */
static inline void esi_left_locks_after_frames(struct esi_process *self)
{
    if (__builtin_expect(self->last_worker->fault->held.count, 0))
        esi_left_locks_keep_thread(self);
}

/* The last code of `self` has run. Records and reports the locks that it still holds. */
static inline void esi_left_locks_after_destructors(struct esi_process *self)
{
    if (__builtin_expect(self->last_worker->fault->held.count, 0))
        esi_left_locks_collect(self);
}

/* `self` continues after an error, on any thread. It may yet unlock its locks, so they are recorded, but never
 * become dead. */
void esi_left_locks_continue(struct esi_process *self);

/* Returns the word in which a lock shows the thread that holds it. NULL: this kind has none. */
const int *esi_lock_owner_word(const void *address, enum esi_lock_kind kind);

enum esi_lock_state {
    ESI_LOCK_ALIVE,
    ESI_LOCK_DYING, /* it shows the thread on which it was left, but that has not exited yet */
    ESI_LOCK_DEAD,
};

/* Checks a lock that the calling process has failed to take. If that is dead, it counts a crash and copies
 * the lock. Call from: a process, outside the runtime. */
enum esi_lock_state esi_left_lock_check(const void *address, enum esi_lock_kind kind,
                                        struct esi_left_lock *out);

/* Has the calling process begun to exit while it holds this mutex? Then it would wait for itself. Call from: a
 * process, outside the runtime. */
bool esi_exiting_process_holds(const pthread_mutex_t *mutex);

/* False: the address lies in a loaded version that is not the current one. Set by upgrade/; any thread. */
extern bool (*esi_left_locks_is_current_hook)(const void *address);

/* The version from `start` to below `end` is no longer the current one, so its dead locks need no restart. Any thread. */
void esi_left_locks_excuse(uintptr_t start, uintptr_t end);

/* Has any process left a lock? Any thread. */
bool esi_left_locks_exist(void);

/* Finds the left lock that contains the futex word at `word`, unless it shows that it has another holder now.
 * Call from: a thread outside the runtime, as the next. */
bool esi_left_lock_find(uintptr_t word, struct esi_left_lock *out);

/* Copies the next lock from `*cursor` on, that needs a restart. False: there is none. Start with
 * 0. */
bool esi_dead_lock_next(size_t *cursor, struct esi_left_lock *out);

#endif
