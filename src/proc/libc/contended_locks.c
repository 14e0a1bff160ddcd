/* proc/libc/contended_locks.c - waits for a lock with libc's timed functions, and crashes the waiter for a
 * dead one. */
#include "proc/libc/contended_locks.h"

#include <engset/process.h>
#include <errno.h>
#include <gnu/lib-names.h>
#include <sys/param.h>
#include <time.h>
#include "base/asan.h"
#include "base/log.h"
#include "platform/clock.h"
#include "platform/imports.h"
#include "platform/sanitize.h"
#include "proc/fault/left_locks.h"
#include "proc/fault/report.h"
#include "proc/libc/check.h"
#include "proc/node/fork.h"
#include "proc/process/end_change.h"
#include "proc/process/misuse.h"
#include "proc/schedule/enter.h"
#include "proc/schedule/schedule.h"

ES_ATOMS(lock_owner_died);

/* Between two checks of a lock that is dying. */
enum { PAUSE_FIRST_NS = ESI_NS_PER_MS, PAUSE_MAX_NS = 500 * ESI_NS_PER_MS };

/* On the monotonic clock: 250 years, which the kernel can still convert to nanoseconds. */
#define NEVER_S INT64_C(8000000000)

typedef int timed_function(void *lock, clockid_t clock, const struct timespec *end);

struct esi_lock_tries esi_lock_tries;
static timed_function *timed_mutex, *timed_read, *timed_write;

static esi_function *libc_function(const char *name)
{
    return esi_import_definition_below(LIBC_SO, name);
}

/* AddressSanitizer only checks the arguments of these. */
static bool locks_are_replaced(void)
{
    static const char *const names[] = {"pthread_mutex_lock", "pthread_rwlock_rdlock",
                                        "pthread_rwlock_wrlock"};
    for (size_t i = 0; i < sizeof names / sizeof *names && !esi_asan_is_linked(); i++) {
        if (esi_import_definition(names[i]) != libc_function(names[i]))
            return true;
    }
    return false;
}

/* The caller does not expect its call to fail, so its data may be half written, as after a fault. */
static ES_NORETURN void waiter_crash(uint64_t holder, const char *cause)
{
    esi_worker_self()->use.awaited = ESI_AWAITED_NOTHING;
    struct esi_process *self = esi_enter();
    esi_end_mark_interrupted(self);
    esi_misuse_with(self, es_lend(ES_TUPLE(lock_owner_died, esi_from_local_pid(holder))), cause);
}

/* The exit then continues, and leaves the mutex. One that checks for errors returns EDEADLK instead. */
static __attribute__((noinline)) void waiter_crash_if_holder(const pthread_mutex_t *mutex)
{
    enum { KIND_TYPE = 3 };
    if ((mutex->__data.__kind & KIND_TYPE) != PTHREAD_MUTEX_ERRORCHECK && esi_exiting_process_holds(mutex))
        waiter_crash(esi_worker_self()->current->id, "the process began to exit while it held this mutex");
}

/* Returns whether the lock is dying. */
static __attribute__((noinline)) bool waiter_crash_if_dead(const void *lock, enum esi_lock_kind kind)
{
    struct esi_left_lock left;
    const enum esi_lock_state state = esi_left_lock_check(lock, kind, &left);
    if (state != ESI_LOCK_DEAD)
        return state == ESI_LOCK_DYING;
    char cause[ESI_DETAIL_BYTES];
    struct esi_text text;
    esi_text_init(&text, cause, sizeof cause);
    esi_report_append_left_lock(&text, &left);
    waiter_crash(left.holder, cause);
}

ESI_CHECK_INLINE struct timespec time_after(long pause_ns)
{
    struct timespec end;
    clock_gettime(CLOCK_MONOTONIC, &end);
    end.tv_nsec += pause_ns;
    end.tv_sec += end.tv_nsec / (long)ESI_NS_PER_S;
    end.tv_nsec %= (long)ESI_NS_PER_S;
    return end;
}

/* It is a check, so no kill interrupts it between the lock and its count. In a child of fork() all other
 * threads are gone, and no process can crash. */
static ESI_CHECK_CODE int lock_wait(void *lock, enum esi_lock_kind kind, timed_function *timed)
{
    struct timespec *never = &esi_worker_now()->fault->held.wait_end;
    long pause_ns = PAUSE_FIRST_NS;
    int result = ETIMEDOUT;
    while (result == ETIMEDOUT && !esi_fork_is_copy()) {
        __atomic_store_n(&never->tv_sec, NEVER_S, __ATOMIC_SEQ_CST);
        if (waiter_crash_if_dead(lock, kind)) {
            const struct timespec soon = time_after(pause_ns);
            pause_ns = MIN(2 * pause_ns, PAUSE_MAX_NS);
            result = timed(lock, CLOCK_MONOTONIC, &soon);
        } else {
            result = timed(lock, CLOCK_MONOTONIC, never);
        }
    }
    return result;
}

static ESI_CHECK_CODE int mutex_wait(pthread_mutex_t *mutex)
{
    if (!esi_fork_is_copy())
        waiter_crash_if_holder(mutex);
    return lock_wait(mutex, ESI_LOCK_MUTEX, timed_mutex);
}

static ESI_CHECK_CODE int rwlock_wait(pthread_rwlock_t *rwlock, bool writes)
{
    return lock_wait(rwlock, ESI_LOCK_WRITE, writes ? timed_write : timed_read);
}

uint64_t esi_time_left_ns(clockid_t clock, const struct timespec *end, uint64_t max_ns)
{
    struct timespec now;
    if (!end)
        return max_ns;
    if (clock == ESI_CLOCK_UNKNOWN) /* the real time is decades ahead of the monotonic one */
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

/* ---- neighbours ---- */

/* A lock that shows its thread belongs to a neighbour also if the table lacks it, unless the table lacks one of the
 * caller's own locks too. Only this thread writes its own number into a lock. */
static ESI_CHECK_CODE bool neighbour_holds(const struct esi_worker *w, struct esi_lock_request request)
{
    const volatile int *owner = esi_lock_owner_word(request.address, request.kind);
    const bool shows_thread = owner && *owner == w->tid;
    if (request.reads && !shows_thread)
        return false;
    const struct esi_held_locks *held = &w->fault->held;
    uint32_t own_count = 0;
    bool is_own = false;
    for (const struct esi_held_lock *lock = held->entries; lock < held->entries + held->count; lock++) {
        if (lock->holder == w->current->id) {
            own_count++;
            is_own |= lock->address == request.address;
        } else if (lock->address == request.address) { /* the entry may be stale */
            return shows_thread || !esi_lock_owner_word(lock->address, lock->kind);
        }
    }
    return held->is_incomplete && shows_thread && !is_own && own_count == w->use.lock_count;
}

/* It polls, so that an unlock pays nothing for this rare case. */
bool esi_lock_await_neighbours(struct esi_lock_request request)
{
    enum { PAUSE_MAX_MS = 16, POLLS_BEFORE_WARNING = 300 };
    const int64_t end_ns = es_now_ns() + (int64_t)esi_time_left_ns(request.clock, request.end, INT64_MAX / 2);
    for (int64_t polls = 0; !esi_fork_is_copy() && neighbour_holds(esi_worker_self(), request); polls++) {
        if (!request.may_wait || es_now_ns() >= end_ns)
            return false;
        if (polls == POLLS_BEFORE_WARNING) {
            esi_enter();
            esi_log_limited(1, ESI_LOG_WARNING, "a process has held the lock %p for 4 s", request.address);
            esi_leave();
        }
        waiter_crash_if_dead(request.address, request.kind);
        esi_worker_note_errno_use(esi_worker_self());
        es_sleep(MIN(polls + 1, PAUSE_MAX_MS));
    }
    return true;
}

/* A stranded process of an earlier node may be reading the pointers, so they are written once. */
void esi_contended_locks_start(void)
{
    if (esi_lock_tries.mutex || locks_are_replaced())
        return;
    timed_mutex = (timed_function *)libc_function("pthread_mutex_clocklock");
    timed_read = (timed_function *)libc_function("pthread_rwlock_clockrdlock");
    timed_write = (timed_function *)libc_function("pthread_rwlock_clockwrlock");
    esi_lock_tries = (struct esi_lock_tries){
        .mutex = (int (*)(pthread_mutex_t *))libc_function("pthread_mutex_trylock"),
        .read = (int (*)(pthread_rwlock_t *))libc_function("pthread_rwlock_tryrdlock"),
        .write = (int (*)(pthread_rwlock_t *))libc_function("pthread_rwlock_trywrlock"),
        .wait_mutex = mutex_wait,
        .wait_rwlock = rwlock_wait,
    };
}
