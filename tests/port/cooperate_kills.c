/* cooperate_kills.c - proves what happens to a process that is killed while a named library waits. */
#include <sys/syscall.h>
#include "cooperating.h"
#include "proc/fault/fault.h"
#include "proc/node/node.h"

static void (*volatile calling)(void);
static _Atomic(int) destructor_count;
static _Atomic(bool) has_returned, has_outlived_a_wait;

/* A destructor may call the library, which then blocks. If the thread has waited 10 ms for a core since the kill,
 * the watchdog's signal would interrupt the sleep. So it is blocked, without the runtime's pthread_sigmask(). */
static void destructor(void *resource)
{
    const uint64_t kill_signal = UINT64_C(1) << (esi_fault_kill_signal() - 1);
    (void)resource;
    EXPECT(syscall(SYS_rt_sigprocmask, SIG_BLOCK, &kill_signal, NULL, sizeof kill_signal) == 0);
    EXPECT(LIB.usleep(100) == 0);
    EXPECT(syscall(SYS_rt_sigprocmask, SIG_UNBLOCK, &kill_signal, NULL, sizeof kill_signal) == 0);
    destructor_count++;
}

/* So a frame of the library is among the callers. */
static int calls_back(int fd)
{
    calling();
    return fd;
}

static void calls(void)
{
    EXPECT(es_own(pair, destructor) == ES_OK);
    LIB.relay(calls_back, -1);
    has_returned = true;
    es_sleep(1000); /* a short sleep can be over before the process has begun to wait */
    has_outlived_a_wait = true;
}

static void caller_prepare(void (*function)(void))
{
    calling = function;
    destructor_count = 0;
    has_returned = has_outlived_a_wait = false;
    pair_open();
}

static es_pid caller_start(void (*function)(void))
{
    caller_prepare(function);
    return start_waiting(calls);
}

static void caller_kill(es_pid pid)
{
    const es_ref monitor = es_monitor(pid);
    es_send_exit(pid, es_am_kill);
    EXPECT(got_down(monitor, pid, es_am_killed));
    EXPECT(destructor_count == 1);
    EXPECT(!has_outlived_a_wait);
    EXPECT(atomic_load(&esi_node.polled) == 0);
}

static void expect_call_fails(void (*function)(void))
{
    caller_kill(caller_start(function));
    EXPECT(has_returned);
}

static void reads(void)
{
    EXPECT(LIB.ask(pair[0]) == ECONNRESET);
    EXPECT(LIB.write(pair[0], "x", 1) == -1 && errno == ECONNRESET);
}

static void reads_in_its_thread(void)
{
    EXPECT(library_local()->ask(pair[0]) == ECONNRESET);
}

static void polls(void)
{
    struct pollfd one = {.fd = pair[0], .events = POLLIN};
    EXPECT(LIB.poll(&one, 1, -1) == 1);
    EXPECT(one.revents == (POLLIN | POLLERR | POLLHUP));
    int error = 0;
    EXPECT(LIB.getsockopt(pair[0], SOL_SOCKET, SO_ERROR, &error, &(socklen_t){sizeof error}) == 0);
    EXPECT(error == ECONNRESET);
    EXPECT(LIB.recv(pair[0], &one, 1, MSG_DONTWAIT) == -1 && errno == ECONNRESET);
}

static void selects(void)
{
    EXPECT(LIB.select(0, NULL, NULL, NULL, NULL) == -1 && errno == EINTR);
}

static void sleeps(void)
{
    EXPECT(LIB.sleep(1000) > 900);
}

LIBRARY_STORY(the_call_fails_and_returns_and_the_process_ends_at_its_next_wait)
{
    expect_call_fails(reads);
    expect_call_fails(reads_in_its_thread);
    expect_call_fails(polls);
    expect_call_fails(selects);
    expect_call_fails(sleeps);
}

static void insists(void)
{
    LIB.insist(pair[0]);
}

static void insists_in_its_thread(void)
{
    library_local()->insist(pair[0]);
}

LIBRARY_STORY(a_library_that_tries_again_for_ever_does_not_keep_the_process_alive)
{
    caller_kill(caller_start(insists));
    EXPECT(!has_returned);
    caller_kill(caller_start(insists_in_its_thread));
    EXPECT(!has_returned);
}

static void computes_after_the_failure(void)
{
    EXPECT(LIB.ask(pair[0]) == ECONNRESET);
    for (volatile bool goes_on = true; goes_on;)
        continue;
}

LIBRARY_STORY(a_process_that_computes_after_the_failure_is_ended)
{
    if (ESI_TSAN) /* it delivers a signal only in a call of libc */
        return;
    caller_kill(caller_start(computes_after_the_failure));
}

static _Atomic(bool) lacks_a_core;

/* Replaces libc's function: to the watchdog, a thread whose clock stands waits for a core. */
int clock_gettime(clockid_t clock, struct timespec *out)
{
    const int result = (int)syscall(SYS_clock_gettime, clock, out);
    if (clock < 0 && lacks_a_core)
        *out = (struct timespec){.tv_sec = 1};
    return result;
}

static void waits_for_a_core_after_the_failure(void)
{
    EXPECT(LIB.ask(pair[0]) == ECONNRESET);
    struct timespec start, now;
    clock_gettime(CLOCK_MONOTONIC, &start);
    do {
        for (volatile int i = 0; i < 100000; i++)
            continue;
        clock_gettime(CLOCK_MONOTONIC, &now);
    } while ((now.tv_sec - start.tv_sec) * 1000 + (now.tv_nsec - start.tv_nsec) / 1000000 < 50);
}

LIBRARY_STORY(a_process_that_waits_for_a_core_after_the_failure_goes_on)
{
    lacks_a_core = true;
    expect_call_fails(waits_for_a_core_after_the_failure);
    lacks_a_core = false;
}

static void exits_after_the_failure(void)
{
    EXPECT(es_own(pair, destructor) == ES_OK);
    EXPECT(LIB.ask(pair[0]) == ECONNRESET);
    es_exit(es_am_badarg);
}

LIBRARY_STORY(the_reason_stays_that_of_the_kill)
{
    caller_prepare(NULL);
    caller_kill(start_waiting(exits_after_the_failure));
}

LIBRARY_STORY(a_suspended_process_is_killed_too)
{
    const es_pid pid = caller_start(reads);
    EXPECT(es_suspend(pid) == ES_OK);
    caller_kill(pid);
}

static void traps_and_reads(void)
{
    es_trap_exit(true);
    EXPECT(LIB.ask(pair[0]) == 0);
    EXPECT(there_is(go));
    EXPECT(there_is(ES_TUPLE(es_am_EXIT, ES_ANY, es_am_shutdown)));
}

LIBRARY_STORY(messages_and_trapped_exits_do_not_disturb_the_call)
{
    const es_pid pid = caller_start(traps_and_reads);
    es_send(pid, go);
    es_send_exit(pid, es_am_shutdown);
    EXPECT(es_is_alive(pid));
    pair_answer();
    wait_for_end(pid);
    EXPECT(has_outlived_a_wait);
}

static _Atomic(bool) is_in_call;

static void blocks_and_then_reads(void)
{
    EXPECT(es_own(pair, destructor) == ES_OK);
    is_in_call = true;
    library_unnamed()->insist(pair[0]);
    LIB.ask(pair[0]);
    has_returned = true;
}

LIBRARY_STORY(a_stranded_process_ends_in_its_next_call_of_the_library)
{
    destructor_count = 0;
    has_returned = is_in_call = false;
    pair_open();
    const es_pid pid = es_spawn(blocks_and_then_reads);
    while (!is_in_call)
        es_yield();
    es_send_exit(pid, es_am_kill);
    wait_for_end(pid);
    pair_answer();
    for (const int64_t deadline_ns = soon(); destructor_count == 0 && es_now_ns() < deadline_ns;)
        es_sleep(1);
    EXPECT(destructor_count == 1);
    EXPECT(!has_returned);
}

enum { CROWD = 200 };

static void calls_for_ever(void)
{
    EXPECT(es_own(pair, destructor) == ES_OK);
    while (LIB.ask(pair[0]) == 0)
        continue;
}

/* The kills meet answers, and waits that are just beginning. */
REAL_STORY(a_crowd_that_is_killed_at_any_moment_leaves_nothing, 5, "")
{
    es_pid crowd[CROWD];
    destructor_count = 0;
    pair_open();
    for (int i = 0; i < CROWD; i++)
        crowd[i] = start_waiting(calls_for_ever);
    for (int i = 0; i < CROWD; i++) {
        pair_answer();
        es_send_exit(crowd[i], es_am_kill);
        es_yield();
    }
    for (int i = 0; i < CROWD; i++)
        wait_for_end(crowd[i]);
    EXPECT(destructor_count == CROWD);
    EXPECT(atomic_load(&esi_node.polled) == 0);
}

int main(void)
{
    return run_all_tests(name_libraries, NULL);
}
