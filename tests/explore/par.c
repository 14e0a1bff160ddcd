/* par.c - es_par and barriers (src/chan/par.c, barrier.c; proc/schedule/worker.c, leave.c;
 * proc/process/end.c): the branches use the stack of their starter, which goes on, or leaves its stack, when
 * the last of them has ended. */
#include "explorer.h"
#include "stage.h"

#include <engset/link.h>
#include <engset/par.h>
#include "chan/barrier.h"
#include "platform/clock.h"
#include "platform/park.h"
#include "proc/node/hooks.h"
#include "proc/schedule/schedule.h"
#include "proc/schedule/scheduler.h"

ES_ATOMS(broken);

enum { PLAYERS = 3 };

static es_pid player[PLAYERS];
static int64_t blocks;
static bool is_running;                 /* the set-up is over */
static int branches;                    /* started; the starter's own */
static _Atomic(bool) has_work[PLAYERS]; /* by worker */

static bool has_passed[PLAYERS], has_ended_well;
static es_barrier barrier;

/* Branch number 1 runs on worker 1, and number 2 on worker 2. */
void __real_esi_make_runnable_new(struct esi_process *p);
void __wrap_esi_make_runnable_new(struct esi_process *p);
void __wrap_esi_make_runnable_new(struct esi_process *p)
{
    if (!is_running) {
        __real_esi_make_runnable_new(p);
        return;
    }
    int number = ++branches;
    esi_runq_put(&esi_node.schedulers[number].runq, p);
    atomic_store_explicit(&has_work[number], true, memory_order_release);
    esi_park_wake(&stage_worker(number)->park);
}

static void run_0(void)
{
    stage_run(0);
}

static void run_1(void)
{
    stage_run(1);
}

static void run_2(void)
{
    stage_run(2);
}

static void run_branch(int number)
{
    while (!atomic_load_explicit(&has_work[number], memory_order_acquire))
        esi_park_wait(&stage_worker(number)->park, ESI_NO_DEADLINE);
    stage_run(number);
}

static void run_branch_1(void)
{
    run_branch(1);
}

static void run_branch_2(void)
{
    run_branch(2);
}

static void (*function)(void);

static void spawn_player(void)
{
    es_spawn(function);
}

static void play(int number, void (*what)(void))
{
    function = what;
    player[number] = esi_process_pid(stage_spawn(number, NULL, spawn_player));
}

static void set_up(void (*starter)(void))
{
    esi_link_is_wanted();
    stage_open(3, 3);
    for (int i = 1; i < 3; i++) /* a stack for each branch */
        explore_expect(esi_stack_open(&esi_node.schedulers[i].stacks, ESI_STACK_DEFAULT,
                                      &esi_node.schedulers[i].hot_stack) == ES_OK);
    blocks = stage_blocks();
    play(0, starter);
    is_running = true;
}

static void all_ended(void)
{
    for (int i = 0; i < PLAYERS; i++)
        explore_expect(es_pid_is_none(player[i]) || esi_process_has_ended(player[i].id));
    explore_expect(stage_blocks() == blocks);
}

/* ------------------------------------------------------------ joining */

static void sets_to_7(int64_t *number)
{
    *number = 7;
}

static void joins_two(void)
{
    int64_t numbers[2] = {0};
    es_par {
        es_branch(sets_to_7, &numbers[0]);
        es_branch(sets_to_7, &numbers[1]);
    }
    explore_expect(numbers[0] == 7 && numbers[1] == 7);
    has_ended_well = true;
}

static void set_up_join(void)
{
    set_up(joins_two);
}

static void ended_well(void)
{
    all_ended();
    explore_expect(has_ended_well);
}

/* ------------------------------------------------------------ a crash */

static void crashes(int64_t *number)
{
    *number = 7;
    es_exit(broken);
}

static void starts_one_that_crashes(void)
{
    int64_t numbers[2] = {0};
    es_term reason = es_none();
    es_try_par(&reason)
    {
        es_branch(crashes, &numbers[0]);
        es_branch(sets_to_7, &numbers[1]); /* is started, or not, and is killed, or not */
    }
    explore_expect(es_is(reason, broken) && numbers[0] == 7);
    has_ended_well = true;
}

static void set_up_crash(void)
{
    set_up(starts_one_that_crashes);
}

/* ------------------------------------------------------------ the starter ends */

/* Runs at the top of the starter's stack. Races with a branch that still writes there. */
static void checks_the_frame(void *place)
{
    (void)*(volatile int64_t *)place;
}

static void uses_the_frame(int64_t *number)
{
    *number = 7;
    es_yield(); /* where it can be killed */
    explore_expect(*number == 7);
}

static void starts_one(void)
{
    int64_t number = 0;
    explore_expect(es_own(&number, checks_the_frame) == ES_OK);
    es_par
        es_branch(uses_the_frame, &number);
    es_disown(&number);
}

static void kills_0(void)
{
    es_send_exit(player[0], es_am_kill);
}

static void set_up_killed_starter(void)
{
    set_up(starts_one);
    is_running = false;
    play(2, kills_0);
    is_running = true;
}

/* ------------------------------------------------------------ the starter has a fault */

static int64_t *frame; /* of the starter */

/* What the signal handler does, without a signal and a report. */
static void has_a_fault(void)
{
    struct esi_worker *w = esi_worker_self();
    esi_enter();
    esi_fiber_before_longjmp(&w->fiber);
    siglongjmp(w->jump, 1);
}

void __wrap_esi_fault_landed(struct esi_worker *w, struct esi_process *p);
void __wrap_esi_fault_landed(struct esi_worker *w, struct esi_process *p)
{
    (void)w;
    esi_fiber_was_left(&p->fiber);
    p->reason = (es_term){broken.w};
}

/* Runs at the top of the starter's stack. */
static bool terminate_hook(struct esi_process *self, es_term reason)
{
    (void)self;
    has_ended_well = es_is(reason, broken);
    checks_the_frame(frame);
    return false;
}

static void starts_one_and_has_a_fault(void)
{
    int64_t number = 0;
    frame = &number;
    es_par {
        es_branch(uses_the_frame, &number);
        has_a_fault();
    }
}

static void set_up_fault(void)
{
    set_up(starts_one_and_has_a_fault);
    esi_behaviour_hooks.terminate = terminate_hook;
    esi_process_slot(player[0].id)->has_terminate_hook = true;
}

/* ------------------------------------------------------------ barriers */

static void syncs_0(void)
{
    es_barrier_sync(barrier);
    has_passed[0] = true;
}

static void syncs_1(void)
{
    es_barrier_sync(barrier);
    has_passed[1] = true;
}

static void ends(void)
{
}

static void enrol(int number)
{
    struct esi_process *p = esi_process_slot(player[number].id);
    stage_become(0, NULL);
    explore_expect(esi_barrier_enrol_as(barrier, esi_chan_waiter_of(p)) == ES_OK);
    esi_worker_become(NULL);
}

static void set_up_barrier(void (*second)(void), void (*third)(void))
{
    esi_link_is_wanted();
    stage_open(3, 3);
    struct esi_process *maker = stage_process();
    stage_become(0, maker);
    barrier = es_barrier_new();
    esi_worker_become(NULL);
    blocks = stage_blocks();
    play(0, syncs_0);
    play(1, second);
    if (third)
        play(2, third);
    for (int i = 0; i < (third ? 3 : 2); i++)
        enrol(i);
    stage_become(0, maker);
    explore_expect(es_barrier_resign(barrier) == ES_OK);
    esi_worker_become(NULL);
}

static void set_up_member_ends(void)
{
    set_up_barrier(syncs_1, ends);
}

static void both_passed(void)
{
    all_ended();
    explore_expect(has_passed[0] && has_passed[1]);
}

/* The second time it is alone. */
static void kills_and_syncs_twice(void)
{
    kills_0();
    es_barrier_sync(barrier);
    syncs_1();
}

static void set_up_member_killed(void)
{
    set_up_barrier(kills_and_syncs_twice, NULL);
}

static void the_other_passed(void)
{
    all_ended();
    explore_expect(has_passed[1]);
}

static const struct explore_script scripts[] = {
    {"a starter that has a fault keeps its frames until its branch has ended",
     set_up_fault,
     {run_0, run_branch_1},
     ended_well,
     0},
    {"a barrier opens although a member is killed that has arrived",
     set_up_member_killed,
     {run_0, run_1},
     the_other_passed,
     0},
    {"a starter goes on when both branches have ended",
     set_up_join,
     {run_0, run_branch_1, run_branch_2},
     ended_well,
     6},
    {"a branch crashes while another one is started, or ends",
     set_up_crash,
     {run_0, run_branch_1, run_branch_2},
     ended_well,
     6},
    {"a starter that is killed keeps its stack until its branch has ended",
     set_up_killed_starter,
     {run_0, run_branch_1, run_2},
     all_ended,
     2},
    {"a barrier opens when the last member arrives or ends",
     set_up_member_ends,
     {run_0, run_1, run_2},
     both_passed,
     0},
};

int main(int argc, char **argv)
{
    return explore_main(argc, argv, scripts, sizeof scripts / sizeof *scripts);
}
