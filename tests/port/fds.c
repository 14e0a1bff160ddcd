/* fds.c - proves es_wait_fds(). */
#include <fcntl.h>
#include <poll.h>
#include <sys/socket.h>
#include <unistd.h>
#include "proc/node/node.h"
#include "waiting.h"

/* When such a number is closed, no file that the watchdog opens gets it. */
enum { HIGH_FD = 50 };

static int first[2], second[2];
static struct pollfd fds[4];
static _Atomic(int64_t) result;

static void pairs_open(void)
{
    EXPECT(socketpair(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC, 0, first) == 0);
    EXPECT(socketpair(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC, 0, second) == 0);
    const int low = first[0];
    first[0] = fcntl(low, F_DUPFD_CLOEXEC, HIGH_FD);
    close(low);
    for (int i = 0; i < 2; i++) {
        EXPECT(es_own_fd(first[i]) == ES_OK);
        EXPECT(es_own_fd(second[i]) == ES_OK);
    }
    fds[0] = (struct pollfd){first[0], POLLIN, -1};
    fds[1] = (struct pollfd){-1, 0, -1};
    fds[2] = fds[3] = (struct pollfd){second[0], POLLIN, -1};
}

static void waits_for_all(void)
{
    result = es_wait_fds(fds, 4, ES_INFINITY);
}

static es_pid waiter_start(void)
{
    pairs_open();
    result = 0;
    const es_pid pid = es_spawn(waits_for_all);
    until_it_waits(pid);
    return pid;
}

STORY(the_descriptor_that_becomes_ready_is_marked_in_each_of_its_entries, "")
{
    const es_pid pid = waiter_start();
    EXPECT(write(second[1], "x", 1) == 1);
    wait_for_end(pid);
    EXPECT(result == 2);
    EXPECT(fds[0].revents == 0);
    EXPECT(fds[1].revents == 0);
    EXPECT(fds[2].revents == POLLIN);
    EXPECT(fds[3].revents == POLLIN);
    EXPECT(atomic_load(&esi_node.polled) == 0);
}

STORY(a_descriptor_that_is_closed_meanwhile_is_invalid_although_its_number_is_in_use_again, "")
{
    const es_pid pid = waiter_start();
    EXPECT(es_suspend(pid) == ES_OK);
    EXPECT(es_close(first[0]) == ES_OK);
    EXPECT(dup2(second[0], first[0]) == first[0]);
    EXPECT(es_resume(pid) == ES_OK);
    wait_for_end(pid);
    EXPECT(result == 1);
    EXPECT(fds[0].revents == POLLNVAL);
    close(first[0]);
}

STORY(a_process_that_is_killed_leaves_all_descriptors, "")
{
    const es_pid pid = waiter_start();
    es_send_exit(pid, es_am_kill);
    wait_for_end(pid);
    EXPECT(result == 0);
    EXPECT(atomic_load(&esi_node.polled) == 0);
}

STORY(the_deadline_holds_and_wrong_events_are_refused, "")
{
    pairs_open();
    const int64_t deadline_ns = in_ms(5);
    EXPECT(es_wait_fds(fds, 4, deadline_ns) == ES_ETIMEOUT);
    EXPECT(es_now_ns() >= deadline_ns);
    EXPECT(es_wait_fds(NULL, 0, in_ms(1)) == ES_ETIMEOUT);
    fds[2].events = POLLOUT;
    EXPECT(es_wait_fds(fds, 4, 0) == 1);
    fds[2].events = POLLRDHUP;
    EXPECT(es_wait_fds(fds, 4, 0) == ES_EINVAL);
    EXPECT(detail_says("POLLIN, POLLOUT or both"));
    EXPECT(es_wait_fds(&(struct pollfd){.fd = 0}, 1, 0) == ES_EINVAL);
}
