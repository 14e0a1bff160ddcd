/* no_interrupt.c - the runtime interrupts no call of a process that goes on, whatever /proc tells. */
#include "story.h"
#include <engset.h>
#include <poll.h>
#include <sys/prctl.h>
#include <sys/resource.h>
#include <unistd.h>
#include "inspect/backtrace.h"
#include "proc/fault/report.h"
#include "proc/process/table.h"
#include "proc/schedule/worker.h"

enum { NOBODY = 65534 };

static int ends[2];
static char report[4096];
static _Atomic(bool) has_begun, is_reported;
static _Atomic(int) interruptions;

#define AWAIT(condition)                                               \
    do {                                                               \
        for (int ms = 0; !(condition) && ms < STORY_PATIENCE_MS; ms++) \
            es_sleep(1);                                               \
        EXPECT(condition);                                             \
    } while (0)

static void note_report(const char *text, size_t length)
{
    if (is_reported || !memmem(text, length, "E0120", 5) || !memmem(text, length, "(poller)", 8))
        return;
    snprintf(report, sizeof report, "%.*s", (int)length, text);
    is_reported = true;
}

static void polls(void)
{
    char byte;
    es_trap_exit(true);
    has_begun = true;
    while (poll(&(struct pollfd){.fd = ends[0], .events = POLLIN}, 1, STORY_PATIENCE_MS) < 0)
        interruptions++;
    EXPECT(read(ends[0], &byte, 1) == 1);
}

static es_pid poller_start(void)
{
    has_begun = is_reported = false;
    interruptions = 0;
    esi_report_set_sink(note_report);
    const es_pid pid = es_spawn_opt(ES_WITH(.label = "poller"), polls);
    AWAIT(has_begun);
    return pid;
}

static void poller_stop(es_pid pid)
{
    EXPECT(write(ends[1], "", 1) == 1);
    wait_for_end(pid);
    EXPECT(interruptions == 0);
}

REAL_STORY(an_exit_signal_that_is_trapped_interrupts_no_call, 1, "")
{
    const es_pid pid = poller_start();
    es_send_exit(pid, go);
    AWAIT(!(esi_process_slot(pid.id)->flags & ESI_FLAG_EXIT_SENT));
    poller_stop(pid);
}

/* Root may read the system calls of a program that is not dumpable. */
REAL_STORY(a_program_that_is_not_dumpable_gets_its_report_and_no_signal, 1, "")
{
    static struct esi_source_stack stack;
    const uid_t user = geteuid();
    EXPECT(user != 0 || seteuid(NOBODY) == 0);
    EXPECT(prctl(PR_SET_DUMPABLE, 0) == 0);
    const es_pid pid = poller_start();
    AWAIT(is_reported);
    EXPECT(strstr(report, "in the kernel, below ") != NULL);
    EXPECT(esi_process_stack(pid, &stack));
    EXPECT(stack.system_call == -1);
    poller_stop(pid);
    EXPECT(user != 0 || seteuid(user) == 0);
    EXPECT(prctl(PR_SET_DUMPABLE, 1) == 0);
}

/* Nothing in /proc can be opened. poll() takes no more descriptors than the limit. */
REAL_STORY(a_node_without_descriptors_reports_a_blocked_process_and_answers_for_it, 1, "")
{
    struct rlimit before;
    EXPECT(getrlimit(RLIMIT_NOFILE, &before) == 0);
    EXPECT(setrlimit(RLIMIT_NOFILE, &(struct rlimit){1, before.rlim_max}) == 0);
    const es_pid pid = poller_start();
    AWAIT(is_reported);
    EXPECT(strstr(report, "is not known") != NULL);
    es_send_exit(pid, es_am_normal); /* the answer must come after this signal */
    EXPECT(es_is_alive(pid));
    EXPECT(setrlimit(RLIMIT_NOFILE, &before) == 0);
    poller_stop(pid);
}

int main(void)
{
    if (pipe(ends) != 0)
        return 1;
    return run_all_tests(NULL, NULL);
}
