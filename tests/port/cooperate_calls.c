/* cooperate_calls.c - proves that each call of a named library waits without a thread, and does what libc's does. */
#include <fcntl.h>
#include <netinet/in.h>
#include <sys/eventfd.h>
#include <sys/un.h>
#include "cooperating.h"

enum { BIG_BYTES = 1 << 20, LIMIT_MS = 20 };

static char sent[BIG_BYTES], arrived[BIG_BYTES];
static int other_pair[2];

static void expect_woken(void (*function)(void))
{
    pair_open();
    const es_pid pid = start_waiting(function);
    pair_answer();
    wait_for_end(pid);
}

/* The call fails with `code`, or returns 0 if that is 0, and not before the limit. */
#define EXPECT_TIMEOUT(call, code)              \
    do {                                        \
        const int64_t end_ns = in_ms(LIMIT_MS); \
        EXPECT((call) == ((code) ? -1 : 0));    \
        EXPECT(!(code) || errno == (code));     \
        EXPECT(es_now_ns() >= end_ns);          \
    } while (0)

/* ---- reads ---- */

static void reads(void)
{
    errno = EDOM;
    EXPECT(LIB.read(pair[0], arrived, 10) == 1);
    EXPECT(errno == EDOM);
}

static void reads_a_vector(void)
{
    EXPECT(LIB.readv(pair[0], (struct iovec[]){{arrived, 0}, {arrived, 10}}, 2) == 1);
}

static void peeks(void)
{
    EXPECT(LIB.recv(pair[0], arrived, 10, MSG_PEEK) == 1);
    EXPECT(LIB.recv(pair[0], arrived, 10, 0) == 1);
}

LIBRARY_STORY(a_read_returns_what_has_come)
{
    expect_woken(reads);
    expect_woken(reads_a_vector);
    expect_woken(peeks);
}

LIBRARY_STORY(a_read_that_would_not_block_does_not_wait)
{
    pair_open();
    EXPECT(LIB.recv(pair[0], arrived, 1, MSG_DONTWAIT) == -1 && errno == EAGAIN);
    EXPECT(LIB.read(pair[0], arrived, 0) == 0);
    EXPECT(LIB.read(-1, arrived, 1) == -1 && errno == EBADF);
    EXPECT(fcntl(pair[0], F_SETFL, O_NONBLOCK) == 0);
    EXPECT(LIB.read(pair[0], arrived, 1) == -1 && errno == EAGAIN);
    EXPECT(fcntl(pair[0], F_SETFL, 0) == 0);
    EXPECT(shutdown(pair[1], SHUT_WR) == 0);
    EXPECT(LIB.read(pair[0], arrived, 1) == 0);
    const int file = open("/proc/self/exe", O_RDONLY | O_CLOEXEC);
    EXPECT(LIB.read(file, arrived, 4) == 4 && memcmp(arrived, "\177ELF", 4) == 0);
    close(file);
}

static void receives_a_datagram(void)
{
    struct sockaddr_storage from;
    socklen_t size = sizeof from;
    EXPECT(LIB.recvfrom(pair[0], arrived, 10, MSG_WAITALL, (struct sockaddr *)&from, &size) == 3);
    EXPECT(size == sizeof(struct sockaddr_in));
    EXPECT(from.ss_family == AF_INET);
}

static int bound_socket(int type, struct sockaddr_in *address)
{
    socklen_t size = sizeof *address;
    *address = (struct sockaddr_in){.sin_family = AF_INET, .sin_addr.s_addr = htonl(INADDR_LOOPBACK)};
    const int fd = socket(AF_INET, type | SOCK_CLOEXEC, 0);
    EXPECT(es_own_fd(fd) == ES_OK);
    EXPECT(bind(fd, (struct sockaddr *)address, size) == 0);
    EXPECT(getsockname(fd, (struct sockaddr *)address, &size) == 0);
    return fd;
}

LIBRARY_STORY(a_datagram_comes_alone_and_with_its_sender)
{
    struct sockaddr_in to, from;
    pair[0] = bound_socket(SOCK_DGRAM, &to);
    pair[1] = bound_socket(SOCK_DGRAM, &from);
    const es_pid pid = start_waiting(receives_a_datagram);
    EXPECT(LIB.sendto(pair[1], "abc", 3, 0, (struct sockaddr *)&to, sizeof to) == 3);
    wait_for_end(pid);
}

static void reads_a_counter(void)
{
    uint64_t count = 0;
    EXPECT(LIB.read(pair[0], &count, sizeof count) == sizeof count);
    EXPECT(count == 7);
}

LIBRARY_STORY(an_eventfd_is_waited_for)
{
    pair[0] = eventfd(0, EFD_CLOEXEC);
    const es_pid pid = start_waiting(reads_a_counter);
    EXPECT(LIB.write(pair[0], &(uint64_t){7}, sizeof(uint64_t)) == sizeof(uint64_t));
    wait_for_end(pid);
    close(pair[0]);
}

/* ---- writes ---- */

static void writes_much(void)
{
    EXPECT(LIB.write(pair[1], sent, BIG_BYTES) == BIG_BYTES);
}

static void writes_much_in_pieces(void)
{
    const struct iovec pieces[] = {
        {sent, 3}, {sent + 3, 0}, {sent + 3, 700000}, {sent + 700003, BIG_BYTES - 700003}};
    EXPECT(LIB.writev(pair[1], pieces, 4) == BIG_BYTES);
}

/* Each piece alone fits into a pipe that poll(2) reports as ready. */
static void writes_much_in_small_pieces(void)
{
    enum { PIECE_BYTES = 4096, PIECES = BIG_BYTES / PIECE_BYTES };
    struct iovec pieces[PIECES];
    for (size_t i = 0; i < PIECES; i++)
        pieces[i] = (struct iovec){sent + i * PIECE_BYTES, PIECE_BYTES};
    EXPECT(LIB.writev(pair[1], pieces, PIECES) == BIG_BYTES);
}

static void writes_much_after_an_empty_piece(void)
{
    EXPECT(LIB.writev(pair[1], (struct iovec[]){{sent, 0}, {sent, BIG_BYTES}}, 2) == BIG_BYTES);
}

static void expect_all_arrives(void (*writer)(void), bool is_pipe)
{
    for (size_t i = 0; i < BIG_BYTES; i++)
        sent[i] = (char)(i % 251);
    memset(arrived, 0, BIG_BYTES);
    EXPECT((is_pipe ? pipe(pair) : socketpair(AF_UNIX, SOCK_STREAM, 0, pair)) == 0);
    const es_pid pid = start_waiting(writer);
    if (!is_pipe)
        EXPECT(LIB.recv(pair[0], arrived, BIG_BYTES, MSG_WAITALL) == BIG_BYTES);
    for (ssize_t done = 0, count = 1; is_pipe && done < BIG_BYTES && count > 0; done += count)
        count = LIB.read(pair[0], arrived + done, (size_t)(BIG_BYTES - done));
    wait_for_end(pid);
    EXPECT(memcmp(sent, arrived, BIG_BYTES) == 0);
    close(pair[0]);
    close(pair[1]);
}

LIBRARY_STORY(a_blocking_write_writes_all_its_bytes)
{
    expect_all_arrives(writes_much, false);
    expect_all_arrives(writes_much, true);
    expect_all_arrives(writes_much_in_pieces, false);
    expect_all_arrives(writes_much_in_pieces, true);
    expect_all_arrives(writes_much_in_small_pieces, true);
    expect_all_arrives(writes_much_after_an_empty_piece, true);
}

LIBRARY_STORY(the_wrong_end_of_a_pipe_fails_at_once)
{
    EXPECT(pipe(pair) == 0);
    EXPECT(LIB.read(pair[1], arrived, 1) == -1 && errno == EBADF);
    EXPECT(LIB.write(pair[0], sent, 1) == -1 && errno == EBADF);
    close(pair[0]);
    close(pair[1]);
}

LIBRARY_STORY(the_time_limits_of_a_socket_hold)
{
    pair_open();
    socket_limit(pair[0], SO_RCVTIMEO, LIMIT_MS);
    EXPECT_TIMEOUT(LIB.read(pair[0], arrived, 1), EAGAIN);
    pair_answer();
    EXPECT(LIB.recv(pair[0], arrived, 2, MSG_WAITALL) == 1);
    socket_limit(pair[1], SO_SNDTIMEO, LIMIT_MS);
    const ssize_t count = LIB.send(pair[1], sent, BIG_BYTES, 0);
    EXPECT(count > 0 && count < BIG_BYTES);
    EXPECT_TIMEOUT(LIB.send(pair[1], sent, BIG_BYTES, 0), EAGAIN);
}

/* ---- connections ---- */

static void accepts(void)
{
    const int fd = LIB.accept(pair[0], NULL, NULL);
    EXPECT(fd >= 0);
    close(fd);
}

static int stream_socket(int family)
{
    const int fd = socket(family, SOCK_STREAM | SOCK_CLOEXEC, 0);
    EXPECT(es_own_fd(fd) == ES_OK);
    return fd;
}

LIBRARY_STORY(connect_and_accept_give_the_results_of_blocking_calls)
{
    struct sockaddr_in address;
    const struct sockaddr *to = (struct sockaddr *)&address;
    pair[0] = bound_socket(SOCK_STREAM, &address);
    EXPECT(LIB.accept(pair[0], NULL, NULL) == -1 && errno == EINVAL);
    EXPECT(LIB.connect(stream_socket(AF_INET), to, sizeof address) == -1 && errno == ECONNREFUSED);
    EXPECT(listen(pair[0], 0) == 0);
    const es_pid pid = start_waiting(accepts);
    const int fd = stream_socket(AF_INET);
    EXPECT(LIB.connect(fd, to, sizeof address) == 0);
    EXPECT(!(fcntl(fd, F_GETFL) & O_NONBLOCK));
    EXPECT(LIB.connect(fd, to, sizeof address) == -1 && errno == EISCONN);
    wait_for_end(pid);
    socket_limit(pair[0], SO_RCVTIMEO, LIMIT_MS);
    EXPECT_TIMEOUT(LIB.accept(pair[0], NULL, NULL), EAGAIN);

    /* This one fills the queue, and the next gets no answer. */
    EXPECT(LIB.connect(stream_socket(AF_INET), to, sizeof address) == 0);
    EXPECT(es_wait_fd(pair[0], POLLIN, soon()) == POLLIN);
    const int late = stream_socket(AF_INET);
    socket_limit(late, SO_SNDTIMEO, LIMIT_MS);
    EXPECT_TIMEOUT(LIB.connect(late, to, sizeof address), EINPROGRESS);
}

/* The first connection wakes both processes. One of them runs only when the other has taken it. */
LIBRARY_STORY(an_accept_waits_again_if_another_process_has_taken_the_connection)
{
    struct sockaddr_in address;
    pair[0] = bound_socket(SOCK_STREAM, &address);
    EXPECT(listen(pair[0], 2) == 0);
    const es_pid late = start_waiting(accepts);
    const es_pid early = start_waiting(accepts);
    EXPECT(es_suspend(late) == ES_OK);
    EXPECT(LIB.connect(stream_socket(AF_INET), (struct sockaddr *)&address, sizeof address) == 0);
    wait_for_end(early);
    EXPECT(es_resume(late) == ES_OK);
    expect_waiting(late);
    EXPECT(LIB.connect(stream_socket(AF_INET), (struct sockaddr *)&address, sizeof address) == 0);
    wait_for_end(late);
}

static struct sockaddr_un local;
static socklen_t local_size;

static void connects_locally(void)
{
    EXPECT(LIB.connect(stream_socket(AF_UNIX), (struct sockaddr *)&local, local_size) == 0);
}

LIBRARY_STORY(a_connect_waits_for_space_in_the_queue_of_a_unix_socket)
{
    local = (struct sockaddr_un){.sun_family = AF_UNIX};
    local_size = sizeof local;
    pair[0] = stream_socket(AF_UNIX);
    EXPECT(bind(pair[0], (struct sockaddr *)&local, sizeof local.sun_family) == 0);
    EXPECT(getsockname(pair[0], (struct sockaddr *)&local, &local_size) == 0);
    EXPECT(listen(pair[0], 0) == 0);
    connects_locally();
    const int late = stream_socket(AF_UNIX);
    socket_limit(late, SO_SNDTIMEO, LIMIT_MS);
    EXPECT_TIMEOUT(LIB.connect(late, (struct sockaddr *)&local, local_size), EAGAIN);
    const es_pid pid = es_spawn(connects_locally);
    while (state_of(pid) == ES_STATE_RUNNABLE) /* no event tells of space, so it blocks its thread */
        es_yield();
    accepts();
    wait_for_end(pid);
}

/* ---- polls and sleeps ---- */

static void polls(void)
{
    struct pollfd fds[] = {{other_pair[0], POLLIN | POLLPRI, 0}, {-1, POLLIN, 0}, {pair[0], POLLRDNORM, 0}};
    EXPECT(LIB.poll(fds, 3, -1) == 1);
    EXPECT(fds[0].revents == 0);
    EXPECT(fds[2].revents == POLLRDNORM);
}

static void selects(void)
{
    fd_set in, urgent;
    struct timeval limit = {.tv_sec = 100};
    FD_ZERO(&in);
    FD_SET(other_pair[0], &in);
    FD_SET(pair[0], &in);
    urgent = in;
    EXPECT(LIB.select(pair[0] + 1, &in, NULL, &urgent, &limit) == 1);
    EXPECT(FD_ISSET(pair[0], &in));
    EXPECT(!FD_ISSET(other_pair[0], &in));
    EXPECT(!FD_ISSET(pair[0], &urgent));
    EXPECT(limit.tv_sec > 70 && limit.tv_sec < 100);
}

static void epolls(void)
{
    struct epoll_event event = {.events = EPOLLIN, .data.u32 = 7};
    const int fd = epoll_create1(EPOLL_CLOEXEC);
    EXPECT(epoll_ctl(fd, EPOLL_CTL_ADD, pair[0], &event) == 0);
    event.data.u32 = 0;
    EXPECT(LIB.epoll_wait(fd, &event, 1, -1) == 1);
    EXPECT(event.data.u32 == 7);
    EXPECT(LIB.ask(pair[0]) == 0);
    EXPECT_TIMEOUT(LIB.epoll_wait(fd, &event, 1, LIMIT_MS), 0);
    close(fd);
}

LIBRARY_STORY(a_poll_tells_which_descriptor_is_ready)
{
    EXPECT(pipe(other_pair) == 0);
    expect_woken(polls);
    expect_woken(selects);
    expect_woken(epolls);
    close(other_pair[0]);
    close(other_pair[1]);
}

/* A relay whose buffer is full asks for no event of that side. */
static void polls_for_no_event(void)
{
    struct pollfd fds[] = {{other_pair[0], 0, 0}, {pair[0], POLLIN, 0}};
    EXPECT(LIB.poll(fds, 2, -1) == 1);
    EXPECT(fds[1].revents == POLLIN);
}

static void polls_for_a_hang_up(void)
{
    struct pollfd one = {.fd = other_pair[0]};
    EXPECT(LIB.poll(&one, 1, -1) == 1);
    EXPECT(one.revents == POLLHUP);
}

LIBRARY_STORY(an_entry_without_events_takes_no_thread_and_tells_of_a_hang_up)
{
    EXPECT(pipe(other_pair) == 0);
    EXPECT(write(other_pair[1], "x", 1) == 1);
    expect_woken(polls_for_no_event);
    const es_pid pid = start_waiting(polls_for_a_hang_up);
    close(other_pair[1]);
    wait_for_end(pid);
    close(other_pair[0]);
}

LIBRARY_STORY(polls_and_sleeps_last_their_time)
{
    const struct timespec limit = {.tv_nsec = LIMIT_MS * 1000000L};
    struct timespec end;
    fd_set in;
    pair_open();
    FD_ZERO(&in);
    FD_SET(pair[0], &in);
    struct pollfd one = {.fd = pair[0], .events = POLLIN};
    EXPECT(LIB.poll(&one, 1, 0) == 0);
    EXPECT_TIMEOUT(LIB.poll(&one, 1, LIMIT_MS), 0);
    EXPECT_TIMEOUT(LIB.ppoll(&one, 1, &limit, NULL), 0);
    EXPECT_TIMEOUT(LIB.pselect(pair[0] + 1, &in, NULL, NULL, &limit, NULL), 0);
    EXPECT(!FD_ISSET(pair[0], &in));
    EXPECT_TIMEOUT(LIB.select(0, NULL, NULL, NULL, &(struct timeval){.tv_usec = LIMIT_MS * 1000L}), 0);
    EXPECT_TIMEOUT(LIB.usleep(LIMIT_MS * 1000), 0);
    EXPECT_TIMEOUT(LIB.nanosleep(&limit, NULL), 0);
    EXPECT(LIB.nanosleep(&(struct timespec){.tv_nsec = -1}, NULL) == -1 && errno == EINVAL);
    const int64_t end_ns = in_ms(LIMIT_MS);
    end = (struct timespec){end_ns / 1000000000, end_ns % 1000000000};
    EXPECT(LIB.clock_nanosleep(CLOCK_MONOTONIC, TIMER_ABSTIME, &end, NULL) == 0);
    EXPECT(es_now_ns() >= end_ns);
}

int main(void)
{
    return run_all_tests(name_libraries, NULL);
}
