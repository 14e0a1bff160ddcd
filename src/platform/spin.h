/* platform/spin.h - a lock for a few instructions, which is taken without a call when it is free.
 *
 * The holder does not wait for anything but other spin locks. With ThreadSanitizer it is libc's spin lock,
 * which that sanitizer and tests/explore know. */
#ifndef PLATFORM_SPIN_H
#define PLATFORM_SPIN_H

#include <pthread.h>
#include <stdatomic.h>
#include <stdbool.h>
#include "platform/sanitize.h"

#if ESI_TSAN || defined(ESI_EXPLORED)

struct esi_spin {
    pthread_spinlock_t lock;
};

static inline void esi_spin_init(struct esi_spin *spin)
{
    pthread_spin_init(&spin->lock, PTHREAD_PROCESS_PRIVATE);
}

static inline bool esi_spin_try(struct esi_spin *spin)
{
    return pthread_spin_trylock(&spin->lock) == 0;
}

static inline void esi_spin_lock(struct esi_spin *spin)
{
    pthread_spin_lock(&spin->lock);
}

static inline void esi_spin_unlock(struct esi_spin *spin)
{
    pthread_spin_unlock(&spin->lock);
}

static inline bool esi_spin_is_held(struct esi_spin *spin)
{
    if (!esi_spin_try(spin))
        return true;
    esi_spin_unlock(spin);
    return false;
}

#else

struct esi_spin {
    _Atomic(int) is_held;
};

static inline void esi_spin_init(struct esi_spin *spin)
{
    atomic_init(&spin->is_held, 0);
}

/* Takes the lock if it is free. acquire: pairs with the release in esi_spin_unlock(). */
static inline bool esi_spin_try(struct esi_spin *spin)
{
    return !atomic_exchange_explicit(&spin->is_held, 1, memory_order_acquire);
}

/* Takes a lock that another thread holds. */
void esi_spin_wait(struct esi_spin *spin);

static inline void esi_spin_lock(struct esi_spin *spin)
{
    if (__builtin_expect(!esi_spin_try(spin), 0))
        esi_spin_wait(spin);
}

static inline void esi_spin_unlock(struct esi_spin *spin)
{
    atomic_store_explicit(&spin->is_held, 0, memory_order_release);
}

/* Does a thread hold the lock now? relaxed: a hint. The variant above takes the lock to find out. */
static inline bool esi_spin_is_held(struct esi_spin *spin)
{
    return atomic_load_explicit(&spin->is_held, memory_order_relaxed);
}

#endif
#endif
