/* proc/schedule/condition_wait.c - replaces the waits and the wake-ups of condition variables and semaphores.
 *
 * A wake-up goes to libc and to the waiting processes. One that comes from another OS process is not seen, so a
 * process looks again after a time. POSIX lets a wait for a condition variable return without a cause. */
#include "proc/schedule/condition_wait.h"

#include <errno.h>
#include <semaphore.h>
#include <sys/param.h>
#include <threads.h>
#include "platform/clock.h"
#include "proc/fault/module_kind.h"
#include "proc/libc/check.h"
#include "proc/node/fork.h"
#include "proc/node/node.h"
#include "proc/schedule/address_wait.h"
#include "proc/schedule/binding.h"
#include "proc/schedule/callers.h"
#include "proc/schedule/enter.h"

#define CONDITION_CHECK_NS ESI_NS_PER_S
#define SEMAPHORE_CHECK_NS (100 * ESI_NS_PER_MS)

/* Only glibc knows the clock of a condition variable. */
enum { CLOCK_UNKNOWN = -1 };

/* relaxed: this thread writes both words. */
ESI_CHECK_INLINE bool wait_spares_thread(uint32_t lock_count, const void *caller)
{
    const struct esi_worker *w = esi_worker_now();
    if (!w || !esi_worker_has_bound(w) || atomic_load_explicit(&w->in_runtime, memory_order_relaxed))
        return false;
    const struct esi_process *self = atomic_load_explicit(&w->current, memory_order_relaxed);
    if (w->use.lock_count != lock_count || self->is_doomed || esi_fork_is_copy())
        return false;
    const unsigned callers = esi_callers_find(self);
    if (callers & (ESI_CALLER_LOCKING | ESI_CALLER_THREAD_STATE))
        return false;
    return !(callers & ESI_CALLER_UNNAMED) || esi_module_kind_of((uintptr_t)caller) == ESI_MODULE_MARKED;
}

/* Returns the time until `end`, at most `max_ns`. 0: it has come or is not valid, and libc gives the result. */
static uint64_t time_left_ns(clockid_t clock, const struct timespec *end, uint64_t max_ns)
{
    struct timespec now;
    if (!end)
        return max_ns;
    if (clock == CLOCK_UNKNOWN) /* the real time is decades ahead of the monotonic one */
        clock = end->tv_sec > time(NULL) / 2 ? CLOCK_REALTIME : CLOCK_MONOTONIC;
    if ((clock != CLOCK_REALTIME && clock != CLOCK_MONOTONIC) || (uint64_t)end->tv_nsec >= ESI_NS_PER_S)
        return 0;
    clock_gettime(clock, &now);
    if (end->tv_sec < now.tv_sec)
        return 0;
    const int64_t left_s = MIN(end->tv_sec - now.tv_sec, INT32_MAX);
    const int64_t left_ns = left_s * (int64_t)ESI_NS_PER_S + end->tv_nsec - now.tv_nsec;
    return left_ns > 0 ? MIN((uint64_t)left_ns, max_ns) : 0;
}

/* ---- condition variables ---- */

/* False: the caller has kept the mutex, and libc must wait, or report the timeout or the error. Once the mutex
 * was unlocked, the condition variable may be destroyed. */
static bool condition_wait(void *condition, void *mutex, bool is_c11, clockid_t clock,
                           const struct timespec *end, int *result)
{
    const uint64_t left_ns = time_left_ns(clock, end, CONDITION_CHECK_NS);
    struct esi_address_wait *wait = left_ns ? esi_address_wait_begin(condition) : NULL;
    if (!wait)
        return false;
    *result = is_c11 ? mtx_unlock(mutex) : pthread_mutex_unlock(mutex);
    if (*result != 0) {
        esi_address_wait_end(wait);
        return false;
    }
    const bool is_woken = esi_address_wait_sleep(wait, esi_clock_now_ns() + left_ns);
    esi_address_wait_end(wait);
    *result = is_c11 ? mtx_lock(mutex) : pthread_mutex_lock(mutex);
    if (*result == 0 && !is_woken && time_left_ns(clock, end, 1) == 0)
        *result = is_c11 ? thrd_timedout : ETIMEDOUT;
    return true;
}

/* ---- semaphores ---- */

/* False: libc must wait, or report the timeout or the error. */
static bool semaphore_wait(sem_t *semaphore, clockid_t clock, const struct timespec *end)
{
    const int saved_errno = esi_errno_get();
    struct esi_address_wait *wait = esi_address_wait_begin(semaphore);
    if (!wait)
        return false;
    bool is_taken = false;
    for (uint64_t pause_ns = ESI_NS_PER_MS; !is_taken; pause_ns = MIN(2 * pause_ns, SEMAPHORE_CHECK_NS)) {
        const uint64_t left_ns = time_left_ns(clock, end, pause_ns);
        if (left_ns == 0)
            break;
        is_taken = sem_trywait(semaphore) == 0;
        if (!is_taken)
            esi_address_wait_sleep(wait, esi_clock_now_ns() + left_ns);
    }
    esi_address_wait_end(wait);
    esi_errno_set(saved_errno);
    return is_taken;
}

/* ---- the replacements ---- */

/* Each has at most four arguments, a to d, which are passed in registers. */
typedef int call(void *a, void *b, void *c, void *d);
#define CLOCK(argument) ((clockid_t)(intptr_t)(argument))

/* clang-format off */
/* The function, the number of locks that its caller holds, and the wait of the process. */
#define WAITS(X) \
    X(pthread_cond_wait, 1, condition_wait(a, b, false, CLOCK_UNKNOWN, NULL, &result)) \
    X(pthread_cond_timedwait, 1, condition_wait(a, b, false, CLOCK_UNKNOWN, c, &result)) \
    X(pthread_cond_clockwait, 1, condition_wait(a, b, false, CLOCK(c), d, &result)) \
    X(cnd_wait, 1, condition_wait(a, b, true, CLOCK_REALTIME, NULL, &result)) \
    X(cnd_timedwait, 1, condition_wait(a, b, true, CLOCK_REALTIME, c, &result)) \
    X(sem_wait, 0, semaphore_wait(a, CLOCK_REALTIME, NULL)) \
    X(sem_timedwait, 0, semaphore_wait(a, CLOCK_REALTIME, b)) \
    X(sem_clockwait, 0, semaphore_wait(a, CLOCK(b), c))

/* The function, whether it wakes all, and whether it may take locks. Outside the runtime, sem_post() may run in a
 * signal handler that has interrupted a call of Engset. */
#define WAKES(X) \
    X(pthread_cond_signal, false, true) \
    X(pthread_cond_broadcast, true, true) \
    X(cnd_signal, false, true) \
    X(cnd_broadcast, true, true) \
    X(sem_post, false, esi_worker_now() != NULL)
/* clang-format on */

#define DEFINE_WAIT(name, lock_count, waits)                                                         \
    static esi_function *original_##name;                                                            \
    static ESI_CHECK_CODE int shared_##name(void *a, void *b, void *c, void *d)                      \
    {                                                                                                \
        int result = 0;                                                                              \
        const bool is_done = wait_spares_thread(lock_count, __builtin_return_address(0)) && (waits); \
        return is_done ? result : ((call *)original_##name)(a, b, c, d);                             \
    }
WAITS(DEFINE_WAIT)

#define DEFINE_WAKE(name, wakes_all, may_lock)                              \
    static esi_function *original_##name;                                   \
    static ESI_CHECK_CODE int shared_##name(void *object)                   \
    {                                                                       \
        const int result = ((int (*)(void *))original_##name)(object);      \
        const bool is_done = esi_address_wake(object, wakes_all, may_lock); \
        if (!is_done)                                                       \
            esi_watchdog_wake();                                            \
        return result;                                                      \
    }
WAKES(DEFINE_WAKE)

#define ROW(function, ...) \
    {.name = #function, .replacement = (esi_function *)shared_##function, .original = &original_##function},
static const struct esi_import condition_rows[] = {WAITS(ROW) WAKES(ROW){.name = NULL}};

const struct esi_layer esi_condition_layer = {
    .purpose = "leaves the thread to the processes that are bound to it",
    .scope = ESI_SCOPE_ALL,
    .rows = condition_rows,
};
