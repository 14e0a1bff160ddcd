/* tests/boundary/boundary.h - orders the steps of processes that block their threads.
 *
 * With one scheduler a new process runs in the thread of the one before it. On a loaded machine the watchdog
 * may change that thread at any time. A test then proves less, but does not fail. */
#ifndef TESTS_BOUNDARY_BOUNDARY_H
#define TESTS_BOUNDARY_BOUNDARY_H

#include <linux/futex.h>
#include <sys/syscall.h>
#include <engset.h>
#include "story.h"
#include "real_node.h"

#define COUNT_OF(array) (sizeof(array) / sizeof *(array))

/* A story on a real node with these fields of es_options. */
#define NODE_STORY(name, ...)                        \
    static void name##_player(void (*body)(void))    \
    {                                                \
        play_with(body, &(es_options){__VA_ARGS__}); \
    }                                                \
    STORY_WITH(name, 1, "", name##_player)
#define SERIAL_STORY(name) NODE_STORY(name, .schedulers = 1)

/* A serial story in which the runtime must see the program's own calls of pthreads. */
#define PTHREAD_STORY(name) STORY_WITH(name, 1, "", play_with_pthreads)

static inline void play_with_pthreads(void (*body)(void))
{
    if (ESI_TSAN)
        skip_since("ThreadSanitizer defines these functions of libc in the "
                   "program");
    play_with(body, &(es_options){.schedulers = 1});
}

/* Lets other processes run until the condition holds. */
#define EXPECT_SOON(...)                                                      \
    do {                                                                      \
        const int64_t until_ns = es_deadline_in_ms(STORY_PATIENCE_MS);        \
        bool holds;                                                           \
        for (es_yield(); !(holds = (__VA_ARGS__)) && es_now_ns() < until_ns;) \
            es_sleep(1);                                                      \
        story_expect(holds, #__VA_ARGS__, __FILE__, __LINE__);                \
    } while (0)

/* ---- processes ---- */

static inline bool is_waiting(es_pid pid)
{
    es_info info;
    return es_process_info(pid, &info) && info.state == ES_STATE_WAITING;
}

static inline es_pid start_waiting(void (*function)(void))
{
    const es_pid pid = es_spawn(function);
    EXPECT_SOON(is_waiting(pid));
    return pid;
}

static inline void waits_for_go(void)
{
    EXPECT(got_within(go, ES_INFINITY));
}

static inline void expect_killed(es_pid pid)
{
    const es_ref monitor = es_monitor(pid);
    es_send_exit(pid, es_am_kill);
    EXPECT(got_down(monitor, pid, es_am_killed));
}

/* Runs `function` as a process, and waits for its end. */
#define ends_with(function, reason)                                      \
    __extension__({                                                      \
        es_ref its_monitor;                                              \
        const es_pid its_pid = es_spawn_monitor(&its_monitor, function); \
        got_down(its_monitor, its_pid, reason);                          \
    })

static inline void faults(void)
{
    enum { UNMAPPED = 64 };
    volatile char *volatile address = (char *)UNMAPPED;
    *address = 1;
}

/* ---- events for which a thread waits in the kernel, unseen by the runtime ---- */

static inline void event_post(_Atomic(int) *count)
{
    ++*count;
    syscall(SYS_futex, count, FUTEX_WAKE_PRIVATE, INT32_MAX);
}

static inline void event_await(_Atomic(int) *count, int wanted)
{
    for (int seen = *count; seen < wanted; seen = *count)
        syscall(SYS_futex, count, FUTEX_WAIT_PRIVATE, seen, NULL);
}

#endif
