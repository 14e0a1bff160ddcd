/* tests/support/test_clock.h - lets a test stop and set the clock of a node with real threads. The time must not
 * get ahead of the kernel's. One file of a program may include this. */
#ifndef TESTS_SUPPORT_TEST_CLOCK_H
#define TESTS_SUPPORT_TEST_CLOCK_H

#include <stdatomic.h>
#include <sys/syscall.h>
#include <time.h>
#include <unistd.h>
#include "platform/clock.h"

static _Atomic(int64_t) test_clock_ns; /* 0: the kernel's clock holds */

/* The library calls this, too. A reading takes a nanosecond, so that a loop that waits for a time ends. */
int clock_gettime(clockid_t clock, struct timespec *out)
{
    int64_t now_ns = clock == CLOCK_MONOTONIC ? test_clock_ns : 0;
    /* An increment could follow the test's store of 0, and stop the clock again at 1 ns. */
    while (now_ns && !atomic_compare_exchange_weak(&test_clock_ns, &now_ns, now_ns + 1))
        continue;
    if (!now_ns)
        return (int)syscall(SYS_clock_gettime, clock, out);
    *out = (struct timespec){now_ns / ESI_NS_PER_S, now_ns % ESI_NS_PER_S};
    return 0;
}

#endif
