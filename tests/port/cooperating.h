/* tests/port/cooperating.h - what the tests of es_cooperate() share. */
#ifndef TESTS_PORT_COOPERATING_H
#define TESTS_PORT_COOPERATING_H

#include <errno.h>
#include <engset.h>
#include "waiting.h"
#include "waiting_library.h"
#include "real_node.h"

#define LIB (*library_plain())

/* The two ends of a blocking stream: the library's, and the test's. */
static int pair[2];

static inline int name_libraries(void **state)
{
    (void)state;
    if (!library_local()) /* the linker leaves out a library that is not called */
        return 1;
    return es_cooperate("libwaiting_plain") != ES_OK || es_cooperate("libwaiting_local.so") != ES_OK;
}

static inline void pair_open(void)
{
    EXPECT(socketpair(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC, 0, pair) == 0);
    EXPECT(es_own_fd(pair[0]) == ES_OK);
    EXPECT(es_own_fd(pair[1]) == ES_OK);
}

static inline void pair_answer(void)
{
    EXPECT(write(pair[1], "x", 1) == 1);
}

static inline void socket_limit(int fd, int option, int time_ms)
{
    const struct timeval limit = {.tv_usec = time_ms * 1000L};
    EXPECT(setsockopt(fd, SOL_SOCKET, option, &limit, sizeof limit) == 0);
}

static inline es_state state_of(es_pid pid)
{
    es_info info = {0};
    EXPECT(es_process_info(pid, &info));
    return info.state;
}

/* Returns when `pid` waits without a thread. */
static inline void expect_waiting(es_pid pid)
{
    es_info info = {0};
    const int64_t deadline_ns = soon();
    while (es_process_info(pid, &info) && info.state != ES_STATE_WAITING && es_now_ns() < deadline_ns)
        es_yield();
    EXPECT(info.state == ES_STATE_WAITING);
}

static inline es_pid start_waiting(void (*function)(void))
{
    const es_pid pid = es_spawn(function);
    expect_waiting(pid);
    return pid;
}

/* With one scheduler, a process that has blocked its thread is RUNNING while another one runs. */
#define LIBRARY_STORY(name) STORY_WITH(name, 1, "", play_on_one_scheduler)

#endif
