/* cooperate_callers.c - what redirected calls leave behind, and callers that meet at one descriptor. */
#include <netinet/in.h>
#include <poll.h>
#include <sys/epoll.h>
#include <sys/select.h>
#include <sys/un.h>
#include "cooperating.h"
#include "expect.h"
#include "leftovers.h"

ES_COOPERATE;

#define EXPECT_ERRNO(call, code) EXPECT_INT((call) < 0 ? errno : 0, code)

static int owned(int fd)
{
    EXPECT_INT(es_own_fd(fd), ES_OK);
    return fd;
}

static void kill_and_wait(es_pid pid)
{
    es_send_exit(pid, es_am_kill);
    wait_for_end(pid);
}

/* ---- connections ---- */

static struct sockaddr_storage address;
static socklen_t address_size;
static int server, client;

/* The kernel chooses the port or the name. The server does not yet listen. */
static void sockets_open(sa_family_t family)
{
    const struct sockaddr_in local = {.sin_family = family, .sin_addr.s_addr = htonl(INADDR_LOOPBACK)};
    server = owned(socket(family, SOCK_STREAM, 0));
    client = owned(socket(family, SOCK_STREAM, 0));
    address_size = sizeof address;
    EXPECT_ERRNO(
        bind(server, (const struct sockaddr *)&local, family == AF_UNIX ? sizeof family : sizeof local), 0);
    EXPECT_ERRNO(getsockname(server, (struct sockaddr *)&address, &address_size), 0);
}

static int connect_to_server(int fd)
{
    return connect(fd, (struct sockaddr *)&address, address_size);
}

static void is_refused(void)
{
    EXPECT_ERRNO(connect(client, (struct sockaddr *)&address, 1), EINVAL);
    EXPECT_ERRNO(connect_to_server(client), ECONNREFUSED);
    EXPECT_ERRNO(accept(server, NULL, NULL), EINVAL);
}

static void accepts_in_vain(void)
{
    EXPECT_ERRNO(accept(server, NULL, NULL), EAGAIN);
}

static void finds_the_queue_full(void)
{
    EXPECT_ERRNO(connect_to_server(client), EAGAIN);
}

LIBRARY_STORY(connections_that_fail_leave_nothing)
{
    sockets_open(AF_INET);
    EXPECT_LEAVES_NOTHING(is_refused);
    sockets_open(AF_UNIX);
    EXPECT_LEAVES_NOTHING(is_refused);
    socket_limit(server, SO_RCVTIMEO, 1);
    socket_limit(client, SO_SNDTIMEO, 1);
    EXPECT_ERRNO(listen(server, 0), 0);
    EXPECT_LEAVES_NOTHING(accepts_in_vain);
    EXPECT_ERRNO(connect_to_server(owned(socket(AF_UNIX, SOCK_STREAM, 0))), 0);
    EXPECT_LEAVES_NOTHING(finds_the_queue_full);
}

/* ---- waits for input ---- */

static enum way { POLL, SELECT, EPOLL, PEEK, WAYS } way;
static int epoll_fd;

static void input_open(void)
{
    pair_open();
    epoll_fd = owned(epoll_create1(0));
    EXPECT_ERRNO(epoll_ctl(epoll_fd, EPOLL_CTL_ADD, pair[0], &(struct epoll_event){.events = EPOLLIN}), 0);
}

/* Returns 1 if there is input, and 0 after the timeout. */
static int input_await(int timeout_ms)
{
    struct timeval limit = {timeout_ms / 1000, timeout_ms % 1000 * 1000L};
    if (way == POLL)
        return poll(&(struct pollfd){.fd = pair[0], .events = POLLIN}, 1, timeout_ms);
    if (way == EPOLL)
        return epoll_wait(epoll_fd, &(struct epoll_event){0}, 1, timeout_ms);
    if (way == SELECT) {
        fd_set set = {0};
        FD_SET(pair[0], &set);
        return select(pair[0] + 1, &set, NULL, NULL, &limit);
    }
    EXPECT_ERRNO(setsockopt(pair[0], SOL_SOCKET, SO_RCVTIMEO, &limit, sizeof limit), 0);
    const int count = (int)recv(pair[0], &(char){0}, 1, MSG_PEEK);
    return count < 0 && errno == EAGAIN ? 0 : count;
}

static _Atomic(int) woken_count;

/* Its timeout is beyond the patience of the story. */
static void awaits_input(void)
{
    if (input_await(10 * STORY_PATIENCE_MS) == 1)
        woken_count++;
}

static void expect_end(es_pid pid)
{
    const es_ref monitor = es_monitor(pid);
    EXPECT(got_down(monitor, pid, ES_ANY));
}

static void gives_up_beside_patient_callers(void)
{
    if (story_notes.failures)
        return;
    const es_pid first = start_waiting(awaits_input);
    const es_pid killed = start_waiting(awaits_input);
    const es_pid last = start_waiting(awaits_input);
    EXPECT_INT(input_await(1), 0);
    kill_and_wait(killed);
    woken_count = 0;
    pair_answer();
    expect_end(first);
    expect_end(last);
    EXPECT_INT(woken_count, 2);
    EXPECT_INT(read(pair[0], &(char){0}, 1), 1);
}

LIBRARY_STORY(a_caller_that_gives_up_or_is_killed_disturbs_no_other_and_leaves_nothing)
{
    for (way = 0; way < WAYS; way++) {
        input_open();
        EXPECT_LEAVES_NOTHING(gives_up_beside_patient_callers);
    }
}

/* ---- pipes ---- */

static int read_end, write_end;

static void reads_a_byte(void)
{
    EXPECT_INT(read(read_end, &(char){0}, 1), 1);
}

static void two_read_a_closed_descriptor(void)
{
    if (story_notes.failures)
        return;
    read_end = dup(write_end);
    const es_pid first = start_waiting(reads_a_byte);
    const es_pid second = start_waiting(reads_a_byte);
    close(read_end);
    EXPECT_INT(write(write_end, "xy", 2), 2);
    expect_end(first);
    expect_end(second);
}

/* The runtime opens a named pipe again for each try, and duplicates a descriptor that is closed in a wait. */
LIBRARY_STORY(readers_of_a_named_pipe_keep_their_file_and_leave_no_descriptor)
{
    char folder[] = "/tmp/engset-fifo-XXXXXX", path[sizeof folder + sizeof "/fifo"];
    EXPECT(mkdtemp(folder));
    snprintf(path, sizeof path, "%s/fifo", folder);
    EXPECT_ERRNO(mkfifo(path, 0600), 0);
    write_end = owned(open(path, O_RDWR));
    EXPECT_ERRNO(unlink(path), 0);
    EXPECT_ERRNO(rmdir(folder), 0);
    EXPECT_LEAVES_NOTHING(two_read_a_closed_descriptor);
}
