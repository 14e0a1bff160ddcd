/* closing.c - a process begins to wait for a descriptor at the moment when another one closes it.
 *
 * The library calls the poll() and the close() of this file, which bring the two processes to that moment. */
#include <poll.h>
#include <sys/socket.h>
#include <sys/syscall.h>
#include <unistd.h>
#include "quiet_watchdog.h"
#include "waiting.h"
#include "proc/process/own.h"
#include "platform/bare.h"

ES_ATOMS(ready);

static int pair[2];
static void (*after_poll)(void), (*before_close)(void);

static void call_once(void (**function)(void))
{
    void (*called)(void) = *function;
    *function = NULL;
    if (called)
        called();
}

int poll(struct pollfd *fds, nfds_t count, int timeout_ms)
{
    struct timespec time = {timeout_ms / 1000, timeout_ms % 1000 * 1000000L};
    int result = ppoll(fds, count, timeout_ms < 0 ? NULL : &time, NULL);
    call_once(&after_poll);
    return result;
}

int close(int fd)
{
    if (fd == pair[0])
        call_once(&before_close);
    return (int)ESI_BARE_CLOSE(fd);
}

static void make_pair(void)
{
    EXPECT(socketpair(AF_UNIX, SOCK_DGRAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0, pair) == 0);
    EXPECT(es_own_fd(pair[0]) == ES_OK && es_own_fd(pair[1]) == ES_OK);
}

/* As es_close() and then open() in another process. The caller is in the runtime. */
static void closes_and_uses_the_number_again(void)
{
    EXPECT(esi_close_fd(pair[0]) == 0);
    EXPECT(dup2(pair[1], pair[0]) == pair[0]);
}

REAL_STORY(a_descriptor_that_is_closed_after_the_first_look_is_not_waited_for, 1, "")
{
    make_pair();
    after_poll = closes_and_uses_the_number_again;
    EXPECT(es_wait_fd(pair[0], POLLIN, in_ms(1000)) == ES_ECLOSED);
}

static _Atomic(bool) is_running, may_wait;

/* Does not yield, so that it has a scheduler of its own when the other process closes the descriptor. */
static void waits_for_the_closing(es_term parent)
{
    es_pid to = ES_NO_PID;
    EXPECT(es_get_pid(parent, &to));
    is_running = true;
    while (!may_wait)
        sched_yield();
    es_send(to, ES_TUPLE(ready, es_wait_fd(pair[0], POLLIN, ES_INFINITY)));
}

/* Returns when the other process is among those that wait. */
static void lets_the_other_wait(void)
{
    int before = waiters_now();
    may_wait = true;
    while (waiters_now() == before)
        sched_yield();
}

REAL_STORY(a_process_that_waits_just_before_the_descriptor_closes_wakes, 1, "")
{
    make_pair();
    is_running = may_wait = false;
    es_spawn(waits_for_the_closing, es_self());
    while (!is_running)
        es_yield();
    before_close = lets_the_other_wait;
    EXPECT(es_close(pair[0]) == ES_OK);
    EXPECT(got(ES_TUPLE(ready, ES_ECLOSED)));
}
