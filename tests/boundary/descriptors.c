/* descriptors.c - proves what tests/differential cannot compare: kills, wake-ups, races, foreign loops. */
#include <fcntl.h>
#include <poll.h>
#include <sys/eventfd.h>
#include <sys/socket.h>
#include <sys/timerfd.h>
#include <sys/un.h>
#include "boundary.h"
#include "library.h"

ES_COOPERATE;

static int fd;

/* ---- kills ---- */

static _Atomic(int) read_error;

static void reads_in_library(void)
{
    read_error = library_read(fd);
}

/* Closes `from`. */
static int error_of_killed_read(int from)
{
    fd = from;
    read_error = 0;
    expect_killed(start_waiting(reads_in_library));
    close(fd);
    return read_error;
}

SERIAL_STORY(a_kill_gives_an_error_that_the_descriptor_can_have)
{
    int ends[2];
    EXPECT(es_cooperate("libboundary") == ES_OK);
    EXPECT(error_of_killed_read(eventfd(0, 0)) == EINTR);
    EXPECT(error_of_killed_read(timerfd_create(CLOCK_MONOTONIC, 0)) == EINTR);
    EXPECT(pipe(ends) == 0);
    EXPECT(error_of_killed_read(ends[0]) == EINTR);
    close(ends[1]);
    EXPECT(socketpair(AF_UNIX, SOCK_STREAM, 0, ends) == 0);
    EXPECT(error_of_killed_read(ends[0]) == ECONNRESET);
    close(ends[1]);
}

/* ---- a pool of acceptors ---- */

enum { POOL_SIZE = 32 };

static struct sockaddr_un address;
static socklen_t address_size;
static _Atomic(int) accepted_count;

/* The kernel chooses an abstract name. */
static void listener_open(int backlog)
{
    fd = socket(AF_UNIX, SOCK_STREAM, 0);
    address.sun_family = AF_UNIX;
    address_size = sizeof address;
    EXPECT(bind(fd, (struct sockaddr *)&address, sizeof address.sun_family) == 0);
    EXPECT(getsockname(fd, (struct sockaddr *)&address, &address_size) == 0);
    EXPECT(listen(fd, backlog) == 0);
    accepted_count = 0;
}

static void connects(void)
{
    const int client = socket(AF_UNIX, SOCK_STREAM, 0);
    EXPECT(connect(client, (struct sockaddr *)&address, address_size) == 0);
    close(client);
}

static void accepts(void)
{
    const int connection = accept(fd, NULL, NULL);
    EXPECT(connection >= 0);
    close(connection);
    accepted_count++;
}

/* A process that has been woken has another figure. -1: it has ended. */
static int64_t reductions_of(es_pid pid)
{
    es_info info;
    return es_process_info(pid, &info) ? info.reductions : -1;
}

SERIAL_STORY(a_connection_does_not_wake_the_whole_pool)
{
    es_pid pool[POOL_SIZE];
    int64_t before[POOL_SIZE];
    listener_open(POOL_SIZE);
    for (int i = 0; i < POOL_SIZE; i++) {
        pool[i] = start_waiting(accepts);
        before[i] = reductions_of(pool[i]);
    }
    connects();
    EXPECT_SOON(accepted_count == 1);
    int woken_count = 0;
    for (int i = 0; i < POOL_SIZE; i++) {
        EXPECT_SOON(is_waiting(pool[i]) || !es_is_alive(pool[i]));
        if (reductions_of(pool[i]) != before[i])
            woken_count++;
        es_send_exit(pool[i], es_am_kill);
        wait_for_end(pool[i]);
    }
    /* The poller repeats the event until the first acceptor has run. */
    EXPECT(woken_count < POOL_SIZE / 4);
    close(fd);
}

NODE_STORY(a_pool_takes_each_connection_and_leaves_the_flags_alone, .schedulers = 2)
{
    listener_open(POOL_SIZE);
    const int flags = fcntl(fd, F_GETFL);
    for (int i = 0; i < POOL_SIZE; i++)
        start_waiting(accepts);
    for (int i = 0; i < POOL_SIZE; i++) {
        connects();
        EXPECT(fcntl(fd, F_GETFL) == flags);
    }
    EXPECT_SOON(accepted_count == POOL_SIZE);
    EXPECT(fcntl(fd, F_GETFL) == flags);
    close(fd);
}

static _Atomic(int) rival_count;

static void accepts_with_rival(void)
{
    rival_count++;
    while (rival_count < 2) {
    }
    accepts();
}

NODE_STORY(the_loser_of_a_race_for_a_connection_waits_without_a_thread, .schedulers = 2)
{
    listener_open(POOL_SIZE);
    for (long i = 0; i < rounds(10000) && !story_notes.failures; i++) {
        rival_count = 0;
        connects();
        const es_pid first = es_spawn(accepts_with_rival), second = es_spawn(accepts_with_rival);
        EXPECT_SOON(is_waiting(first) || is_waiting(second));
        connects();
        wait_for_end(first);
        wait_for_end(second);
    }
    close(fd);
}

/* ---- a close during a call ---- */

enum { STREAM_BYTES = 64, RACE_COUNT = 300 };

static const char zeros[STREAM_BYTES];

static void receives_zeros(void)
{
    char bytes[STREAM_BYTES] = {0};
    EXPECT(recv(fd, bytes, sizeof bytes, MSG_WAITALL) == sizeof bytes);
    EXPECT(memcmp(bytes, zeros, sizeof bytes) == 0);
}

/* Each byte makes the call try again, in another thread than the one that replaces its descriptor. */
static void expect_file_kept(int replaced_at)
{
    int ends[2], others[2];
    EXPECT(socketpair(AF_UNIX, SOCK_STREAM, 0, ends) == 0);
    EXPECT(socketpair(AF_UNIX, SOCK_STREAM, 0, others) == 0);
    EXPECT(write(others[1], "x", 1) == 1);
    close(others[1]);
    fd = ends[0];
    const es_pid receiver = start_waiting(receives_zeros);
    ES_BLOCKING {
        for (int i = 0; i < STREAM_BYTES; i++) {
            if (i == replaced_at)
                EXPECT(dup2(others[0], fd) == fd);
            EXPECT(send(ends[1], zeros, 1, MSG_NOSIGNAL) == 1);
        }
    }
    wait_for_end(receiver);
    /* The file is closed when the call has returned. */
    EXPECT(poll(&(struct pollfd){.fd = ends[1], .events = POLLIN}, 1, STORY_PATIENCE_MS) == 1);
    close(ends[0]);
    close(ends[1]);
    close(others[0]);
}

NODE_STORY(a_call_keeps_its_file_when_another_one_gets_its_number, .schedulers = 2)
{
    for (int i = 0; i < rounds(100L * RACE_COUNT) && !story_notes.failures; i++)
        expect_file_kept(i % STREAM_BYTES);
}

/* ---- rare calls in a foreign loop, which has no second thread ---- */

static void play_driven(void (*body)(void))
{
    story_begin(body);
    assert_int_equal(es_node_start(&(es_options){.is_driven = true}), ES_OK);
    assert_int_equal(es_wait_process(es_spawn(story_first, (void *)NULL), ES_INFINITY, NULL), ES_OK);
    story_check(es_node_stop(STORY_PATIENCE_MS), "foreign loop", 0);
}

STORY_WITH(a_connect_to_a_full_queue_does_not_block_a_foreign_loop, 1, "", play_driven)
{
    listener_open(0);
    connects();
    const es_pid pid = start_waiting(connects);
    accepts();
    wait_for_end(pid);
    close(fd);
}

static void receives_with_control(void)
{
    char bytes[2];
    struct cmsghdr control[2];
    struct iovec part = {bytes, sizeof bytes};
    struct msghdr header = {
        .msg_iov = &part, .msg_iovlen = 1, .msg_control = control, .msg_controllen = sizeof control};
    EXPECT(recvmsg(fd, &header, MSG_WAITALL) == sizeof bytes);
}

STORY_WITH(a_receive_with_rare_flags_does_not_block_a_foreign_loop, 1, "", play_driven)
{
    int ends[2];
    EXPECT(socketpair(AF_UNIX, SOCK_STREAM, 0, ends) == 0);
    fd = ends[0];
    EXPECT(write(ends[1], "a", 1) == 1);
    const es_pid pid = start_waiting(receives_with_control);
    EXPECT(write(ends[1], "b", 1) == 1);
    wait_for_end(pid);
    close(ends[0]);
    close(ends[1]);
}

/* ---- a close under a call that waits ---- */

static void reads_a_byte(void)
{
    char byte;
    EXPECT(read(fd, &byte, 1) == 1);
    EXPECT(byte == 'a');
}

SERIAL_STORY(a_call_that_waits_keeps_its_file_after_a_dup2)
{
    int own[2], other[2];
    EXPECT(socketpair(AF_UNIX, SOCK_STREAM, 0, own) == 0);
    EXPECT(socketpair(AF_UNIX, SOCK_STREAM, 0, other) == 0);
    fd = own[0];
    const es_pid reader = start_waiting(reads_a_byte);
    EXPECT(write(other[1], "b", 1) == 1);
    EXPECT(dup2(other[0], own[0]) == own[0]);
    EXPECT(write(own[1], "a", 1) == 1);
    wait_for_end(reader);
    EXPECT(recv(own[0], &(char){0}, 1, MSG_DONTWAIT) == 1);
    for (int i = 0; i < 2; i++) {
        EXPECT(close(own[i]) == 0);
        EXPECT(close(other[i]) == 0);
    }
}
