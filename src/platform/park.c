/* platform/park.c - a permit and a sleeping thread in one futex word.
 *
 *   at the same time       wake   wait
 *   wake (any thread)      yes    yes
 *   wait (one thread)      yes    no
 *
 * I1  `state` is NONE (no permit, no thread sleeps), PERMIT, or SLEEPING (no permit, the waiter sleeps or
 *     is about to).
 * I2  Only the waiter writes NONE and SLEEPING; only wakers write PERMIT.
 * I3  The kernel puts the waiter to sleep only while `state` is SLEEPING, and a waker that replaces
 *     SLEEPING wakes it. So no wake-up is lost between the check and the sleep. */
#include "platform/park.h"

#include <errno.h>
#include <linux/futex.h>
#include <sys/prctl.h>
#include <sys/syscall.h>
#include <time.h>
#include <unistd.h>
#include "platform/clock.h"
#include "platform/platform.h"

enum { NONE, PERMIT, SLEEPING };

void esi_park_init(struct esi_park *park)
{
    atomic_init(&park->state, NONE);
}

/* Sleeps while `state` is SLEEPING; may return early. False: the deadline is over. */
static bool park_sleep_until(struct esi_park *park, uint64_t deadline_ns)
{
    struct timespec until = {.tv_sec = (time_t)(deadline_ns / ESI_NS_PER_S),
                             .tv_nsec = (long)(deadline_ns % ESI_NS_PER_S)};
    /* FUTEX_WAIT_BITSET takes an absolute time of CLOCK_MONOTONIC. */
    long failed = syscall(SYS_futex, &park->state, FUTEX_WAIT_BITSET_PRIVATE, SLEEPING,
                          deadline_ns == ESI_NO_DEADLINE ? NULL : &until, NULL, FUTEX_BITSET_MATCH_ANY);
    return !(failed && errno == ETIMEDOUT);
}

/* Takes the permit if there is one. */
static bool park_take(struct esi_park *park)
{
    uint32_t permit = PERMIT;
    /* Takes effect when it succeeds. acquire: pairs with the release in esi_park_wake(), so the waiter sees
     * what the waker wrote. relaxed on failure: nothing was taken. */
    return atomic_compare_exchange_strong_explicit(&park->state, &permit, NONE, memory_order_acquire,
                                                   memory_order_relaxed);
}

/* Announces that the waiter is about to sleep. False: there is a permit. */
static bool announce_sleep(struct esi_park *park)
{
    uint32_t none = NONE;
    /* relaxed: the waiter publishes no data to wakers here. It checks its condition after the wake-up, or
     * before with a memory order of its own. A later waker finds SLEEPING because both exchange one word. */
    return atomic_compare_exchange_strong_explicit(&park->state, &none, SLEEPING, memory_order_relaxed,
                                                   memory_order_relaxed);
}

bool esi_park_wait(struct esi_park *park, uint64_t deadline_ns)
{
    if (park_take(park))
        return true;
    if (esi_platform_is_sim() || deadline_ns == 0)
        return false;
    if (!announce_sleep(park))
        return park_take(park); /* only a permit can be the reason */
    int before = errno;
    bool in_time = true;
    bool taken = false;
    while (in_time && !(taken = park_take(park)))
        in_time = park_sleep_until(park, deadline_ns);
    errno = before;
    if (taken)
        return true;
    /* The deadline is over. Takes effect: takes a permit that came meanwhile, or else cancels the sleep.
     * acquire: as in park_take(). */
    return atomic_exchange_explicit(&park->state, NONE, memory_order_acquire) == PERMIT;
}

void esi_park_wake(struct esi_park *park)
{
    /* Takes effect here. release: pairs with the acquire of the wait that takes the permit. A wake that finds
     * a permit continues its release sequence, because an exchange reads what it replaces. */
    if (atomic_exchange_explicit(&park->state, PERMIT, memory_order_release) != SLEEPING)
        return;
    int before = errno;
    (void)syscall(SYS_futex, &park->state, FUTEX_WAKE_PRIVATE, 1); /* only a bad address fails */
    errno = before;
}

/* No slots: the OS process uses the kernel's global table, which is large. */
void esi_park_grow_table(int slots)
{
    enum { FUTEX_HASH = 78, SET_SLOTS = 1, GET_SLOTS = 2 }; /* PR_FUTEX_HASH of newer headers */
    const int present = prctl(FUTEX_HASH, (long)GET_SLOTS, 0L, 0L, 0L);
    if (present > 0 && present < slots)
        (void)prctl(FUTEX_HASH, (long)SET_SLOTS, (long)slots, 0L, 0L); /* a refusal only costs time */
}
