/* sleep.c - the sleeps of code that cooperates. A kill interrupts them. */
#include <unistd.h>
#include "port/cooperate/wait.h"

/* Returns 0 or EINTR. */
static int sleep_for(const struct timespec *duration, struct timespec *left)
{
    struct esi_waiting waiting = {.until_ns = esi_cooperate_until(duration)};
    enum esi_waited waited = ESI_WAITED_RETRY;
    while (waited == ESI_WAITED_RETRY)
        waited = esi_cooperate_wait(&waiting);
    if (waited == ESI_WAITED_BLOCK)
        return esi_libc.clock_nanosleep(CLOCK_MONOTONIC, 0, duration, left);
    if (waited == ESI_WAITED_TIMEOUT)
        return 0;
    if (left)
        *left = esi_cooperate_left(waiting.until_ns);
    return EINTR;
}

/* A clock that is set meanwhile does not shorten the sleep. */
static int sleep_until(clockid_t clock, const struct timespec *end)
{
    for (struct timespec now;;) {
        clock_gettime(clock, &now);
        const bool borrows = end->tv_nsec < now.tv_nsec;
        const struct timespec duration = {end->tv_sec - now.tv_sec - borrows,
                                          end->tv_nsec - now.tv_nsec + (borrows ? (long)ESI_NS_PER_S : 0)};
        if (duration.tv_sec < 0)
            return 0;
        if (sleep_for(&duration, NULL) != 0)
            return EINTR;
    }
}

static int sleep_clock_nanosleep(clockid_t clock, int flags, const struct timespec *time,
                                 struct timespec *left)
{
    const bool is_wall_time = clock == CLOCK_MONOTONIC || clock == CLOCK_REALTIME || clock == CLOCK_BOOTTIME;
    const enum esi_library_mode mode = esi_cooperate_begin(-1);
    if (mode == ESI_LIBRARY_BLOCKS || !is_wall_time || !time || !esi_duration_is_valid(time))
        return esi_libc.clock_nanosleep(clock, flags, time, left);
    return flags & TIMER_ABSTIME ? sleep_until(clock, time) : sleep_for(time, left);
}

static int sleep_nanosleep(const struct timespec *duration, struct timespec *left)
{
    const int code = sleep_clock_nanosleep(CLOCK_REALTIME, 0, duration, left);
    return code ? esi_cooperate_fail(code) : 0;
}

static int sleep_usleep(useconds_t time_us)
{
    return sleep_nanosleep(&(struct timespec){time_us / 1000000, (long)(time_us % 1000000) * 1000}, NULL);
}

static unsigned sleep_sleep(unsigned time_s)
{
    struct timespec left = {0};
    return sleep_nanosleep(&(struct timespec){time_s, 0}, &left) == 0 ? 0 : (unsigned)left.tv_sec;
}

static const struct esi_import sleep_rows[] = {
    ESI_COOPERATE_ROW(clock_nanosleep, sleep_clock_nanosleep),
    ESI_COOPERATE_ROW(nanosleep, sleep_nanosleep),
    ESI_COOPERATE_ROW(usleep, sleep_usleep),
    ESI_COOPERATE_ROW(sleep, sleep_sleep),
    {.name = NULL},
};

const struct esi_layer esi_sleep_layer = {
    .purpose = "blocks only the process, not its thread",
    .scope = ESI_SCOPE_COOPERATING,
    .rows = sleep_rows,
};
