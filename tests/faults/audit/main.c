/* main.c - the audit of a library: after processes have crashed in it at NULL pointers, it still gives right
 * results.
 *
 * Each bad call is made 100 times in a node of its own, while other processes use the library. Then several
 * threads check the library. Last, 32 clients alternate all those faults with correct calls. */
#include <dirent.h>
#include <pthread.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/resource.h>
#include <sys/wait.h>
#include <unistd.h>
#include "audit.h"
#include "rounds.h"

enum { REPEATS = 100, USERS = 4, THREADS = 4, CLIENTS = 32, CALLS_MAX = 128, PATIENCE_S = 100 };

/* The exit status of a node. */
enum { STATUS_NO_FAULT = 10, STATUS_CONTAINED = 11 };

void *volatile audit_null, *volatile audit_field = (void *)16;

static int faulting[CALLS_MAX], faulting_count;

static void check_or_exit(void)
{
    const char *wrong = audit_check();
    if (!wrong)
        return;
    fprintf(stderr, "the library no longer works: %s\n", wrong);
    es_halt(1);
}

static void bad_caller(es_term number)
{
    struct bad_call call = {.runs = true};
    if (es_match(number, &call.wanted))
        audit_call(&call);
}

/* Waits for a process. Returns whether it has had a fault. */
static bool has_faulted(es_ref monitor)
{
    es_receive {
        es_case(ES_TUPLE(es_am_DOWN, monitor, ES_ANY, ES_ANY, es_am_normal))
            return false;
        es_case(ES_TUPLE(es_am_DOWN, monitor, ES_ANY, ES_ANY, ES_TUPLE(es_am_signal, es_am_sigsegv, ES_ANY)))
            return true;
        es_case(ES_TUPLE(es_am_DOWN, monitor, ES_ANY, ES_ANY, ES_ANY))
            es_halt(2);
    }
    return false;
}

static bool bad_call_faults(int number)
{
    es_ref monitor;
    es_spawn_monitor(&monitor, bad_caller, number);
    return has_faulted(monitor);
}

static void check_in_process(void)
{
    es_ref monitor;
    es_spawn_monitor(&monitor, check_or_exit);
    if (has_faulted(monitor))
        es_halt(3);
}

static void *check_in_thread(void *unused)
{
    check_or_exit();
    return unused;
}

static void check_in_threads(void)
{
    pthread_t threads[THREADS];
    for (int i = 0; i < THREADS; i++) {
        if (pthread_create(&threads[i], NULL, check_in_thread, NULL) != 0)
            es_halt(4);
    }
    for (int i = 0; i < THREADS; i++)
        pthread_join(threads[i], NULL);
}

/* ---- one call ---- */

static void audit_one_call(void *number)
{
    int faults = 0;
    for (int i = 0; i < REPEATS; i++) {
        if (i % (REPEATS / USERS) == 0)
            es_spawn_link(check_in_process);
        faults += bad_call_faults(*(int *)number);
    }
    check_in_process();
    check_in_threads();
    es_halt(faults ? STATUS_CONTAINED : STATUS_NO_FAULT);
}

/* ---- all calls ---- */

static int entries_count(const char *path)
{
    int count = 0;
    DIR *directory = opendir(path);
    while (readdir(directory))
        count++;
    closedir(directory);
    return count;
}

static _Atomic(long) pairs_left;

static void client(void)
{
    for (long pair; (pair = pairs_left--) > 0;) {
        if (!bad_call_faults(faulting[pair % faulting_count]))
            es_halt(5);
        check_in_process();
    }
}

static void clients_run(long pairs)
{
    es_ref monitors[CLIENTS];
    pairs_left = pairs;
    for (int i = 0; i < CLIENTS; i++)
        es_spawn_monitor(&monitors[i], client);
    for (int i = 0; i < CLIENTS; i++)
        has_faulted(monitors[i]);
}

/* A thread that retires exits a moment later, and the node keeps two spare ones. */
static void audit_all_calls(void *unused)
{
    enum { SPARE_THREADS = 2 };
    (void)unused;
    check_in_process();
    const int threads = entries_count("/proc/self/task"), descriptors = entries_count("/proc/self/fd");
    clients_run(100 + rounds(10000));
    while (entries_count("/proc/self/task") > threads + SPARE_THREADS ||
           entries_count("/proc/self/fd") > descriptors)
        es_sleep(10);
    check_in_threads();
    es_halt(STATUS_CONTAINED);
}

/* ---- the nodes ---- */

/* Returns the status of waitpid(). A hang ends with SIGALRM. */
static int node_run(void (*first)(void *), int number)
{
    int status = -1;
    fflush(stdout);
    const pid_t pid = fork();
    if (pid == 0) {
        alarm(PATIENCE_S);
        audit_start();
        _exit(es_run(first, &number, &(es_options){.schedulers = 2, .stack_size_bytes = 256 << 10}));
    }
    waitpid(pid, &status, 0);
    return status;
}

/* Returns whether the call has passed. */
static bool call_audit(const struct bad_call *call)
{
    const int status = node_run(audit_one_call, call->wanted);
    const char *outcome = NULL;
    if (status == W_EXITCODE(STATUS_CONTAINED, 0)) {
        faulting[faulting_count++] = call->wanted;
        outcome = "contained";
    } else if (status == W_EXITCODE(STATUS_NO_FAULT, 0)) {
        outcome = "no fault";
    } else if (call->is_locked && WIFSIGNALED(status) && WTERMSIG(status) == SIGSEGV) {
        outcome = "under a lock";
    }
    if (outcome)
        printf("%-14s%s\n", outcome, call->text);
    else
        printf("FAILS, %#-7x%s\n", status, call->text);
    return outcome != NULL;
}

int main(void)
{
    bool has_passed = true;
    setenv("ES_REPORTS", "0", 1);
    setenv("ES_DUMP", "0", 1);
    setrlimit(RLIMIT_CORE, &(struct rlimit){0, 0});
    for (int number = 0; number < CALLS_MAX; number++) {
        struct bad_call call = {.wanted = number};
        audit_call(&call);
        if (call.text)
            has_passed &= call_audit(&call);
    }
    if (!has_passed || faulting_count == 0)
        return 1;
    const int status = node_run(audit_all_calls, 0);
    printf("%d calls are contained; with %d clients the node exits with %#x\n", faulting_count, CLIENTS,
           status);
    return status != W_EXITCODE(STATUS_CONTAINED, 0);
}
