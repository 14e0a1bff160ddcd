/* tests/support/crash_sweep.h - plays a story once for each call of the runtime at which a process can crash.
 *
 * The calls are those that any process but the story's own makes between begin_crashes() and end_crashes().
 * One of them crashes in each world. */
#ifndef TESTS_SUPPORT_CRASH_SWEEP_H
#define TESTS_SUPPORT_CRASH_SWEEP_H

#include <engset/simulate.h>
#include <stdio.h>
#include "proc/schedule/schedule.h"
#include "story.h"

enum { CRASHES_FROM_MS = 1000, CRASHES_MS = 100 };

static uint64_t crash_sweep_from_ns;

static inline void crash_sweep_first(void *unused)
{
    crash_sweep_from_ns = esi_deadline_in_ms(CRASHES_FROM_MS);
    story_first(unused);
}

/* Call it before the story has waited for CRASHES_FROM_MS. */
static inline void begin_crashes(void)
{
    es_sleep(esi_ms_until(crash_sweep_from_ns));
}

static inline void end_crashes(void)
{
    es_sleep(CRASHES_MS);
}

/* Returns the trace of the world in which call number `call` crashes; 0: none does. */
static inline uint64_t play_with_crash(void (*body)(void), int call)
{
    char strike[32] = "";
    uint64_t trace = 0;
    const es_simulation how = {.faults_from_ms = CRASHES_FROM_MS, .faults_ms = CRASHES_MS, .trace = &trace};
    if (call > 0)
        snprintf(strike, sizeof strike, "crash@%d", call);
    setenv("ES_SIM_STRIKES", strike, 1);
    story_begin(body);
    const int status = es_simulate(crash_sweep_first, NULL, &how);
    unsetenv("ES_SIM_STRIKES");
    story_check(status, call > 0 ? strike : "no crash", 1);
    return trace;
}

/* A crash changes the trace, so an unchanged trace shows that the sweep is past the last call. */
static inline void play_with_each_crash(void (*body)(void))
{
    const uint64_t plain_trace = play_with_crash(body, 0);
    int call = 1;
    while (play_with_crash(body, call) != plain_trace)
        call++;
    assert_int_not_equal(call, 1);
}

#define CRASH_STORY(name) STORY_WITH(name, 1, "", play_with_each_crash)

#endif
