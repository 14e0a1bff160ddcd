/* cooperate_program.c - proves ES_COOPERATE, in a program that has the runtime in its own module. */
#include <fcntl.h>
#include <netdb.h>
#include <netinet/in.h>
#include <signal.h>
#include <sys/wait.h>
#include "cooperating.h"
#include "port/cooperate/wait.h"

ES_COOPERATE;

static _Atomic(bool) has_returned;

static void reads(void)
{
    char byte;
    EXPECT(read(pair[0], &byte, 1) == 1);
    has_returned = true;
}

static void polls(void)
{
    EXPECT(poll(&(struct pollfd){.fd = pair[0], .events = POLLIN}, 1, -1) == 1);
    has_returned = true;
}

static void sleeps(void)
{
    sleep(1000);
    has_returned = true;
}

static void expect_woken(void (*function)(void))
{
    has_returned = false;
    pair_open();
    const es_pid pid = start_waiting(function);
    pair_answer();
    wait_for_end(pid);
    EXPECT(has_returned);
}

LIBRARY_STORY(the_calls_of_the_program_wait_without_a_thread)
{
    expect_woken(reads);
    expect_woken(polls);
}

static void expect_it_ends_in_the_call(void (*function)(void))
{
    has_returned = false;
    pair_open();
    const es_pid pid = start_waiting(function);
    const es_ref monitor = es_monitor(pid);
    es_send_exit(pid, es_am_shutdown);
    EXPECT(got_down(monitor, pid, es_am_shutdown));
    EXPECT(!has_returned);
}

LIBRARY_STORY(a_process_that_is_killed_ends_in_the_call)
{
    expect_it_ends_in_the_call(reads);
    expect_it_ends_in_the_call(polls);
    expect_it_ends_in_the_call(sleeps);
}

/* Without an owner. The watchdog may take a low number for a moment. */
static void pair_open_high(void)
{
    EXPECT(socketpair(AF_UNIX, SOCK_STREAM, 0, pair) == 0);
    const int low = pair[0];
    pair[0] = fcntl(low, F_DUPFD, 500);
    close(low);
}

static void reads_the_closed_socket(void)
{
    char byte;
    EXPECT(read(pair[0], &byte, 1) == 1 && byte == 'o');
}

LIBRARY_STORY(after_a_close_a_waiting_read_takes_nothing_from_the_next_socket_of_that_number)
{
    char byte;
    pair_open_high();
    const int number = pair[0], peer = pair[1];
    const es_pid stale = start_waiting(reads_the_closed_socket);
    EXPECT(close(number) == 0);
    pair_open_high();
    EXPECT(pair[0] == number);
    const es_pid reader = start_waiting(reads);
    EXPECT(write(pair[1], "xy", 2) == 2);
    wait_for_end(reader);
    EXPECT(write(peer, "o", 1) == 1);
    wait_for_end(stale);
    EXPECT(recv(pair[0], &byte, 1, MSG_DONTWAIT) == 1);
    close(peer);
    close(pair[0]);
    close(pair[1]);
}

LIBRARY_STORY(a_child_of_fork_ends_at_sigterm)
{
    int status = 0;
    const pid_t child = fork();
    if (child == 0) {
        raise(SIGTERM);
        _exit(0);
    }
    EXPECT(waitpid(child, &status, 0) == child);
    EXPECT(WIFSIGNALED(status) && WTERMSIG(status) == SIGTERM);
}

/* ---- lookups ---- */

static _Atomic(bool) is_name_server_silent, has_question;
static _Atomic(int) asking_thread;
static __typeof__(getaddrinfo) *real_getaddrinfo;

/* Stands for libc's, so that no name server is asked. */
static int name_server(const char *name, const char *service, const struct addrinfo *hints,
                       struct addrinfo **out)
{
    if (hints && (hints->ai_flags & AI_NUMERICHOST))
        return real_getaddrinfo(name, service, hints, out);
    asking_thread = gettid();
    has_question = true;
    while (is_name_server_silent)
        usleep(1000);
    return strcmp(name, "known.test") == 0 ? real_getaddrinfo("127.0.0.7", service, hints, out) : EAI_AGAIN;
}

static void expect_address(const char *name)
{
    struct addrinfo *answer = NULL;
    if (!EXPECT(getaddrinfo(name, "80", &(struct addrinfo){.ai_socktype = SOCK_STREAM}, &answer) == 0))
        return;
    const struct sockaddr_in *address = (struct sockaddr_in *)answer->ai_addr;
    EXPECT(ntohl(address->sin_addr.s_addr) == 0x7f000007);
    EXPECT(ntohs(address->sin_port) == 80);
    EXPECT(answer->ai_next == NULL);
    freeaddrinfo(answer);
}

static void looks_up(void)
{
    expect_address("known.test");
    has_returned = true;
}

LIBRARY_STORY(a_name_is_looked_up_in_another_thread_and_an_address_at_once)
{
    struct addrinfo *answer;
    has_question = false;
    expect_address("127.0.0.7");
    EXPECT(!has_question);
    es_pin();
    looks_up();
    EXPECT(asking_thread != gettid());
    es_unpin();
    EXPECT(getaddrinfo("unknown.test", NULL, NULL, &answer) == EAI_AGAIN);
}

LIBRARY_STORY(a_kill_does_not_wait_for_the_name_server)
{
    is_name_server_silent = true;
    expect_it_ends_in_the_call(looks_up);
    is_name_server_silent = false;
}

int main(void)
{
    real_getaddrinfo = esi_libc.getaddrinfo;
    esi_libc.getaddrinfo = name_server;
    return run_all_tests(NULL, NULL);
}
