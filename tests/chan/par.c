/* par.c - proves what es_par and barriers promise: joining, crashes, and a stack that outlives its
 * branches. */
#include "story.h"
#include <engset/link.h>
#include <engset/par.h>
#include <engset/server.h>
#include <math.h>
#include <string.h>

ES_ATOMS(done, broken, hold, left);

static es_pid boss;

/* ---- joining ---- */

static void doubles(int64_t *number)
{
    for (int i = 0; i < 3; i++)
        es_yield();
    *number *= 2;
}

STORY(a_block_waits_for_all_its_branches, "")
{
    int64_t numbers[20], sum = 0;
    for (int i = 0; i < 20; i++)
        numbers[i] = i;
    es_par {
        for (int i = 0; i < 20; i++)
            es_branch(doubles, &numbers[i]);
    }
    for (int i = 0; i < 20; i++)
        sum += numbers[i];
    EXPECT(sum == 2 * 190);
    es_par {
    }
}

static void answers(es_term to)
{
    es_send(to, done);
}

STORY(a_branch_takes_what_a_process_takes, "")
{
    es_par
        es_branch(answers, es_self());
    EXPECT(got(done));
}

/* ---- crashes ---- */

static void waits_for_ever(int *unused)
{
    (void)unused;
    es_send(boss, go);
    es_sleep(ES_INFINITY);
}

static void crashes(int *started)
{
    (void)started;
    es_exit(ES_TUPLE(broken, 7));
}

/* Without those that are about to be gone. */
static int64_t processes_now(void)
{
    return es_processes(NULL, 0);
}

STORY(a_crash_ends_the_other_branches_and_is_reported, "CHN-10")
{
    int64_t before = processes_now();
    int unused = 0, code = 0;
    es_term reason;
    boss = es_self();
    es_try_par(&reason)
    {
        es_branch(waits_for_ever, &unused);
        es_branch(waits_for_ever, &unused);
        EXPECT(got(go) && got(go));
        es_branch(crashes, &unused);
    }
    EXPECT(es_match(reason, ES_TUPLE(broken, &code)) && code == 7);
    es_drop(reason);
    EXPECT(processes_now() == before);
    es_try_par(&reason) es_branch(doubles, &(int64_t){1});
    EXPECT(es_is(reason, es_am_normal));
}

static void has_a_branch_that_crashes(void)
{
    int unused = 0;
    es_par
        es_branch(crashes, &unused);
    EXPECT(!"the block went on");
}

STORY(without_a_handler_the_starter_ends_with_the_reason, "CHN-10")
{
    es_ref ref;
    es_spawn_monitor(&ref, has_a_branch_that_crashes);
    EXPECT(got(ES_TUPLE(es_am_DOWN, ref, ES_ANY, ES_ANY, ES_TUPLE(broken, 7))));
}

STORY(leaving_the_block_ends_the_branches, "")
{
    int64_t before = processes_now();
    int unused = 0;
    boss = es_self();
    es_par {
        es_branch(waits_for_ever, &unused);
        EXPECT(got(go));
        break;
    }
    EXPECT(processes_now() == before);
}

static void takes_a_term(es_term term)
{
    (void)term;
}

/* Erlang has no infinite floats. */
static void starts_with_a_bad_term(void)
{
    es_par
        es_branch(takes_a_term, es_lend(ES_TUPLE(broken, HUGE_VAL)));
}

STORY(a_term_that_cannot_be_copied_ends_the_starter, "")
{
    es_ref ref;
    es_spawn_monitor(&ref, starts_with_a_bad_term);
    EXPECT(got(ES_TUPLE(es_am_DOWN, ref, ES_ANY, ES_ANY, ES_TUPLE(es_am_badarg, ES_ANY))));
}

/* ---- the starter ends ---- */

enum { FILLED = 64 };

static int64_t seen_damaged;

/* Reads the starter's variable until it is killed: the destructor runs before the starter's stack is used for
 * anything else. */
static void checks_for_damage(void *place)
{
    const volatile int64_t *numbers = place;
    for (int i = 0; i < FILLED; i++)
        if (numbers[i] != 1000 + i)
            __atomic_add_fetch(&seen_damaged, 1, __ATOMIC_RELAXED);
    es_send(boss, left);
}

static void uses_the_frame(int64_t *numbers)
{
    EXPECT(es_own(numbers, checks_for_damage) == ES_OK);
    es_send(boss, go);
    es_sleep(ES_INFINITY);
}

static void start_and(void (*then)(void))
{
    int64_t numbers[FILLED];
    for (int i = 0; i < FILLED; i++)
        numbers[i] = 1000 + i;
    es_par {
        es_branch(uses_the_frame, numbers);
        es_branch(uses_the_frame, numbers);
        if (then)
            then();
    }
}

static void starts_and_waits(void)
{
    start_and(NULL);
}

static void exits_here(void)
{
    EXPECT(got(hold));
    es_exit(broken);
}

static void starts_and_exits(void)
{
    start_and(exits_here);
}

static void faults(void)
{
    EXPECT(got(hold));
    *(volatile int *)8 = 1;
}

static void starts_and_faults(void)
{
    start_and(faults);
}

/* Both branches have ended before the end of the starter is reported. */
static void expect_end(es_ref ref, es_literal reason)
{
    EXPECT(got(left) && got(left));
    EXPECT(got(ES_TUPLE(es_am_DOWN, ref, ES_ANY, ES_ANY, reason)));
    EXPECT(seen_damaged == 0);
}

STORY(a_starter_that_is_killed_keeps_its_stack_until_its_branches_have_ended, "CHN-10")
{
    es_ref ref;
    boss = es_self();
    es_pid starter = es_spawn_monitor(&ref, starts_and_waits);
    EXPECT(got(go) && got(go));
    for (int i = 0; i < 10; i++)
        es_send(starter, hold); /* what comes meanwhile does not disturb it */
    es_send_exit(starter, es_am_kill);
    expect_end(ref, ES_T(es_am_killed));
}

STORY(so_does_one_that_exits, "CHN-10")
{
    es_ref ref;
    boss = es_self();
    es_pid starter = es_spawn_monitor(&ref, starts_and_exits);
    EXPECT(got(go) && got(go));
    es_send(starter, hold);
    expect_end(ref, ES_T(broken));
}

STORY(so_does_one_that_has_a_fault, "CHN-10")
{
    es_ref ref;
    boss = es_self();
    es_pid starter = es_spawn_monitor(&ref, starts_and_faults);
    EXPECT(got(go) && got(go));
    es_send(starter, hold);
    expect_end(ref, ES_TUPLE(es_am_signal, ES_ANY, ES_ANY));
}

/* ---- a server ---- */

typedef struct {
    int calls;
} worker;

static es_answer worker_call(worker *self, es_term request, es_from from)
{
    (void)from;
    self->calls++;
    if (es_is(request, hold))
        start_and(faults);
    return es_reply(self->calls);
}

static void worker_terminate(worker *self, es_term reason)
{
    (void)reason;
    es_send(boss, ES_TUPLE(done, self->calls));
}

ES_SERVER(worker_server, worker, .call = worker_call, .terminate = worker_terminate);

static void calls_worker(es_term pid)
{
    es_term answer;
    (void)es_try_call(pid, hold, ES_INFINITY, &answer);
}

STORY(a_servers_terminate_runs_when_its_branches_have_ended, "")
{
    boss = es_self();
    es_pid pid = es_start(&worker_server, done);
    es_ref ref = es_monitor(pid);
    es_unlink(pid);
    es_spawn(calls_worker, pid);
    EXPECT(got(go) && got(go));
    es_send(pid, hold);
    EXPECT(got(left) && got(left) && got(ES_TUPLE(done, 1)));
    EXPECT(got(ES_TUPLE(es_am_DOWN, ref, ES_ANY, ES_ANY, ES_ANY)));
    EXPECT(seen_damaged == 0);
}

static void notifies_and_waits(int *unused)
{
    (void)unused;
    es_send(boss, ES_TUPLE(go, es_self()));
    es_sleep(ES_INFINITY);
}

static es_answer leaver_call(worker *self, es_term request, es_from from)
{
    (void)request;
    (void)from;
    es_par {
        es_branch(notifies_and_waits, &self->calls);
        es_receive
            es_case(hold)
                es_answer_now(es_reply(left));
    }
    return es_noreply();
}

ES_SERVER(leaver_server, worker, .call = leaver_call);

STORY(a_callback_that_is_left_ends_its_branches, "")
{
    es_pid branch = ES_NO_PID;
    boss = es_self();
    es_pid pid = es_start(&leaver_server, done);
    es_spawn(calls_worker, pid);
    es_receive
        es_case(ES_TUPLE(go, &branch)) {
        }
    es_ref ref = es_monitor(branch);
    es_send(pid, hold);
    EXPECT(got(ES_TUPLE(es_am_DOWN, ref, ES_ANY, ES_ANY, es_am_killed)));
}

static _Atomic(uint64_t) user;
static _Atomic(bool) was_early;

/* Stands for free(): the branch must not use the memory any more. */
static void frees(void *unused)
{
    es_info info;
    (void)unused;
    if (es_process_info((es_pid){.id = user}, &info))
        was_early = true;
}

static void defers_and_starts(void)
{
    es_defer(frees, NULL);
    int unused = 0;
    es_par {
        es_branch(notifies_and_waits, &unused);
        for (;;)
            es_receive
                es_after(0) {
                }
    }
}

STORY(what_branches_use_is_not_freed_before_their_end, "")
{
    es_pid branch = ES_NO_PID;
    es_ref ref;
    boss = es_self();
    es_pid starter = es_spawn_monitor(&ref, defers_and_starts);
    es_receive
        es_case(ES_TUPLE(go, &branch)) {
        }
    user = branch.id;
    es_send_exit(starter, es_am_shutdown);
    EXPECT(got(ES_TUPLE(es_am_DOWN, ref, ES_ANY, ES_ANY, es_am_shutdown)));
    EXPECT(!was_early);
}

/* ---- nesting ---- */

enum { DEPTH = 1000 };

static void nests(int *depth)
{
    int below = *depth - 1;
    if (below > 0)
        es_par
            es_branch(nests, &below);
    *depth = below;
}

STORY(blocks_nest_a_thousand_deep, "CHN-11")
{
    int64_t before = processes_now();
    for (int i = 0; i < rounds(2000); i++) {
        int depth = DEPTH;
        es_par
            es_branch(nests, &depth);
        EXPECT(depth == 0);
    }
    EXPECT(processes_now() == before);
}

static void nests_and_crashes(int *depth)
{
    int below = *depth - 1;
    if (below == 0)
        es_exit(broken);
    es_par
        es_branch(nests_and_crashes, &below);
}

STORY(a_crash_goes_through_all_levels, "CHN-11")
{
    int64_t before = processes_now();
    int depth = DEPTH;
    es_term reason;
    es_try_par(&reason) es_branch(nests_and_crashes, &depth);
    EXPECT(es_is(reason, broken) && processes_now() == before);
}

/* ---- barriers ---- */

enum { MEMBERS = 5, PHASES = 50 };

typedef struct {
    es_barrier barrier;
    int64_t phase[MEMBERS];
    int64_t faults;
} race;

typedef struct {
    race *race;
    int number, phases;
} runner;

static void runs(runner *self)
{
    race *r = self->race;
    for (int64_t i = 1; i <= self->phases; i++) {
        __atomic_store_n(&r->phase[self->number], i, __ATOMIC_RELAXED);
        es_barrier_sync(r->barrier);
        for (int k = 0; k < MEMBERS; k++) /* no member that still takes part is behind */
            if (k != 0 && __atomic_load_n(&r->phase[k], __ATOMIC_RELAXED) < i)
                __atomic_add_fetch(&r->faults, 1, __ATOMIC_RELAXED);
        es_barrier_sync(r->barrier);
    }
}

STORY(those_who_are_enrolled_wait_for_each_other, "")
{
    race r = {.barrier = es_barrier_new()};
    runner runners[MEMBERS];
    es_par_barrier(r.barrier)
    {
        for (int i = 0; i < MEMBERS; i++) {
            /* the first one ends early, and the others no longer wait for it */
            runners[i] = (runner){&r, i, i == 0 ? PHASES / 2 : PHASES};
            es_branch(runs, &runners[i]);
        }
    }
    EXPECT(r.faults == 0);
    es_barrier_sync(r.barrier); /* alone */
    EXPECT(es_barrier_resign(r.barrier) == ES_OK && es_barrier_resign(r.barrier) == ES_ENOTFOUND);
    EXPECT(es_barrier_enrol(r.barrier) == ES_ECLOSED);
}

static void enrols_and_waits(es_barrier barrier)
{
    EXPECT(es_barrier_enrol(barrier) == ES_OK && es_barrier_enrol(barrier) == ES_OK);
    es_send(boss, go);
    es_barrier_sync(barrier);
    es_send(boss, done);
}

STORY(a_member_that_is_killed_is_no_longer_waited_for, "")
{
    es_barrier barrier = es_barrier_new();
    boss = es_self();
    es_ref ref;
    es_pid first = es_spawn_monitor(&ref, enrols_and_waits, barrier);
    es_spawn(enrols_and_waits, barrier);
    EXPECT(got(go) && got(go));
    es_send_exit(first, es_am_kill);
    EXPECT(got(ES_TUPLE(es_am_DOWN, ref, ES_ANY, ES_ANY, ES_ANY)));
    es_barrier_sync(barrier);
    EXPECT(got(done));
}

static void syncs_uninvited(es_barrier barrier)
{
    es_barrier_sync(barrier);
}

STORY(who_is_not_enrolled_may_not_wait, "")
{
    es_ref ref;
    es_spawn_monitor(&ref, syncs_uninvited, es_barrier_new());
    EXPECT(got(ES_TUPLE(es_am_DOWN, ref, ES_ANY, ES_ANY, ES_ANY)));
}
