/* proc/libc/locks.c - lists the functions that take or release a lock, and generates their replacements. */
#include "proc/libc/locks.h"

#include <errno.h>
#include <threads.h>
#include "proc/libc/check.h"
#include "proc/schedule/enter.h"

/* NULL outside a process, and in the runtime. relaxed: this thread writes the word. */
ESI_CHECK_INLINE struct esi_worker *lock_worker(void)
{
    struct esi_worker *w = esi_worker_now();
    return w && !atomic_load_explicit(&w->in_runtime, memory_order_relaxed) ? w : NULL;
}

ESI_CHECK_INLINE void lock_count_take(void)
{
    struct esi_worker *w = lock_worker();
    if (w)
        w->use.lock_count++;
}

/* The lock may have been taken before its module was redirected. */
ESI_CHECK_INLINE void lock_count_release(void)
{
    struct esi_worker *w = lock_worker();
    if (w && w->use.lock_count > 0)
        w->use.lock_count--;
}

/* Each has at most three arguments, which are passed in registers, and returns 0 on success. */
typedef int lock_function(uintptr_t, uintptr_t, uintptr_t);
_Static_assert(thrd_success == 0, "the functions of C11 count as those of pthreads");

/* clang-format off */
#define TAKING(X) \
    X(pthread_mutex_lock) X(pthread_mutex_trylock) X(pthread_mutex_timedlock) X(pthread_mutex_clocklock) \
    X(pthread_rwlock_rdlock) X(pthread_rwlock_tryrdlock) X(pthread_rwlock_timedrdlock) X(pthread_rwlock_clockrdlock) \
    X(pthread_rwlock_wrlock) X(pthread_rwlock_trywrlock) X(pthread_rwlock_timedwrlock) X(pthread_rwlock_clockwrlock) \
    X(pthread_spin_lock) X(pthread_spin_trylock) X(mtx_lock) X(mtx_trylock) X(mtx_timedlock) X(ftrylockfile)
#define RELEASING(X) X(pthread_mutex_unlock) X(pthread_rwlock_unlock) X(pthread_spin_unlock) X(mtx_unlock)
/* These have no result. */
#define BEGINNING(X) X(flockfile)
#define ENDING(X) X(funlockfile) X(__cxa_guard_release) X(__cxa_guard_abort)
/* clang-format on */

#define DEFINE(name, after)                                                         \
    static esi_function *original_##name;                                           \
    static ESI_CHECK_CODE int counted_##name(uintptr_t a, uintptr_t b, uintptr_t c) \
    {                                                                               \
        const int result = ((lock_function *)original_##name)(a, b, c);             \
        after;                                                                      \
        return result;                                                              \
    }
#define DEFINE_TAKING(name)    DEFINE(name, if (result == 0 || result == EOWNERDEAD) lock_count_take())
#define DEFINE_RELEASING(name) DEFINE(name, if (result == 0) lock_count_release())
#define DEFINE_BEGINNING(name) DEFINE(name, lock_count_take())
#define DEFINE_ENDING(name)    DEFINE(name, lock_count_release())
#define ROW(function) \
    {.name = #function, .replacement = (esi_function *)counted_##function, .original = &original_##function},

TAKING(DEFINE_TAKING)
RELEASING(DEFINE_RELEASING)
BEGINNING(DEFINE_BEGINNING)
ENDING(DEFINE_ENDING)

/* C++ initialises a static variable. Not 0: the caller does so, and others wait for it. */
DEFINE(__cxa_guard_acquire, if (result) lock_count_take())

static const struct esi_import lock_rows[] = {TAKING(ROW) RELEASING(ROW) BEGINNING(ROW) ENDING(ROW)
                                                  ROW(__cxa_guard_acquire){.name = NULL}};

const struct esi_layer esi_lock_layer = {
    .purpose = "counts the locks that a process holds",
    .scope = ESI_SCOPE_ALL,
    .rows = lock_rows,
};
