/* tests/surroundings/first_process.c - a node that is the first process of a container, PID 1. The default
 * action of a signal from another process does not end it, unless the signal is SIGKILL. Source:
 * pid_namespaces(7). */
#include <sched.h>
#include <signal.h>
#include <sys/prctl.h>
#include <unistd.h>
#include "base/assert.h"
#include "story.h"
#include "os_process.h"

static int told[2]; /* a pipe: the node tells its progress */

static void tell(char word)
{
    EXPECT(write(told[1], &word, 1) == 1);
}

static char hear(void)
{
    char word = 0;
    return read(told[0], &word, 1) == 1 ? word : 0;
}

/* Runs `body` in a node whose OS process is PID 1 of a new namespace. Sends the node `signo` at each word
 * of `cues` that it tells, and returns its status. */
static int play_there(void (*body)(void *), const char *cues, int signo)
{
    const pid_t node = os_process_fork();
    if (node == 0) {
        prctl(PR_SET_PDEATHSIG, SIGKILL);
        _exit(es_run(body, NULL, &(es_options){.schedulers = 2}));
    }
    close(told[1]);
    for (; *cues; cues++)
        if (hear() != *cues || kill(node, signo) != 0)
            return 1;
    const int status = os_process_wait(node);
    return WIFEXITED(status) ? WEXITSTATUS(status) : 2;
}

static void assert_status(int expected, void (*body)(void *), const char *cues, int signo)
{
    assert_int_equal(pipe(told), 0);
    const pid_t starter = os_process_fork();
    if (starter == 0) {
        alarm(30);
        _exit(unshare(CLONE_NEWPID) == 0 ? play_there(body, cues, signo) : 77);
    }
    close(told[0]);
    close(told[1]);
    const int status = os_process_wait(starter);
    assert_true(WIFEXITED(status));
    if (WEXITSTATUS(status) == 77)
        skip_since("this system allows no new PID namespace here");
    assert_int_equal(WEXITSTATUS(status), expected);
}

/* Ignores the signal to end. */
static void stays(void *unused)
{
    (void)unused;
    es_trap_exit(true);
    tell('u');
    es_receive
        es_case(ES_TUPLE(es_am_EXIT, ES_ANY, ES_ANY))
            tell('s');
    waits();
}

TEST(test_a_second_sigterm_ends_the_node_at_once)
{
    assert_status(128 + SIGTERM, stays, "us", SIGTERM);
}

TEST(test_a_signal_of_a_fault_that_another_process_sends_ends_the_node)
{
    assert_status(128 + SIGSEGV, stays, "u", SIGSEGV);
    assert_status(128 + SIGABRT, stays, "u", SIGABRT);
}

static void aborts(void *unused)
{
    (void)unused;
    raise(SIGABRT); /* the signal of an abort() in a library */
    _exit(0);
}

static void breaks_an_invariant(void *unused)
{
    (void)unused;
    esi_panic("first_process.c", 1, "a test");
}

TEST(test_abort_ends_the_node_with_its_status)
{
    assert_status(128 + SIGABRT, aborts, "", 0);
    assert_status(128 + SIGABRT, breaks_an_invariant, "", 0);
}

int main(void)
{
    setenv("ES_DUMP", "0", 1);
    return run_all_tests(NULL, NULL);
}
