/* conductor.c - a plain thread that gives the steps to the tasks, one at a time, and keeps the record.
 *
 * A step is over when each call that is due has returned, TCP has delivered what was sent and, if a call is
 * pending, all other threads sleep in the kernel. A task that spins never gets there. Time decides nothing
 * but when the run gives up. */
#include <fcntl.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>
#include <unistd.h>
#include "program.h"

enum { DEADLINE_MS = 20000, RECHECK_NS = 50000, NS_PER_MS = 1000000, NS_PER_S = 1000000000 };
enum phase { IDLE, WOKEN, CALLING, RETURNED };

struct program *program;
atomic_int helper_count;
static sem_t returns;
static struct {
    _Atomic enum phase phase; /* the other fields belong to the task while it is WOKEN or CALLING */
    int index;
    struct outcome outcome;
} tasks[TASKS];

int result_require(long result, const char *call)
{
    if (result >= 0)
        return (int)result;
    perror(call);
    _exit(EXIT_FAILURE);
}

static long clock_now_ns(void)
{
    struct timespec now;
    clock_gettime(CLOCK_MONOTONIC, &now);
    return now.tv_sec * NS_PER_S + now.tv_nsec;
}

/* Returns why the step is not over, or NULL. */
static const char *conductor_check(int index)
{
    bool has_pending = false;
    for (int task = 0; task < TASKS; task++) {
        const enum phase phase = tasks[task].phase;
        if (phase == WOKEN)
            return "the task does not start";
        if (phase == CALLING && program->steps[tasks[task].index].due_after == index)
            return "a call does not return";
        if (phase == CALLING)
            has_pending = true;
    }
    if (helper_count > 0)
        return "a helper gets no thread, or not its lock";
    /* Two equal counts show that all threads have slept during the checks between them. */
    const long sleeps = has_pending ? sleepers_count_switches() : 0;
    if (sleeps == NONE)
        return "a task spins";
    for (int i = 0; i < CHANNELS; i++) {
        if (channel_is_in_transit(i))
            return "TCP does not deliver";
    }
    if (!has_pending)
        return NULL;
    for (int task = 0; task < TASKS; task++) {
        if (tasks[task].phase == CALLING && task_is_runnable(task))
            return "a task spins, or gets no thread";
    }
    return sleeps == sleepers_count_switches() ? NULL : "a task spins";
}

static bool conductor_await(int index)
{
    const char *limit_ms = getenv("ES_TEST_DEADLINE_MS");
    const long deadline_ns =
        clock_now_ns() + (limit_ms ? strtol(limit_ms, NULL, 10) : DEADLINE_MS) * NS_PER_MS;
    for (long pause_ns = RECHECK_NS;; pause_ns += pause_ns / 8) {
        const long until_ns = clock_now_ns() + pause_ns;
        sem_clockwait(&returns, CLOCK_MONOTONIC,
                      &(struct timespec){until_ns / NS_PER_S, until_ns % NS_PER_S});
        const char *reason = conductor_check(index);
        if (!reason)
            return true;
        if (until_ns > deadline_ns) {
            dprintf(STDOUT_FILENO, "seed %u, step %d: %s\n", program->seed, index, reason);
            return false;
        }
    }
}

/* Records the calls that have returned. False: one differs from the reference. */
static bool conductor_collect(struct record *record, int index)
{
    bool is_equal = true;
    for (int task = 0; task < TASKS; task++) {
        if (tasks[task].phase != RETURNED)
            continue;
        struct step *step = &program->steps[tasks[task].index];
        struct outcome *outcome = &record->outcomes[tasks[task].index];
        *outcome = tasks[task].outcome;
        outcome->returned_after = index;
        if (step->ignores_events)
            outcome->hash = 0;
        if (record == &program->reference)
            step->due_after = index;
        if (memcmp(outcome, &program->reference.outcomes[tasks[task].index], sizeof *outcome) != 0)
            is_equal = false;
        tasks[task].phase = IDLE;
    }
    return is_equal;
}

void conductor_serve(int task)
{
    tasks[task].phase = CALLING;
    tasks[task].outcome = wrappers_run(&program->steps[tasks[task].index]);
    tasks[task].phase = RETURNED;
    sem_post(&returns);
}

void conductor_run(struct record *record, bool (*has_step)(int index, int task))
{
    signal(SIGPIPE, SIG_IGN);
    sem_init(&returns, 0, 0);
    MUST(dup2(open("/dev/null", O_RDWR), STDIN_FILENO)); /* steps pass and duplicate it */
    for (int i = 0; i < CHANNELS; i++)
        channel_open(i);
    for (int i = 0; i < SEMAPHORES; i++)
        sem_init(&semaphores[i], 0, 0);
    wrappers_setup();
    for (int index = 0; index < STEPS_MAX; index++) {
        int task = 0;
        while (task < TASKS && tasks[task].phase != IDLE)
            task++;
        const bool goes_on = task < TASKS && has_step(index, task);
        if (!goes_on)
            break;
        wrappers_load(&program->steps[index]);
        record->outcomes[index].returned_after = NONE;
        record->step_count++;
        tasks[task].index = index;
        tasks[task].phase = WOKEN;
        task_wake(task);
        const bool is_over = conductor_await(index);
        const bool is_equal = conductor_collect(record, index);
        if (!is_over || !is_equal)
            _exit(EXIT_FAILURE);
    }
    for (int end = 0; end < ENDS; end++)
        record->status_flags[end] = fcntl(ends[end].fd, F_GETFL);
    _exit(EXIT_SUCCESS);
}

static bool replay_has_step(int index, int task)
{
    return index < program->reference.step_count && task == program->steps[index].task;
}

void conductor_replay(void)
{
    conductor_run(&program->replay, replay_has_step);
}
