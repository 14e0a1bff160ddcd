/* tests/swarm/wave.c - runs the workers, and disturbs them.
 *
 * Steps trigger the disturbances, and no clock does, so a slow machine runs the same mix as a fast one. */
#include "wave.h"
#include "fault.h"
#include "plan.h"
#include "shared.h"

enum { WAVE_STEPS = 300 }; /* of all nodes together */

/* The atomics are relaxed: see random.c. */
static struct worker {
    es_pid pid; /* ES_NO_PID: it has finished */
    const char *_Atomic feature_name;
} workers[WORKERS_MAX];
static atomic_int steps_left;

/* A second DOWN, a late reply and the message of a cancelled timer all appear here. */
static void worker_check_leftovers(const char *feature_name)
{
    es_term message;
    es_receive {
        es_case(&message)
            FAIL("MON-20 MON-21 GSV-11 TMR-14", "stray message %s after %s", TEXT(message), feature_name);
        es_after(0)
            break;
    }
    es_info self = {0};
    es_process_info(es_self(), &self);
    if (self.links > 0 || self.monitors > 0)
        FAIL("link.h", "%ld links and %ld monitors remain after %s", self.links, self.monitors, feature_name);
}

/* These take effect while the step runs. */
static void worker_request_disturbances(es_pid driver)
{
    if (swarm_one_in(plan.kill_period))
        es_send(driver, es_am_kill);
    if (swarm_one_in(plan.suspend_period))
        es_send(driver, es_am_suspend);
    if (plan.node_count > 1)
        swarm_maybe_disconnect(swarm_random_peer());
    if (swarm_one_in(plan.crash_period))
        fault_arm();
}

static void worker_main(struct worker *worker)
{
    const es_pid driver = swarm_parent();
    es_trap_exit(true);
    while (atomic_fetch_sub_explicit(&steps_left, 1, memory_order_relaxed) > 0) {
        const struct swarm_feature *feature = plan.features[swarm_below(plan.feature_count)];
        atomic_store_explicit(&worker->feature_name, feature->name, memory_order_relaxed);
        worker_request_disturbances(driver);
        feature->step();
        worker_check_leftovers(feature->name);
        COUNT(steps);
    }
}

static void worker_start(struct worker *worker)
{
    es_ref monitor;
    worker->feature_name = "none";
    worker->pid = es_spawn_monitor(&monitor, worker_main, worker);
    CHECK("spawn.h", !es_pid_is_none(worker->pid));
}

static void worker_handle_exit(es_pid pid, es_term reason)
{
    for (struct worker *worker = workers; worker < workers + plan.worker_count; worker++) {
        if (!es_pid_equal(worker->pid, pid))
            continue;
        if (es_is(reason, es_am_normal))
            worker->pid = ES_NO_PID;
        else if (fault_is_injected(reason))
            worker_start(worker);
        else
            FAIL(worker->feature_name, "a worker exited with %s", TEXT(reason));
        return;
    }
    FAIL("MON-15", "a second DOWN of a worker, with %s", TEXT(reason));
}

/* The exit of this process resumes the worker (PRC-14). It exits with badarg if the worker is dead. */
static void suspender_main(es_term argument)
{
    es_pid pid;
    CHECK_MATCH("spawn.h", argument, &pid);
    CHECK_OK("PRC-12", es_suspend(pid));
    swarm_jitter();
}

/* Returns a random worker, or ES_NO_PID if all have finished. */
static es_pid wave_random_worker(void)
{
    const int first = swarm_below(plan.worker_count);
    for (int i = 0; i < plan.worker_count; i++) {
        const es_pid pid = workers[(first + i) % plan.worker_count].pid;
        if (!es_pid_is_none(pid))
            return pid;
    }
    return ES_NO_PID;
}

static _Noreturn void wave_fail_hung(void)
{
    static char report[8192];
    es_deadlock_report(report, sizeof report);
    fputs(report, stderr);
    for (int i = 0; i < plan.worker_count; i++)
        if (!es_pid_is_none(workers[i].pid))
            fprintf(stderr, "worker %s is in %s\n", TEXT(es_lend(workers[i].pid)), workers[i].feature_name);
    FAIL("progress", "no step has begun for %d ms; the log above lists the workers", HANG_MS);
}

void wave_run(void)
{
    steps_left = WAVE_STEPS / plan.node_count;
    for (int i = 0; i < plan.worker_count; i++)
        worker_start(&workers[i]);

    for (es_pid target = wave_random_worker(); !es_pid_is_none(target); target = wave_random_worker()) {
        const int steps_before = atomic_load_explicit(&steps_left, memory_order_relaxed);
        es_pid pid;
        es_term term;
        swarm_jitter();
        es_receive {
            es_case(es_am_kill)
                swarm_kill(target);
            es_case(es_am_suspend)
                es_spawn(suspender_main, target);
            es_case(ES_TUPLE(es_am_DOWN, ES_ANY, ES_ANY, &pid, &term))
                worker_handle_exit(pid, term);
            es_case(&term)
                FAIL("shared processes survive", "the driver received %s", TEXT(term));
            es_after(HANG_MS) {
                if (steps_left == steps_before)
                    wave_fail_hung();
            }
        }
    }
}
