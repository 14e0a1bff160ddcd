/* policy.c - the scheduling policy that a process gives its thread reaches no other process. SCHED_BATCH
 * stands for a real-time policy where it can, since it needs no privilege. */
#include <sched.h>
#include <sys/mman.h>
#include <sys/resource.h>
#include <sys/wait.h>
#include "affinity.h"
#include "substring.h"

static bool policy_set(int policy)
{
    const struct sched_param parameters = {.sched_priority = sched_get_priority_min(policy)};
    return sched_setscheduler(0, policy, &parameters) == 0;
}

static bool thread_exists(pid_t tid)
{
    return tgkill(getpid(), tid, 0) == 0;
}

/* ---- the exit of a pinned process ---- */

enum ending { ENDING_ABORT, ENDING_EXIT, ENDING_SIGNAL };

static _Atomic(pid_t) pinned_tid;
static _Atomic(enum ending) ending;

static void ends_pinned(void)
{
    es_pin();
    pinned_tid = gettid();
    es_sleep(ending == ENDING_SIGNAL ? ES_INFINITY : 1);
    if (ending == ENDING_ABORT)
        abort();
    if (ending == ENDING_EXIT)
        es_exit(es_am_error);
}

static pid_t thread_after(enum ending how)
{
    ending = how;
    pinned_tid = 0;
    const es_pid process = es_spawn(ends_pinned);
    REPEAT_UNTIL(pinned_tid != 0, es_sleep(1));
    if (how == ENDING_SIGNAL)
        es_send_exit(process, es_am_shutdown);
    EXPECT_GONE(process);
    return pinned_tid;
}

NODE_STORY(the_thread_of_a_pinned_process_exits_after_an_abnormal_exit, .schedulers = 2)
{
    for (enum ending how = ENDING_ABORT; how <= ENDING_SIGNAL; how++) {
        const pid_t tid = thread_after(how);
        REPEAT_UNTIL(!thread_exists(tid), es_sleep(1));
    }
}

/* The child would get its PR_SET_PDEATHSIG. */
NODE_STORY(a_thread_that_is_a_parent_stays_and_gets_the_policy_of_the_node, .schedulers = 1)
{
    const int node_policy = sched_getscheduler(0);
    es_pin();
    const pid_t parent_tid = gettid(), child = fork();
    if (child == 0)
        _exit(0); /* it is a child until it is reaped */
    EXPECT(policy_set(node_policy == SCHED_BATCH ? SCHED_OTHER : SCHED_BATCH));
    es_unpin();
    const pid_t tid = thread_after(ENDING_EXIT);
    if (tid == parent_tid) { /* on a slow machine the watchdog may have moved the scheduler */
        REPEAT_UNTIL(sched_getscheduler(tid) == node_policy || !thread_exists(tid), es_sleep(1));
        EXPECT(thread_exists(tid));
    }
    EXPECT_INT(waitpid(child, NULL, 0), child);
}

SIMULATED_STORY(the_only_thread_of_a_node_does_not_retire, "")
{
    for (int i = 0; i < 2; i++)
        EXPECT_INT(thread_after(ENDING_EXIT), gettid());
}

/* ---- the threads of the pool ---- */

static void policy_read(void *out)
{
    *(int *)out = sched_getscheduler(0);
}

NODE_STORY(a_thread_of_the_pool_has_the_policy_of_the_node, .schedulers = 1)
{
    const int node_policy = sched_getscheduler(0);
    int pool_policy = -1;
    es_pin();
    EXPECT(policy_set(node_policy == SCHED_BATCH ? SCHED_OTHER : SCHED_BATCH));
    EXPECT_INT(es_blocking(policy_read, &pool_policy, sizeof pool_policy, ES_INFINITY), ES_OK);
    EXPECT_INT(pool_policy, node_policy);
}

/* ---- a real-time node ---- */

enum { STATUS_NO_PRIVILEGE = 77 };

static void does_nothing(void *unused)
{
    (void)unused;
}

/* Runs a node in a child, on one core and for at most 300 ms without a pause. Returns its exit status. */
static int node_run_with(int policy, char *log, size_t size)
{
    const int file = memfd_create("log", 0);
    int status = -1;
    const pid_t child = fork();
    if (child == 0) {
        const struct rlimit limit_us = {300000, 300000};
        cpu_set_t one;
        CPU_ZERO(&one);
        CPU_SET((size_t)sched_getcpu(), &one);
        if (sched_setaffinity(0, sizeof one, &one) != 0 || setrlimit(RLIMIT_RTTIME, &limit_us) != 0)
            _exit(STATUS_NO_PRIVILEGE);
        if (!policy_set(policy))
            _exit(STATUS_NO_PRIVILEGE);
        dup2(file, STDERR_FILENO);
        const int result = es_run(does_nothing, NULL, &(es_options){.schedulers = 1});
        _exit(es_log_flush(ES_INFINITY) == ES_OK ? result : 1);
    }
    assert_int_equal(waitpid(child, &status, 0), child);
    const ssize_t length = pread(file, log, size - 1, 0);
    log[length > 0 ? length : 0] = '\0';
    close(file);
    return WIFEXITED(status) ? WEXITSTATUS(status) : -1;
}

TEST(a_node_warns_of_a_real_time_policy)
{
    char log[4096];
    if (ESI_ASAN || ESI_TSAN)
        skip_since("a sanitizer's spin locks are not made for SCHED_FIFO");
    const int status = node_run_with(SCHED_FIFO, log, sizeof log);
    if (status == STATUS_NO_PRIVILEGE)
        skip_since("SCHED_FIFO needs CAP_SYS_NICE or `ulimit -r`");
    assert_int_equal(status, 0);
    assert_int_equal(text_count(log, "real-time scheduling policy"), 1);
    assert_int_equal(node_run_with(SCHED_OTHER, log, sizeof log), 0);
    assert_int_equal(text_count(log, "real-time"), 0);
}
