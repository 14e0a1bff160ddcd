/* pause.c - a pause of the whole program is not counted against a process. The node runs in a child, which stops
 * itself. tests/upgrade/test_faulty.py has the pauses of trials. */
#include <signal.h>
#include <string.h>
#include <sys/wait.h>
#include <time.h>
#include <unistd.h>
#include <engset.h>
#include "os_process.h"
#include "platform/clock.h"
#include "proc/fault/report.h"
#include "proc/schedule/active_time.h"
#include "proc/schedule/worker.h"

enum { PAUSE_MS = 1500 };

static _Atomic(int) long_runs;

static void report_count(const char *text, size_t length)
{
    long_runs += memmem(text, length, "E0120", 5) != NULL;
}

/* Returns the child's exit status. */
static int run_with_a_pause(void (*first)(void *))
{
    int status;
    const pid_t child = os_process_fork();
    if (child == 0) {
        esi_report_set_sink(report_count);
        _exit(es_run(first, NULL, NULL));
    }
    assert_int_equal(waitpid(child, &status, WUNTRACED), child);
    assert_true(WIFSTOPPED(status));
    es_sleep(PAUSE_MS);
    kill(child, SIGCONT);
    return os_process_wait(child);
}

/* The watchdog writes the coarse clock at each check. */
static void compute_for_some_checks(void)
{
    for (int i = 0; i < 10; i++)
        for (const uint64_t before_ns = esi_node.coarse_ns; esi_node.coarse_ns == before_ns;) {
        }
}

static void computes_over_the_pause(void *unused)
{
    (void)unused;
    compute_for_some_checks();
    raise(SIGSTOP);
    compute_for_some_checks();
    _exit(long_runs);
}

CASE(a_pause_is_no_long_run, 1, "")
{
    assert_int_equal(run_with_a_pause(computes_over_the_pause), 0);
}

static void *stops_when_the_node_is_idle(void *unused)
{
    es_sleep(200);
    raise(SIGSTOP);
    return unused;
}

static void sleeps_over_the_pause(void *unused)
{
    pthread_t thread;
    const int64_t active_ns = esi_active_now_ns(), real_ns = es_now_ns();
    esi_active_watch(60000);
    pthread_create(&thread, NULL, stops_when_the_node_is_idle, unused);
    while (pthread_tryjoin_np(thread, NULL) != 0)
        es_sleep(PAUSE_MS);
    const int64_t active_since_ns = esi_active_now_ns() - active_ns;
    const int64_t left_out_ns = es_now_ns() - real_ns - active_since_ns;

    _exit(left_out_ns < PAUSE_MS * ESI_NS_PER_MS - ESI_PAUSE_COUNTED_NS);
}

CASE(the_active_time_leaves_out_the_pause_of_an_idle_node, 1, "")
{
    assert_int_equal(run_with_a_pause(sleeps_over_the_pause), 0);
}

int main(void)
{
    setenv("ES_REPORTS", "1", 1);
    return run_all_tests(NULL, NULL);
}
