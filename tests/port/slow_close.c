/* slow_close.c - proves that other processes run while the last close of a terminal waits for its output.
 * A pseudo-terminal never waits, so the test makes close() wait as it does on a serial line. */
#include <poll.h>
#include <pty.h>
#include <stdatomic.h>
#include <unistd.h>
#include "bounds.h"
#include "expect.h"
#include "real_node.h"

static _Atomic(int) master = -1;
static _Atomic(bool) is_draining, is_drained, has_given_up;

int __real_close(int fd);
int __wrap_close(int fd);

static bool line_is_closed(void)
{
    struct pollfd peer = {.fd = master};
    return poll(&peer, 1, 0) > 0;
}

int __wrap_close(int fd)
{
    const int result = __real_close(fd);
    if (!line_is_closed() || atomic_exchange(&is_draining, true))
        return result;
    for (int waited_ms = 0; !is_drained && !has_given_up; waited_ms++) {
        has_given_up = waited_ms > STORY_PATIENCE_MS;
        usleep(1000);
    }
    return result;
}

static void uses_a_line(es_term closes_itself)
{
    int peer, line;
    EXPECT_INT(openpty(&peer, &line, NULL, NULL, NULL), 0);
    EXPECT_INT(es_own_fd(line), ES_OK);
    master = peer;
    if (es_is(closes_itself, es_am_true))
        EXPECT_INT(es_close(line), ES_OK);
}

STORY_WITH(other_processes_run_during_the_last_close_of_a_line, 1, "", play_on_one_scheduler)
{
    for (int i = 0; i < 2; i++) {
        is_draining = is_drained = false;
        const es_pid user = es_spawn(uses_a_line, i == 0 ? es_am_true : es_am_false);
        REPEAT_UNTIL(is_draining, es_sleep(1));
        EXPECT(!has_given_up);
        is_drained = true;
        EXPECT_GONE(user);
        close(atomic_exchange(&master, -1));
    }
}
