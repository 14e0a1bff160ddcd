/* tests/port/asker.h - a process that reads a byte, and the checks whether it waits or blocks its thread. */
#ifndef TESTS_PORT_ASKER_H
#define TESTS_PORT_ASKER_H

#include "cooperating.h"
#include "procfs.h"

static int (*volatile asking)(int fd);
static _Atomic(int) answer, thread_before, thread_after;
static _Atomic(bool) has_begun, has_returned;

static inline void asks(void)
{
    thread_before = gettid();
    has_begun = true;
    answer = asking(pair[0]);
    thread_after = gettid();
    has_returned = true;
}

static inline void asker_prepare(int (*function)(int fd))
{
    asking = function;
    has_begun = has_returned = false;
    answer = -2;
    pair_open();
}

static inline void expect_it_waits(int (*function)(int fd))
{
    asker_prepare(function);
    const es_pid pid = start_waiting(asks);
    pair_answer();
    wait_for_end(pid);
    EXPECT(answer == 0);
}

/* Is the thread asleep in the kernel? */
static inline bool thread_sleeps(int tid)
{
    const char state = procfs_stat_of(tid).state;
    EXPECT(tid != 0);
    EXPECT(state != 0);
    return state == 'S';
}

static inline void expect_it_blocks(int (*function)(int fd))
{
    asker_prepare(function);
    const es_pid pid = es_spawn(asks);
    while (!has_begun || state_of(pid) == ES_STATE_RUNNABLE ||
           (state_of(pid) == ES_STATE_RUNNING && !thread_sleeps(thread_before)))
        es_yield();
    EXPECT(state_of(pid) != ES_STATE_WAITING);
    pair_answer();
    wait_for_end(pid);
    EXPECT(answer == 0);
    EXPECT(thread_after == thread_before);
}

#endif
