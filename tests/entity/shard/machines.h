/* machines.h - plays a story on machine 0 of four, simulated or as OS processes. The story starts and stops a
 * service on each, through shared memory. The setting bank.nodes lists the machines 1 to 3. */
#ifndef TESTS_ENTITY_SHARD_MACHINES_H
#define TESTS_ENTITY_SHARD_MACHINES_H

#include <engset.h>
#include <signal.h>
#include <sys/mman.h>
#include <sys/prctl.h>
#include "expect.h"
#include "mapper_port.h"
#include "quiet.h"
#include "os_process.h"

enum { MACHINES = 4, STEP_MS = 20, PATIENCE_MS = 60000 };

ES_ATOMS(nodes);
ES_APPLICATION(bank, .env = "#{}");

static struct machines {
    void (*_Atomic task[MACHINES])(void);
    _Atomic(bool) has_mapper, has_passed;
} * machines;

static bool is_real;
static int real_machine;
static const es_behaviour *tested;
static es_pid service; /* of this machine */

#define EVENTUALLY(condition)                                         \
    do {                                                              \
        int steps = story_notes.failures ? 0 : PATIENCE_MS / STEP_MS; \
        while (steps && !(condition)) {                               \
            es_sleep(STEP_MS);                                        \
            steps--;                                                  \
        }                                                             \
        story_expect(steps > 0, #condition, __FILE__, __LINE__);      \
    } while (0)

static inline int this_machine(void)
{
    return is_real ? real_machine : es_simulated_machine();
}

static inline es_atom node_of(int machine)
{
    char name[48];
    es_atom node = {0};
    snprintf(name, sizeof name, "n%d@%d.0.0.%d", machine, is_real ? 127 : 10, is_real ? 1 : machine + 1);
    EXPECT_INT(es_atom_make(name, strlen(name), &node), ES_OK);
    return node;
}

static inline void joins(void)
{
    const es_join_options options = {.cookie = "secret", .insecure_cleartext = !is_real};
    EVENTUALLY(es_node_join(es_atom_text(node_of(this_machine())), &options) == ES_OK);
}

static inline void leaves(void)
{
    (void)es_node_leave(1000); /* it has left in any case */
}

static inline void starts(void)
{
    service = es_start(tested, 0);
}

static inline void stops(void)
{
    EXPECT_INT(es_stop_process(service, es_am_shutdown, ES_INFINITY), ES_OK);
}

static inline void dies(void)
{
    es_send_exit(service, es_am_kill);
    leaves();
}

static inline void is_killed(void)
{
    machines->task[real_machine] = NULL;
    raise(SIGKILL);
}

/* Runs `task` on `machine`, and waits for it. */
static inline void on(int machine, void (*task)(void))
{
    machines->task[machine] = task;
    EVENTUALLY(!machines->task[machine]);
}

static inline void on_all_listed(void (*task)(void))
{
    for (int machine = 1; machine < MACHINES; machine++)
        on(machine, task);
}

static inline void machine_main(void *unused)
{
    const int me = this_machine();
    (void)unused;
    EVENTUALLY(me == 0 || machines->has_mapper);
    es_application_set_env("bank", nodes, ES_LIST(node_of(1), node_of(2), node_of(3)));
    joins();
    machines->has_mapper = true;
    if (me == 0)
        story_notes.body();
    for (; me != 0 && !story_notes.failures; es_sleep(STEP_MS)) {
        void (*task)(void) = machines->task[me];
        if (task)
            task();
        if (task && !story_notes.failures)
            machines->task[me] = NULL;
    }
    if (story_notes.failures)
        fprintf(stderr, "machine %d: %s\n", me, story_notes.first);
    else
        machines->has_passed = true;
}

static inline void machines_reset(void (*body)(void), bool real)
{
    if (!machines)
        machines = mmap(NULL, sizeof *machines, PROT_READ | PROT_WRITE, MAP_SHARED | MAP_ANONYMOUS, -1, 0);
    assert_ptr_not_equal(machines, MAP_FAILED);
    memset(machines, 0, sizeof *machines);
    story_begin(body);
    is_real = real;
}

static inline void play_on_simulated_machines(void (*body)(void))
{
    for (uint64_t seed = test_seed_or(1); seed <= test_seed_or((uint64_t)rounds(30)); seed++) {
        machines_reset(body, false);
        if (es_simulate_cluster(MACHINES, machine_main, 1, &(es_simulation){.seed = seed}) ||
            !machines->has_passed)
            fail_msg("seed %llu", (unsigned long long)seed);
    }
}

static inline void play_on_all_machines(void (*body)(void))
{
    pid_t pids[MACHINES];
    play_on_simulated_machines(body);
    machines_reset(body, true);
    choose_mapper_port();
    for (real_machine = 0; real_machine < MACHINES; real_machine++) {
        pids[real_machine] = os_process_fork();
        if (pids[real_machine] == 0) {
            prctl(PR_SET_PDEATHSIG, SIGKILL);
            _exit(es_run(machine_main, NULL, &(es_options){.schedulers = 2}));
        }
    }
    const int status = os_process_wait(pids[0]);
    for (int machine = 1; machine < MACHINES; machine++) {
        kill(pids[machine], SIGKILL);
        os_process_wait(pids[machine]);
    }
    assert_int_equal(status, 0);
    assert_true(machines->has_passed);
}

#define CLUSTER_STORY(name)           STORY_WITH(name, 1, "", play_on_all_machines)
#define SIMULATED_CLUSTER_STORY(name) STORY_WITH(name, 1, "", play_on_simulated_machines)

static inline void stops_and_leaves(void)
{
    stops();
    leaves();
}

#endif
