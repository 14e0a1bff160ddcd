/* cluster.c - es_simulate_cluster(): starts the machines of a simulated cluster, and waits for them.
 *
 * Each machine is a child of the calling OS process and runs es_simulate(). This process only starts machines
 * and collects their results; platform/sim/cluster.c decides which of them runs. */
#include <engset/simulate.h>

#include <errno.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/prctl.h>
#include <sys/wait.h>
#include <unistd.h>
#include "platform/sim/cluster.h"
#include "simulate/result.h"
#include "simulate/store.h"

enum { MISUSED = 70 };

struct run {
    void (*first)(void *);
    void *shared;
    const es_simulation *how;
    uint64_t *traces; /* one for each machine, in shared memory */
    pid_t machines[ESI_SIM_MACHINES_MOST];
    int count;
};

int es_simulated_machine(void)
{
    return esi_sim_machine() < 0 ? 0 : esi_sim_machine();
}

/* ---------------------------------------------------------------- a machine */

/* Does the run end when that machine ends with `status`? */
static bool ends_run(const struct run *run, int machine, int status)
{
    return status != 0 || machine == 0 || (run->how && run->how->settled);
}

static _Noreturn void become_machine(const struct run *run, int machine)
{
    es_simulation how = run->how ? *run->how : (es_simulation){0};
    how.trace = &run->traces[machine];
    esi_sim_cluster_join(machine);
    int status = es_simulate(run->first, run->shared, &how);
    if (!ends_run(run, machine, status))
        esi_sim_cluster_leave(); /* at the end of the run no machine gets the turn any more */
    (void)fflush(NULL);          /* the status says more than a failure here */
    _exit(status);
}

/* Only the parent stops the machines, so they would run for ever after it was killed. */
static void end_with_parent(pid_t parent)
{
    (void)prctl(PR_SET_PDEATHSIG, SIGKILL); /* it fails only for an invalid signal */
    if (getppid() != parent)
        _exit(MISUSED);
}

static bool start(struct run *run, int machine)
{
    (void)fflush(NULL); /* or the child would write the same text again */
    const pid_t parent = getpid(), pid = fork();
    if (pid == 0) {
        end_with_parent(parent);
        become_machine(run, machine);
    }
    run->machines[machine] = pid;
    return pid > 0;
}

/* ---------------------------------------------------------------- the cluster */

static int machine_of(const struct run *run, pid_t pid)
{
    int machine = 0;
    while (machine < run->count && run->machines[machine] != pid)
        machine++;
    return machine;
}

/* Returns the exit status of a machine that has ended; a signal counts as 128 and its number, as in a shell.
 * */
static int status_of(int machine, int waited)
{
    if (WIFEXITED(waited))
        return WEXITSTATUS(waited);
    fprintf(stderr, "simulation: machine %d was killed by signal %d\n", machine, WTERMSIG(waited));
    return 128 + WTERMSIG(waited);
}

/* Waits for the next machine to end. True: that is the end of the run, with `*result`. */
static bool wait_for_one(struct run *run, int *result)
{
    int waited;
    pid_t pid = waitpid(-1, &waited, 0);
    if (pid < 0 && errno == EINTR)
        return false;
    if (pid < 0) /* all have ended */
        return true;
    int machine = machine_of(run, pid);
    if (machine == run->count)
        return false; /* another child of the program */
    int status = status_of(machine, waited);
    if (status == ESI_SIM_RESTARTS && start(run, machine))
        return false;
    run->machines[machine] = 0;
    *result = status;
    return ends_run(run, machine, status);
}

static void end_all(struct run *run)
{
    for (int i = 0; i < run->count; i++) {
        if (run->machines[i] <= 0)
            continue;
        (void)kill(run->machines[i], SIGKILL); /* it cannot fail for a child that was not waited for */
        (void)waitpid(run->machines[i], NULL, 0);
    }
}

static uint64_t seed_of(const es_simulation *how)
{
    const char *text = getenv("ES_SIM");
    if (text && *text)
        return strtoull(text, NULL, 0);
    return how && how->seed ? how->seed : 1;
}

int es_simulate_cluster(int machines, void (*first)(void *), size_t shared_bytes, const es_simulation *how)
{
    if (machines < 1 || machines > ESI_SIM_MACHINES_MOST || esi_sim_machines() > 0) {
        fprintf(stderr, "engset: simulate: a cluster must have 1 to %d machines, and cannot be nested\n",
                ESI_SIM_MACHINES_MOST);
        return MISUSED;
    }
    size_t traces = ESI_SIM_MACHINES_MOST * sizeof(uint64_t);
    struct run run = {.first = first, .how = how, .count = machines};
    if (esi_memory_store_init())
        run.traces = esi_sim_cluster_open(machines, seed_of(how), traces + shared_bytes);
    if (!run.traces) {
        fprintf(stderr, "engset: simulate: no memory for a cluster: %s\n", strerror(errno));
        esi_memory_store_fini();
        return MISUSED;
    }
    run.shared = run.traces + ESI_SIM_MACHINES_MOST;
    int result = 0;
    bool is_over = false;
    for (int i = 0; i < machines && !is_over; i++)
        if (!start(&run, i)) {
            fprintf(stderr, "engset: simulate: cannot start machine %d: %s\n", i, strerror(errno));
            result = MISUSED;
            is_over = true;
        }
    if (!is_over)
        esi_sim_cluster_start();
    while (!is_over)
        is_over = wait_for_one(&run, &result);
    end_all(&run);
    uint64_t trace = 0;
    for (int i = 0; i < machines; i++)
        trace = (trace ^ run.traces[i]) * UINT64_C(0x9e3779b97f4a7c15);
    if (how && how->trace)
        *how->trace = trace;
    esi_sim_cluster_close();
    esi_memory_store_fini();
    esi_result_open();
    esi_result_tell("end %d trace %016llx\n", result, (unsigned long long)trace);
    esi_result_close();
    return result;
}
