/* cooperate_errors.c - redirected calls with invalid arguments, in a killed process, and on a locked pipe. */
#include <fcntl.h>
#include <limits.h>
#include <netdb.h>
#include <signal.h>
#include <sys/un.h>
#include "cooperating.h"
#include "expect.h"

ES_COOPERATE;

#define EXPECT_ERRNO(call, code) EXPECT_INT((call) < 0 ? errno : 0, code)

LIBRARY_STORY(invalid_arguments_give_the_errors_of_libc)
{
    const struct timespec invalid = {.tv_nsec = -1};
    struct iovec *volatile parts = NULL;
    struct addrinfo *answer;
    pair_open();
    EXPECT_ERRNO(ppoll(NULL, 0, &invalid, NULL), EINVAL);
    EXPECT_ERRNO(pselect(0, NULL, NULL, NULL, &invalid, NULL), EINVAL);
    EXPECT_ERRNO(select(-1, NULL, NULL, NULL, NULL), EINVAL);
    EXPECT_ERRNO(select(0, NULL, NULL, NULL, &(struct timeval){.tv_sec = -1}), EINVAL);
    EXPECT_ERRNO(readv(pair[0], parts, 1), EFAULT);
    EXPECT_INT(getaddrinfo(NULL, NULL, NULL, &answer), EAI_NONAME);
}

LIBRARY_STORY(a_poll_with_a_signal_mask_times_out)
{
    sigset_t mask;
    sigfillset(&mask);
    EXPECT_INT(ppoll(NULL, 0, &(struct timespec){.tv_nsec = 1000000}, &mask), 0);
}

/* ---- descriptors that change in a wait ---- */

static void reads_the_answer(void)
{
    char byte = 0;
    EXPECT_INT(read(pair[0], &byte, 1), 1);
    EXPECT_INT(byte, 'x');
}

LIBRARY_STORY(a_reader_keeps_its_file_whether_dup3_fails_or_replaces_it)
{
    const int null = open("/dev/null", O_RDONLY);
    EXPECT_ERRNO(socketpair(AF_UNIX, SOCK_STREAM, 0, pair), 0);
    const es_pid reader = start_waiting(reads_the_answer);
    EXPECT_ERRNO(dup3(-1, pair[0], 0), EBADF);
    EXPECT_ERRNO(dup3(null, pair[0], O_APPEND), EINVAL);
    EXPECT_INT(dup3(null, pair[0], 0), pair[0]);
    pair_answer();
    wait_for_end(reader);
    close(null);
    close(pair[0]);
    close(pair[1]);
}

/* A pipe that is opened by a path has no RWF_NOWAIT. */
LIBRARY_STORY(a_long_write_to_a_pipe_keeps_the_lock_of_the_program)
{
    static char bytes[PIPE_BUF + 1];
    char path[40];
    struct flock lock = {.l_type = F_WRLCK};
    EXPECT_ERRNO(pipe(pair), 0);
    snprintf(path, sizeof path, "/proc/self/fd/%d", pair[0]);
    const int fd = open(path, O_RDWR);
    EXPECT_ERRNO(fcntl(fd, F_SETLK, &lock), 0);
    EXPECT_INT(writev(fd, (struct iovec[]){{bytes, 0}, {bytes, sizeof bytes}}, 2), sizeof bytes);
    EXPECT_INT(read(fd, bytes, sizeof bytes), sizeof bytes);
    EXPECT_ERRNO(fcntl(fd, F_OFD_GETLK, &lock), 0);
    EXPECT_INT(lock.l_type, F_WRLCK);
    close(fd);
    close(pair[0]);
    close(pair[1]);
}

/* ---- a killed process in a library ---- */

static struct sockaddr_un address = {.sun_family = AF_UNIX};
static socklen_t address_size = sizeof address;
static int server, client;
static _Atomic(bool) has_returned;

static int goes_on_after_the_kill(int fd)
{
    struct addrinfo *answer;
    fd_set set = {0};
    FD_SET(fd, &set);
    FD_SET(server, &set);
    EXPECT_INT(select(FD_SETSIZE, &set, NULL, NULL, NULL), 1);
    EXPECT(FD_ISSET(fd, &set));
    EXPECT_ERRNO(poll(&(struct pollfd){.fd = server, .events = POLLIN}, 1, -1), EINTR);
    EXPECT_ERRNO(connect(client, (struct sockaddr *)&address, address_size), ECONNREFUSED);
    EXPECT_ERRNO(accept(server, NULL, NULL), EINTR);
    EXPECT_INT(getaddrinfo("127.0.0.1", NULL, NULL, &answer), EAI_SYSTEM);
    EXPECT_INT(clock_nanosleep(CLOCK_MONOTONIC, TIMER_ABSTIME, &(struct timespec){.tv_sec = INT_MAX}, NULL),
               EINTR);
    has_returned = true;
    return 0;
}

static void calls_the_library(void)
{
    LIB.relay(goes_on_after_the_kill, pair[0]);
}

LIBRARY_STORY(after_a_kill_each_kind_of_call_fails_at_once)
{
    pair_open();
    server = socket(AF_UNIX, SOCK_STREAM, 0);
    client = socket(AF_UNIX, SOCK_STREAM, 0);
    EXPECT_ERRNO(bind(server, (struct sockaddr *)&address, sizeof address.sun_family), 0);
    EXPECT_ERRNO(getsockname(server, (struct sockaddr *)&address, &address_size), 0);
    EXPECT_ERRNO(listen(server, 1), 0);
    const es_pid caller = start_waiting(calls_the_library);
    es_send_exit(caller, es_am_kill);
    wait_for_end(caller);
    EXPECT(has_returned);
    close(client);
    close(server);
}

int main(void)
{
    return run_all_tests(name_libraries, NULL);
}
