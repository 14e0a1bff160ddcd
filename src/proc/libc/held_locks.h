/* proc/libc/held_locks.h - the addresses of the counted locks (locks.h) that the processes of one thread
 * hold.
 *
 * The holder of a lock keeps its thread, so an entry stays with the worker until the unlock, or until its
 * holder exits (fault/left_locks.h). Only that thread uses the table. An entry is stale if another thread has
 * unlocked the lock. */
#ifndef PROC_LIBC_HELD_LOCKS_H
#define PROC_LIBC_HELD_LOCKS_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>
#include <time.h>

/* Further locks are only counted. */
enum { ESI_HELD_LOCKS_MAX = 64 };

enum esi_lock_kind {
    /* These show the thread that holds them, and nothing but an unlock releases them. Only they can be
     * dead. */
    ESI_LOCK_MUTEX,
    ESI_LOCK_WRITE, /* of a pthread_rwlock_t that is private to the OS process */

    ESI_LOCK_ROBUST,      /* the kernel passes it on when its thread exits */
    ESI_LOCK_OTHER_MUTEX, /* shared between OS processes, or with a priority protocol */
    ESI_LOCK_ANONYMOUS,   /* a read lock, a spin lock, a stream, or the guard of a static variable of C++ */
};

struct esi_held_lock {
    const void *address;
    const void *site; /* the return address of the call that has locked it */
    uint64_t holder;  /* the id of the process */
    enum esi_lock_kind kind;
};

/* The newest entry stands last. All zero: empty. */
struct esi_held_locks {
    union {
        struct {
            uint32_t count;
            uint32_t is_incomplete; /* the table has been full, or a process has left a lock on this thread */
        };
        uint64_t is_used; /* tests both with one instruction */
    };
    struct esi_held_lock entries[ESI_HELD_LOCKS_MAX];
    const void *awaited;      /* the lock that the thread last began to wait for: fault/stuck.h */
    struct timespec wait_end; /* other threads write its seconds: contended_locks.h */
};

static inline __attribute__((always_inline)) void esi_held_locks_remove(struct esi_held_locks *held,
                                                                        size_t index)
{
    held->count--;
    for (size_t i = index; i < held->count; i++)
        held->entries[i] = held->entries[i + 1];
}

/* Does the process `id` hold a lock? Async-signal-safe. */
static inline bool esi_held_locks_have(const struct esi_held_locks *held, uint64_t id)
{
    for (size_t i = 0; i < held->count; i++) {
        if (held->entries[i].holder == id)
            return true;
    }
    return false;
}

#endif
