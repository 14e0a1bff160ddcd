/* proc/schedule/condition_wait.c - replaces the waits and the wake-ups of condition variables and semaphores.
 *
 * A wake-up goes to libc and to the emulated waits. One that comes from another OS process is not seen, so an
 * emulated wait checks again after a time. POSIX lets a wait for a condition variable return without a cause. */
#include "proc/schedule/condition_wait.h"

#include <errno.h>
#include <semaphore.h>
#include <sys/param.h>
#include <threads.h>
#include "platform/clock.h"
#include "proc/affinity/affinity.h"
#include "proc/affinity/callers.h"
#include "proc/affinity/dedicated.h"
#include "proc/fault/module_kind.h"
#include "proc/libc/check.h"
#include "proc/libc/contended_locks.h"
#include "proc/libc/locks.h"
#include "proc/node/node.h"
#include "proc/process/defer.h"
#include "proc/process/defer.h"
#include "proc/process/end_state.h"
#include "proc/process/limit_kill.h"
#include "proc/schedule/address_wait.h"
#include "proc/schedule/enter.h"
#include "proc/schedule/route.h"
#include "proc/schedule/schedule.h"

#define CONDITION_CHECK_NS ESI_NS_PER_S
#define SEMAPHORE_CHECK_NS (100 * ESI_NS_PER_MS)

/* The year 2223 on the real-time clock, and later on the monotonic one. */
#define NEVER_S INT64_C(8000000000)

/* ---- the choice ---- */

enum wait_kind { WAIT_PLAIN, WAIT_DEDICATED, WAIT_KILLABLE, WAIT_EMULATED };

/* May the process give up its thread in this wait, or exit in it? */
static bool wait_is_independent(const struct esi_process *self, uint32_t lock_count, const void *caller)
{
    if (self->last_worker->use.lock_count != lock_count || esi_process_is_doomed(self))
        return false;
    const unsigned callers = esi_callers_find(self);
    if (callers & (ESI_CALLER_LOCKING | ESI_CALLER_OWN_STATE))
        return false;
    return !(callers & ESI_CALLER_UNNAMED) || esi_module_kind_of((uintptr_t)caller) == ESI_MODULE_MARKED;
}

/* A kill terminates the program's own code at a wait. It cannot do that in libc. */
static bool wait_must_exit(struct esi_process *self, bool is_independent)
{
    if (!esi_process_has_exit_signal(self) && !esi_process_has_exceeded_limit(self))
        return false;
    if (esi_process_is_ending(self) || (esi_callers_find(self) & ESI_CALLER_LIBRARY))
        return false;
    if (esi_process_is_paused(self))
        return !esi_kept_defers_have_time(self);
    if (is_independent && esi_process_has_exceeded_limit(self)) /* the wait releases its last lock */
        return true;
    return esi_signals_must_end(self);
}

static bool wait_dedicate_thread(struct esi_worker *w, struct esi_process *self)
{
    if (esi_worker_is_shared(w, self) || !esi_dedicated_begin(w) || !esi_route_before_blocking(w))
        return false;
    esi_worker_show_resident(w, self, self->affinity);
    return true;
}

/* Past the limit, ES_BLOCKING may have got a spare thread. */
static bool wait_has_thread(const struct esi_worker *w, const struct esi_process *self)
{
    return esi_is_in_blocking(self) && !w->scheduler && !esi_worker_is_shared(w, self);
}

static enum wait_kind wait_decide(struct esi_worker *w, struct esi_process *self, bool is_independent)
{
    if (!wait_must_exit(self, is_independent) && (wait_dedicate_thread(w, self) || wait_has_thread(w, self)))
        return is_independent ? WAIT_KILLABLE : WAIT_DEDICATED;
    return is_independent ? WAIT_EMULATED : WAIT_PLAIN;
}

/* The caller is about to wait until `end`, which may be NULL, and holds `lock_count` locks for that. */
static __attribute__((noinline)) enum wait_kind wait_choose(uint32_t lock_count, const struct timespec *end,
                                                            const void *caller)
{
    const struct timespec own_end = end ? *end : (struct timespec){.tv_sec = NEVER_S};
    struct esi_process *self = esi_enter_in_place();
    if (!self)
        return WAIT_PLAIN;
    const int saved_errno = esi_errno_get();
    struct esi_worker *w = self->last_worker;
    const enum wait_kind kind = wait_decide(w, self, wait_is_independent(self, lock_count, caller));
    w->wait_end = own_end;
    if (kind == WAIT_DEDICATED)
        w->use.awaited =
            w->use.lock_count == lock_count ? ESI_AWAITED_CONDITION_ALONE : ESI_AWAITED_CONDITION;
    if (kind == WAIT_KILLABLE)
        w->use.awaited = ESI_AWAITED_KILLABLE_CONDITION;
    esi_errno_set(saved_errno);
    esi_leave();
    return kind;
}

/* False also for the call that a killable wait makes. relaxed: this thread writes the word. */
ESI_CHECK_INLINE bool wait_is_of_process(void)
{
    const struct esi_worker *w = esi_worker_now();
    if (!w || atomic_load_explicit(&w->in_runtime, memory_order_relaxed))
        return false;
    return w->use.awaited < ESI_AWAITED_KILLABLE_CONDITION && !esi_node_has_one_thread();
}

/* Returns whether a kill has cut the wait short. A process that has used up a wake-up all the same is about to take
 * what it has waited for. It gets to its es_own() instead of exiting at the unlock. */
ESI_CHECK_INLINE bool wait_finish_dedicated(void)
{
    struct esi_worker *w = esi_worker_now();
    const bool is_cut = w->use.awaited == ESI_AWAITED_KILLED_CONDITION;
    w->use.awaited = ESI_AWAITED_NOTHING;
    esi_kill_due_clear(w, ESI_KILL_DUE_SIGNAL);
    return is_cut;
}

/* ---- condition variables ---- */

/* False: the caller has kept the mutex, and libc must wait, or report the timeout or the error. Once the mutex
 * was unlocked, the condition variable may be destroyed. */
static bool condition_emulate(void *condition, void *mutex, bool is_c11, clockid_t clock,
                              const struct timespec *end, int *result)
{
    const uint64_t left_ns = esi_time_left_ns(clock, end, CONDITION_CHECK_NS);
    struct esi_address_wait *wait = left_ns ? esi_address_wait_begin(condition) : NULL;
    if (!wait)
        return false;
    *result = is_c11 ? mtx_unlock(mutex) : pthread_mutex_unlock(mutex);
    if (*result != 0) {
        esi_address_wait_cancel(wait);
        return false;
    }
    const bool is_woken = esi_address_wait_sleep(wait, esi_clock_now_ns() + left_ns);
    *result = is_c11 ? mtx_lock(mutex) : pthread_mutex_lock(mutex);
    if (*result == 0 && !is_woken && esi_time_left_ns(clock, end, 1) == 0)
        *result = is_c11 ? thrd_timedout : ETIMEDOUT;
    return true;
}

static void defers_skip_rest(void *unused)
{
    (void)unused;
    esi_defers_drop_after(esi_enter(), 0);
    esi_leave();
}

/* A process that is killed in this wait lacks the mutex, and a deferred unlock would release another thread's. So the
 * innermost deferred function cancels the others. */
static bool condition_wait(void *condition, void *mutex, bool is_c11, clockid_t clock,
                           const struct timespec *end, int *result)
{
    struct esi_defer guard = {.function = defers_skip_rest};
    const struct esi_process_extra *extra = esi_worker_now()->current->extra;
    const bool has_defers = extra && extra->defers;
    if (has_defers)
        esi_defer_push(&guard);
    const bool has_waited = condition_emulate(condition, mutex, is_c11, clock, end, result);
    guard.function = NULL;
    if (has_defers)
        esi_defer_run(&guard);
    return has_waited;
}

/* ---- semaphores ---- */

static bool semaphore_take(sem_t *semaphore)
{
    const int saved_errno = esi_errno_get();
    const bool is_taken = sem_trywait(semaphore) == 0;
    esi_errno_set(saved_errno);
    return is_taken;
}

/* False: libc must wait, or report the timeout or the error. */
static bool semaphore_wait(sem_t *semaphore, clockid_t clock, const struct timespec *end)
{
    for (uint64_t pause_ns = ESI_NS_PER_MS;; pause_ns = MIN(2 * pause_ns, SEMAPHORE_CHECK_NS)) {
        const uint64_t left_ns = esi_time_left_ns(clock, end, pause_ns);
        struct esi_address_wait *wait = left_ns ? esi_address_wait_begin(semaphore) : NULL;
        if (!wait)
            return semaphore_take(semaphore);
        if (semaphore_take(semaphore)) {
            esi_address_wait_cancel(wait);
            return true;
        }
        esi_address_wait_sleep(wait, esi_clock_now_ns() + left_ns);
    }
}

/* A call that returns immediately needs no thread. */
static bool semaphore_is_available(sem_t *semaphore)
{
    int value = 0;
    return sem_getvalue(semaphore, &value) == 0 && value > 0;
}

/* ---- the replacements ---- */

/* Each has at most four arguments, a to d, which are passed in registers. */
typedef int call(void *a, void *b, void *c, void *d);
#define CLOCK(argument) ((clockid_t)(intptr_t)(argument))

/* clang-format off */
/* The function, the number of locks that its caller holds (0 for a semaphore), its deadline, a call that ends at
 * `own_end` or at a signal, the result of that call in those cases, and the emulation. */
#define WAITS(X) \
    X(pthread_cond_wait, 1, NULL, pthread_cond_timedwait(a, b, own_end), ETIMEDOUT, \
      condition_wait(a, b, false, ESI_CLOCK_UNKNOWN, end, &result)) \
    X(pthread_cond_timedwait, 1, c, pthread_cond_timedwait(a, b, own_end), ETIMEDOUT, \
      condition_wait(a, b, false, ESI_CLOCK_UNKNOWN, end, &result)) \
    X(pthread_cond_clockwait, 1, d, pthread_cond_clockwait(a, b, CLOCK(c), own_end), ETIMEDOUT, \
      condition_wait(a, b, false, CLOCK(c), end, &result)) \
    X(cnd_wait, 1, NULL, cnd_timedwait(a, b, own_end), thrd_timedout, \
      condition_wait(a, b, true, CLOCK_REALTIME, end, &result)) \
    X(cnd_timedwait, 1, c, cnd_timedwait(a, b, own_end), thrd_timedout, \
      condition_wait(a, b, true, CLOCK_REALTIME, end, &result)) \
    X(sem_wait, 0, NULL, sem_wait(a), -1, semaphore_wait(a, CLOCK_REALTIME, end)) \
    X(sem_timedwait, 0, b, sem_timedwait(a, own_end), -1, semaphore_wait(a, CLOCK_REALTIME, end)) \
    X(sem_clockwait, 0, c, sem_clockwait(a, CLOCK(b), own_end), -1, semaphore_wait(a, CLOCK(b), end))

/* The function, whether it wakes all, and whether it may take locks. Outside the runtime, sem_post() may run in a
 * signal handler that has interrupted a call of Engset. */
#define WAKES(X) \
    X(pthread_cond_signal, false, true) \
    X(pthread_cond_broadcast, true, true) \
    X(cnd_signal, false, true) \
    X(cnd_broadcast, true, true) \
    X(sem_post, false, esi_worker_now() != NULL)
/* clang-format on */

#define DEFINE_WAIT(name, lock_count, deadline, killable_call, cut_result, emulation)             \
    static esi_function *original_##name;                                                         \
    ESI_CHECK_INLINE int waited_##name(void *a, void *b, void *c, void *d, const void *site)      \
    {                                                                                             \
        const struct timespec *end = (deadline);                                                  \
        const enum wait_kind kind = wait_choose(lock_count, end, site);                           \
        int result = 0;                                                                           \
        if (kind == WAIT_KILLABLE) {                                                              \
            __attribute__((unused)) const struct timespec *own_end = &esi_worker_now()->wait_end; \
            result = (killable_call);                                                             \
            const bool is_cut = wait_finish_dedicated();                                          \
            if (!is_cut || result != (cut_result))                                                \
                return result;                                                                    \
            if (lock_count)                                                                       \
                esi_mutex_regained(b, site);                                                      \
            result = 0;                                                                           \
        }                                                                                         \
        if (kind >= WAIT_KILLABLE && (emulation))                                                 \
            return result;                                                                        \
        result = ((call *)original_##name)(a, b, c, d);                                           \
        if (kind == WAIT_DEDICATED)                                                               \
            wait_finish_dedicated();                                                              \
        return result;                                                                            \
    }                                                                                             \
    static ESI_CHECK_CODE int shared_##name(void *a, void *b, void *c, void *d)                   \
    {                                                                                             \
        if (!wait_is_of_process() || ((lock_count) == 0 && semaphore_is_available(a)))            \
            return ((call *)original_##name)(a, b, c, d);                                         \
        const int result = waited_##name(a, b, c, d, __builtin_return_address(0));                \
        if (lock_count)                                                                           \
            esi_mutex_regained(b, __builtin_return_address(0));                                   \
        return result;                                                                            \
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
    .purpose = "dedicates the thread to the waiter; past the thread limit, blocks only the process",
    .scope = ESI_SCOPE_ALL,
    .rows = condition_rows,
};
