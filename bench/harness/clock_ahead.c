/* clock_ahead.c - keeps the watchdog out of the instruction counts. */
#include <sys/syscall.h>
#include <time.h>
#include <unistd.h>

/* Replaces libc's with a clock that is a day ahead, so that the watchdog sleeps through the run. Its ticks, and the
 * turns that they end, would make a count depend on the speed of callgrind. No path waits for a timer. */
__attribute__((visibility("default"))) int clock_gettime(clockid_t clock, struct timespec *now)
{
    const int status = (int)syscall(SYS_clock_gettime, clock, now);
    now->tv_sec += 86400;
    return status;
}
