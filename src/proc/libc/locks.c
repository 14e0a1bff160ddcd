/* proc/libc/locks.c - lists the functions that take or release a lock, and generates their replacements. */
#include "proc/libc/locks.h"

#include <errno.h>
#include <threads.h>
#include "proc/affinity/callers.h"
#include "proc/fault/fault_rules.h"
#include "proc/fault/module_kind.h"
#include "proc/fault/panic.h"
#include "proc/libc/check.h"
#include "proc/node/fork.h"
#include "proc/schedule/deferred_kill.h"
#include "proc/schedule/enter.h"
#include "proc/schedule/schedule.h"

/* NULL outside a process, and in the runtime. relaxed: this thread writes the word. */
ESI_CHECK_INLINE struct esi_worker *lock_worker(void)
{
    struct esi_worker *w = esi_worker_now();
    return w && !atomic_load_explicit(&w->in_runtime, memory_order_relaxed) ? w : NULL;
}

ESI_CHECK_INLINE struct esi_worker *lock_take_begin(void)
{
    struct esi_worker *w = lock_worker();
    if (w)
        w->use.awaited = ESI_AWAITED_LOCK;
    return w;
}

ESI_CHECK_INLINE void lock_take_end(struct esi_worker *w, bool is_taken)
{
    if (!w)
        return;
    w->use.awaited = ESI_AWAITED_NOTHING;
    if (is_taken)
        w->use.lock_count++;
}

/* Once a deferred kill is overdue, a library's unlock is still a better place than an interrupt under its lock. */
static __attribute__((noinline)) bool unlock_is_safe_point(uintptr_t caller)
{
    const struct esi_worker *w = esi_worker_now();
    const struct esi_process *self = w->current;
    const struct esi_frame at = ESI_FRAME_OF_CALLER();
    if (esi_fork_is_copy())
        return false;
    if (w->may_leave_stranded && !esi_kill_is_deferred(w)) /* it may yet reach an es_own() */
        return false;
    if (esi_kill_is_deferred(w) && esi_kill_is_overdue(w))
        return !(esi_callers_find(self) & ESI_CALLER_LOCKING);
    if (!esi_kill_decide(esi_module_kind_of(caller - 1), false, ESI_MODULE_NONE))
        return false;
    return !esi_callers_at(&at, esi_span_of(self)).library;
}

/* Returns if the signal is no longer fatal, or a destructor is running. */
static __attribute__((noinline)) void unlock_deliver_kill(void)
{
    struct esi_process *self = esi_enter_unscheduled();
    esi_worker_now()->use.is_kill_due = false;
    if (!self->is_doomed && esi_signals_must_end(self))
        esi_kill_deliver(self);
    if (self->is_doomed && !self->is_ending) {
        self->was_interrupted = true;
        self->is_deferring = false;
        esi_yield(esi_enter());
    }
    esi_leave();
}

__attribute__((noinline)) void esi_kill_if_due(void)
{
    const struct esi_worker *w = lock_worker();
    if (!w || !w->use.is_kill_due || w->use.lock_count > 0)
        return;
    const struct esi_frame at = ESI_FRAME_OF_CALLER();
    if (!esi_callers_at(&at, esi_span_of(w->current)).library)
        unlock_deliver_kill();
}

/* The lock may have been taken before its module was redirected. */
ESI_CHECK_INLINE void lock_count_release(const void *caller)
{
    struct esi_worker *w = lock_worker();
    if (!w || w->use.lock_count == 0)
        return;
    w->use.lock_count--;
    if (w->use.is_kill_due && w->use.lock_count == 0 && unlock_is_safe_point((uintptr_t)caller))
        unlock_deliver_kill();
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

#define DEFINE(name, before, after)                                                 \
    static esi_function *original_##name;                                           \
    static ESI_CHECK_CODE int counted_##name(uintptr_t a, uintptr_t b, uintptr_t c) \
    {                                                                               \
        before;                                                                     \
        const int result = ((lock_function *)original_##name)(a, b, c);             \
        after;                                                                      \
        return result;                                                              \
    }
/* A kill could interrupt a call between the lock and its count, so the worker is found first. */
#define DEFINE_TAKE_IF(name, condition) \
    DEFINE(name, struct esi_worker *w = lock_take_begin(), lock_take_end(w, condition))
#define DEFINE_RELEASE_IF(name, condition) \
    DEFINE(name, , if (condition) lock_count_release(__builtin_return_address(0)))
#define DEFINE_TAKING(name)    DEFINE_TAKE_IF(name, result == 0 || result == EOWNERDEAD)
#define DEFINE_RELEASING(name) DEFINE_RELEASE_IF(name, result == 0)
#define DEFINE_BEGINNING(name) DEFINE_TAKE_IF(name, true)
#define DEFINE_ENDING(name)    DEFINE_RELEASE_IF(name, true)
#define ROW(function) \
    {.name = #function, .replacement = (esi_function *)counted_##function, .original = &original_##function},

TAKING(DEFINE_TAKING)
RELEASING(DEFINE_RELEASING)
BEGINNING(DEFINE_BEGINNING)
ENDING(DEFINE_ENDING)

/* C++ initialises a static variable. Not 0: the caller does so, and others wait for it. */
DEFINE_TAKE_IF(__cxa_guard_acquire, result)

static const struct esi_import lock_rows[] = {TAKING(ROW) RELEASING(ROW) BEGINNING(ROW) ENDING(ROW)
                                                  ROW(__cxa_guard_acquire){.name = NULL}};

const struct esi_layer esi_lock_layer = {
    .purpose = "counts the locks that a process holds",
    .scope = ESI_SCOPE_ALL,
    .rows = lock_rows,
};
