/* lines/system.c - the calls of libc that wait, read the clock or touch shared memory, on the simulated machine.
 *
 * scripts/moved-lines finds each WRAP here and lets the linker replace that function. */
#include <errno.h>
#include <limits.h>
#include <linux/futex.h>
#include <semaphore.h>
#include <stdarg.h>
#include <sys/epoll.h>
#include <sys/mman.h>
#include <sys/syscall.h>
#include <sys/types.h>
#include <time.h>
#include "machine.h"

#define WRAP(type, name, ...)        \
    type __real_##name(__VA_ARGS__); \
    type __wrap_##name(__VA_ARGS__); \
    type __wrap_##name(__VA_ARGS__)

#define READ(at, size)  caches_access(at, size, false, __builtin_return_address(0))
#define WRITE(at, size) caches_access(at, size, true, __builtin_return_address(0))

enum { NS_PER_MS = 1000000, NS_PER_S = 1000000000 };

static uint64_t system_ns_of(const struct timespec *time)
{
    return (uint64_t)time->tv_sec * NS_PER_S + (uint64_t)time->tv_nsec;
}

/* ---- the machine ---- */

WRAP(int, esi_platform_cores, void)
{
    return MACHINE_CORES_MAX;
}

/* A copy of the work that waits for the others stops its core, and must keep its scheduler. */
WRAP(bool, esi_worker_hand_over, void *worker)
{
    (void)worker;
    return false;
}

void system_pause(void)
{
    machine_spend(PAUSE_NS);
}

WRAP(int, clock_gettime, clockid_t clock, struct timespec *out)
{
    static uint64_t latest_ns; /* the cores' clocks differ a little, and time must not go back */
    (void)clock;
    latest_ns = machine_now_ns > latest_ns ? machine_now_ns : latest_ns;
    *out = (struct timespec){(time_t)(latest_ns / NS_PER_S), (long)(latest_ns % NS_PER_S)};
    return 0;
}

WRAP(ssize_t, getrandom, unsigned char *to, size_t size, unsigned flags)
{
    static uint64_t state;
    (void)flags;
    for (size_t i = 0; i < size; i++) {
        state = state * UINT64_C(6364136223846793005) + 1;
        to[i] = (unsigned char)(state >> 56);
    }
    return (ssize_t)size;
}

/* ---- memory ---- */

WRAP(void *, memcpy, void *to, const void *from, size_t size)
{
    READ(from, size);
    WRITE(to, size);
    return __real_memcpy(to, from, size);
}

WRAP(void *, memmove, void *to, const void *from, size_t size)
{
    READ(from, size);
    WRITE(to, size);
    return __real_memmove(to, from, size);
}

WRAP(void *, memset, void *to, int byte, size_t size)
{
    WRITE(to, size);
    return __real_memset(to, byte, size);
}

WRAP(int, munmap, void *at, size_t size)
{
    caches_forget(at, size);
    return __real_munmap(at, size);
}

WRAP(int, madvise, void *at, size_t size, int advice)
{
    if (advice == MADV_DONTNEED)
        caches_forget(at, size);
    return __real_madvise(at, size, advice);
}

/* ---- threads and locks ---- */

WRAP(int, pthread_create, pthread_t *out, const pthread_attr_t *how, void *(*run)(void *), void *argument)
{
    (void)how;
    *out = machine_start(run, argument);
    return 0;
}

WRAP(int, pthread_once, pthread_once_t *once, void (*run)(void))
{
    READ(once, sizeof *once);
    machine_hold(); /* a second core would wait in the kernel for the first */
    int error = __real_pthread_once(once, run);
    machine_release();
    return error;
}

WRAP(int, pthread_mutex_lock, pthread_mutex_t *mutex)
{
    for (WRITE(mutex, 1); pthread_mutex_trylock(mutex) != 0; WRITE(mutex, 1))
        machine_sleep(mutex, MACHINE_NEVER);
    return 0;
}

WRAP(int, pthread_mutex_unlock, pthread_mutex_t *mutex)
{
    WRITE(mutex, 1);
    machine_wake(mutex, 1);
    return __real_pthread_mutex_unlock(mutex);
}

WRAP(int, pthread_spin_trylock, pthread_spinlock_t *lock)
{
    WRITE(lock, sizeof *lock);
    return __real_pthread_spin_trylock(lock);
}

WRAP(int, pthread_spin_lock, pthread_spinlock_t *lock)
{
    for (WRITE(lock, sizeof *lock); __real_pthread_spin_trylock(lock) != 0; WRITE(lock, sizeof *lock)) {
        /* As glibc does, it only reads while the lock is held. */
        for (int held = *lock; *lock == held; READ(lock, sizeof *lock))
            system_pause();
    }
    return 0;
}

WRAP(int, pthread_spin_unlock, pthread_spinlock_t *lock)
{
    WRITE(lock, sizeof *lock);
    return __real_pthread_spin_unlock(lock);
}

WRAP(int, pthread_cond_timedwait, pthread_cond_t *condition, pthread_mutex_t *mutex,
     const struct timespec *until)
{
    __wrap_pthread_mutex_unlock(mutex);
    bool is_woken = machine_sleep(condition, until ? system_ns_of(until) : MACHINE_NEVER);
    __wrap_pthread_mutex_lock(mutex);
    return is_woken ? 0 : ETIMEDOUT;
}

WRAP(int, pthread_cond_wait, pthread_cond_t *condition, pthread_mutex_t *mutex)
{
    return __wrap_pthread_cond_timedwait(condition, mutex, NULL);
}

WRAP(int, pthread_cond_signal, pthread_cond_t *condition)
{
    machine_wake(condition, 1);
    return 0;
}

WRAP(int, pthread_cond_broadcast, pthread_cond_t *condition)
{
    machine_wake(condition, INT_MAX);
    return 0;
}

WRAP(int, sem_wait, sem_t *semaphore)
{
    while (sem_trywait(semaphore) != 0)
        machine_sleep(semaphore, MACHINE_NEVER);
    return 0;
}

WRAP(int, sem_post, sem_t *semaphore)
{
    WRITE(semaphore, 1);
    machine_wake(semaphore, 1);
    return __real_sem_post(semaphore);
}

/* ---- sleeping ---- */

WRAP(int, sched_yield, void)
{
    machine_spend(SYSTEM_CALL_NS);
    return 0;
}

WRAP(int, nanosleep, const struct timespec *time, struct timespec *left)
{
    (void)left;
    machine_sleep(time, machine_now_ns + system_ns_of(time));
    return 0;
}

/* The two operations that platform/park.c uses. */
static long system_futex(const uint32_t *word, int operation, uint32_t value, const struct timespec *until)
{
    machine_spend(SYSTEM_CALL_NS);
    if (operation == FUTEX_WAKE_PRIVATE) {
        machine_wake(word, (int)value);
        return 0;
    }
    if (operation != FUTEX_WAIT_BITSET_PRIVATE)
        machine_fail("system.c does not know this operation of a futex");
    if (*word != value || machine_sleep(word, until ? system_ns_of(until) : MACHINE_NEVER))
        return 0;
    errno = ETIMEDOUT;
    return -1;
}

static const char event_key;

void system_announce_event(void)
{
    machine_wake(&event_key, INT_MAX);
}

/* The poller's interrupt is a write(). */
WRAP(ssize_t, write, int fd, const void *bytes, size_t size)
{
    machine_spend(SYSTEM_CALL_NS);
    system_announce_event();
    return __real_write(fd, bytes, size);
}

static int system_epoll(int fd, struct epoll_event *events, int most, const struct timespec *left)
{
    uint64_t deadline_ns = left ? machine_now_ns + system_ns_of(left) : MACHINE_NEVER;
    int count;
    machine_spend(SYSTEM_CALL_NS);
    do
        count = epoll_pwait(fd, events, most, 0, NULL);
    while (count == 0 && machine_sleep(&event_key, deadline_ns));
    return count;
}

WRAP(int, epoll_wait, int fd, struct epoll_event *events, int most, int time_ms)
{
    struct timespec left = {time_ms / 1000, (long)(time_ms % 1000) * NS_PER_MS};
    return system_epoll(fd, events, most, time_ms < 0 ? NULL : &left);
}

WRAP(long, syscall, long number, ...)
{
    long a[6];
    va_list arguments;
    va_start(arguments, number);
    for (int i = 0; i < 6; i++)
        a[i] = va_arg(arguments, long);
    va_end(arguments);
    if (number == SYS_futex)
        return system_futex((uint32_t *)a[0], (int)a[1], (uint32_t)a[2], (struct timespec *)a[3]);
    if (number == SYS_epoll_pwait2)
        return system_epoll((int)a[0], (struct epoll_event *)a[1], (int)a[2], (struct timespec *)a[3]);
    if (number == SYS_tgkill)
        machine_fail("the watchdog sends a signal, which the simulated machine cannot deliver");
    return __real_syscall(number, a[0], a[1], a[2], a[3], a[4], a[5]);
}
