/* last_signals.c - how the OS process ends and what stays of its signal actions: the second SIGTERM, a halt,
 * and the faults that are rare. */
#include <sys/mman.h>
#include <engset.h>
#include "as_written.h"
#include "ending.h"
#include "os_process.h"
#include "quiet.h"

static const int stop_signals[] = {SIGTERM, SIGINT, SIGPIPE, SIGHUP, SIGUSR1};
static const int fault_signals[] = {SIGSEGV, SIGBUS, SIGFPE, SIGILL, SIGTRAP, SIGABRT};
static char said[4096];
static int number;

static bool has_action(int signo, void (*handler)(int))
{
    struct sigaction now;
    return sigaction(signo, NULL, &now) == 0 && now.sa_handler == handler;
}

static void run_alone(void (*first)(void *))
{
    for (size_t i = 0; i < sizeof stop_signals / sizeof *stop_signals; i++)
        signal(stop_signals[i], SIG_DFL);
    if (es_run(first, NULL, &(es_options){.schedulers = 1}) != 0)
        _exit(1);
}

/* ---- signals that stop the node ---- */

static void is_told_twice(void *unused)
{
    sigset_t one;
    (void)unused;
    es_trap_exit(true);
    sigemptyset(&one);
    sigaddset(&one, number);
    pthread_sigmask(SIG_UNBLOCK, &one, NULL);
    raise(number);
    fputs("it goes on", stderr);
    raise(number);
}

static void runs_until_told_twice(void)
{
    run_alone(is_told_twice);
}

CASE(the_second_sigterm_or_sigint_ends_the_os_process_at_once, 1, "")
{
    for (int i = 0; i < 2; i++) {
        number = stop_signals[i];
        int status = run_os_process(runs_until_told_twice, said, sizeof said);
        assert_true(WIFSIGNALED(status));
        assert_int_equal(WTERMSIG(status), number);
        assert_non_null(strstr(said, "it goes on"));
    }
}

static void does_nothing(int signo)
{
    (void)signo;
}

static void sets_an_action(void *unused)
{
    (void)unused;
    signal(SIGUSR1, does_nothing);
}

static void checks_the_actions_after_a_node(void)
{
    enum { FAULTS = sizeof fault_signals / sizeof *fault_signals };
    for (int i = 0; i < FAULTS; i++)
        signal(fault_signals[i], does_nothing);
    run_alone(sets_an_action);
    for (size_t i = 0; i < sizeof stop_signals / sizeof *stop_signals; i++)
        if (!has_action(stop_signals[i], stop_signals[i] == SIGUSR1 ? does_nothing : SIG_DFL))
            _exit(stop_signals[i]);
    for (int i = 0; i < FAULTS; i++)
        if (!has_action(fault_signals[i], does_nothing))
            _exit(fault_signals[i]);
}

CASE(after_a_node_each_signal_has_the_action_that_the_program_gave_it_last, 1, "")
{
    assert_int_equal(run_os_process(checks_the_actions_after_a_node, said, sizeof said), 0);
}

static void checks_the_actions_beside_a_node(void)
{
    for (size_t i = 0; i < sizeof stop_signals / sizeof *stop_signals; i++)
        signal(stop_signals[i], SIG_DFL);
    if (es_node_start(&(es_options){.schedulers = 1}) != ES_OK)
        _exit(100);
    for (size_t i = 0; i < sizeof stop_signals / sizeof *stop_signals; i++)
        if (!has_action(stop_signals[i], SIG_DFL))
            _exit(stop_signals[i]);
    es_node_stop(ES_INFINITY);
}

CASE(a_node_beside_the_program_leaves_the_signals_that_stop_it_alone, 1, "")
{
    assert_int_equal(run_os_process(checks_the_actions_beside_a_node, said, sizeof said), 0);
}

/* ---- es_halt() ---- */

static void says_at_exit(void)
{
    fputs("atexit", stderr);
}

static void halts(void)
{
    FILE *buffered = fdopen(dup(STDERR_FILENO), "w");
    if (!buffered || atexit(says_at_exit) != 0)
        _exit(1);
    fputs("buffered", buffered);
    es_halt(255);
}

CASE(a_halt_writes_what_is_buffered_and_runs_no_function_of_atexit, 1, "")
{
    fflush(NULL);
    int status = run_os_process(halts, said, sizeof said);
    assert_true(WIFEXITED(status) && WEXITSTATUS(status) == 255);
    assert_string_equal(said, "buffered");
}

/* ---- fork() ---- */

REAL_STORY(a_copy_that_a_process_forked_ends_with_70_when_it_calls_the_runtime, 1, "")
{
    int status = 0;
    pid_t copy = fork();
    if (copy == 0) {
        close(STDERR_FILENO);
        es_trap_exit(true);
        _exit(0);
    }
    while (copy > 0 && waitpid(copy, &status, WNOHANG) == 0)
        es_sleep(1);
    EXPECT(WIFEXITED(status) && WEXITSTATUS(status) == 70);
}

/* ---- faults ---- */

static UNCHECKED void reads(void *address)
{
    (void)*(volatile char *)address;
}

static void expect_fault(es_ref monitor, es_atom name)
{
    EXPECT(got_down(monitor, ES_ANY, ES_TUPLE(es_am_signal, name, ES_ANY)));
}

REAL_STORY(a_read_behind_the_end_of_a_mapped_file_ends_the_process_with_sigbus, 1, "")
{
    es_ref ref;
    int fd = memfd_create("empty", 0);
    void *page = mmap(NULL, 4096, PROT_READ, MAP_SHARED, fd, 0);
    if (!EXPECT(page != MAP_FAILED))
        return;
    es_spawn_monitor(&ref, reads, page);
    expect_fault(ref, es_am_sigbus);
    munmap(page, 4096);
    close(fd);
}

static UNCHECKED void hits_a_breakpoint(void)
{
#if defined(__x86_64__)
    __asm__ volatile("int3\n\tnop");
#else
    __asm__ volatile("brk #0");
#endif
}

REAL_STORY(a_breakpoint_without_a_debugger_ends_the_process_with_sigtrap, 1, "")
{
    es_ref ref;
    es_spawn_monitor(&ref, hits_a_breakpoint);
    expect_fault(ref, es_am_sigtrap);
}

int main(void)
{
    setenv("ES_REPORTS", "0", 1); /* the places in reports take long to find */
    be_quiet();
    return run_all_tests(NULL, NULL);
}
