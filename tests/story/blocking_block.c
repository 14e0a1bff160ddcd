/* blocking_block.c - ES_BLOCKING: a process keeps its thread, and gives its scheduler away. */
#include <errno.h>
#include <pthread.h>
#include <semaphore.h>
#include <sys/syscall.h>
#include <unistd.h>
#include "blocking_block.h"
#include "quiet.h"
#include "real_node.h"

ES_ATOMS(inside, done);

static es_pid observer;
static sem_t gate;
static _Atomic(int) count;

static long thread_now(void)
{
    return syscall(SYS_gettid);
}

static void play_with_gate(es_options options, void (*body)(void))
{
    count = 0;
    sem_init(&gate, 0, 0);
    play_with(body, &options);
    sem_destroy(&gate);
}

static void play_on_one(void (*body)(void))
{
    play_with_gate((es_options){.schedulers = 1}, body);
}

static void play_on_two(void (*body)(void))
{
    play_with_gate((es_options){.schedulers = 2}, body);
}

static void play_with_two_spares(void (*body)(void))
{
    play_with_gate((es_options){.schedulers = 1, .spare_thread_limit = 2, .dedicated_thread_limit = 1}, body);
}

static void await_count(int wanted)
{
    for (int i = 0; i < STORY_PATIENCE_MS && count < wanted; i++)
        es_sleep(1);
    EXPECT(count >= wanted);
}

/* ---- the scheduler and the thread ---- */

static void waits_at_the_gate(void)
{
    ES_BLOCKING {
        EXPECT(runs_alone());
        count++;
        sem_wait(&gate);
    }
}

STORY_WITH(other_processes_run_while_many_are_in_blocks, 1, "", play_on_one)
{
    enum { CALLERS = 40 };
    es_pid pids[CALLERS];
    for (int i = 0; i < CALLERS; i++)
        pids[i] = es_spawn(waits_at_the_gate);
    await_count(CALLERS);
    for (int i = 0; i < CALLERS; i++)
        sem_post(&gate);
    for (int i = 0; i < CALLERS; i++)
        wait_for_end(pids[i]);
    EXPECT(reserved_count() == 0);
}

static __thread uint64_t thread_user;

static void checks_its_thread(void)
{
    static pthread_mutex_t lock = PTHREAD_ERRORCHECK_MUTEX_INITIALIZER_NP;
    const uint64_t id = es_self().id;
    for (int i = 0; i < 30; i++) {
        long thread;
        errno = EDOM;
        ES_BLOCKING {
            EXPECT(errno == EDOM);
            thread = thread_now();
            EXPECT(pthread_mutex_lock(&lock) == 0);
            thread_user = id;
            es_yield();
            if (i % 10 == 0)
                es_sleep(1);
            EXPECT(thread_user == id);
            EXPECT(pthread_mutex_unlock(&lock) == 0);
            errno = ERANGE;
        }
        EXPECT(errno == ERANGE);
        EXPECT(thread_now() == thread);
        es_yield();
    }
}

/* If another process ran in the thread during the wait, it would get EDEADLK from the lock. */
STORY_WITH(errno_locks_and_thread_locals_stay_right_over_waits_in_a_block, 1, "", play_on_two)
{
    enum { CALLERS = 8 };
    es_pid pids[CALLERS];
    for (int i = 0; i < CALLERS; i++)
        pids[i] = es_spawn(checks_its_thread);
    for (int i = 0; i < CALLERS; i++)
        wait_for_end(pids[i]);
}

static void answers(void)
{
    es_send(observer, done);
}

STORY(a_block_may_spawn_send_and_receive, "")
{
    observer = es_self();
    ES_BLOCKING {
        es_spawn(answers);
        EXPECT(got(done));
    }
    EXPECT(is_unpinned(es_self()));
}

STORY_WITH(an_inner_block_gives_the_scheduler_away_again_and_does_not_end_the_outer_one, 1, "", play_on_one)
{
    ES_BLOCKING {
        ES_BLOCKING {
            EXPECT(runs_alone());
        }
        EXPECT(runs_alone());
        es_yield();
        ES_BLOCKING {
            EXPECT(runs_alone());
        }
        EXPECT(!is_unpinned(es_self()));
    }
    EXPECT(is_unpinned(es_self()));
}

STORY_WITH(a_block_keeps_a_pin_that_was_there, 1, "", play_on_two)
{
    es_pin();
    const long thread = thread_now();
    ES_BLOCKING {
        EXPECT(runs_alone());
    }
    es_sleep(1);
    EXPECT(thread_now() == thread);
    es_unpin();
    EXPECT(reserved_count() == 0);
    EXPECT(is_unpinned(es_self()));
}

static void yields_in_a_block(void)
{
    ES_BLOCKING {
        count++;
        while (sem_trywait(&gate) != 0)
            es_yield();
    }
}

STORY_WITH(processes_in_blocks_starve_neither_the_queue_nor_the_timers, 1, "", play_on_one)
{
    enum { CALLERS = 4 };
    for (int i = 0; i < CALLERS; i++)
        es_spawn(yields_in_a_block);
    await_count(CALLERS);
    for (int i = 0; i < 20; i++)
        es_sleep(i % 2);
    for (int i = 0; i < CALLERS; i++)
        sem_post(&gate);
}

/* ---- the ways out ---- */

static int returns_from_a_block(void)
{
    ES_BLOCKING {
        return 7;
    }
}

STORY(break_continue_return_and_goto_leave_the_block, "")
{
    int turns = 0;
    for (int i = 0; i < 2; i++) {
        ES_BLOCKING {
            if (i == 0)
                break;
            continue;
        }
        turns++;
        EXPECT(is_unpinned(es_self()));
    }
    EXPECT(turns == 2);
    EXPECT(returns_from_a_block() == 7);
    EXPECT(is_unpinned(es_self()));
    ES_BLOCKING {
        goto out;
    }
    EXPECT(false);
out:
    EXPECT(is_unpinned(es_self()));
    EXPECT(reserved_count() == 0);
}

static es_next stops(void *state, es_term any)
{
    (void)state, (void)any;
    EXPECT(is_unpinned(es_self()));
    return ES_STOP;
}

static void reacts_in_a_block(void)
{
    ES_BLOCKING {
        es_react(stops, NULL);
    }
}

static void finds_no_pin(void)
{
    EXPECT(is_unpinned(es_self()));
}

static void becomes_in_a_block(void)
{
    ES_BLOCKING {
        es_become(finds_no_pin);
    }
}

STORY_WITH(a_process_that_gives_up_its_stack_leaves_the_block, 1, "", play_on_two)
{
    const es_pid reactor = es_spawn(reacts_in_a_block);
    es_send(reactor, go);
    wait_for_end(reactor);
    wait_for_end(es_spawn(becomes_in_a_block));
    EXPECT(reserved_count() == 0);
}

static void (*ending)(void);
static int *volatile nowhere;
static volatile bool forever = true;

static __attribute__((no_sanitize("undefined"))) void faults(void)
{
    *nowhere = 1;
}

static void exits_now(void)
{
    es_exit(done);
}

static void sleeps_in_libc(void)
{
    count++;
    sleep(STORY_PATIENCE_MS / 100);
}

static void computes(void)
{
    count++;
    while (forever) {
    }
}

static void waits_in_engset(void)
{
    count++;
    waits();
}

static void destructor_checks(void *thread)
{
    EXPECT(*(long *)thread == thread_now());
    ES_BLOCKING {
        es_send(observer, inside);
    }
}

static void ends_in_a_block(void)
{
    static long thread;
    EXPECT(es_own(&thread, destructor_checks) == ES_OK);
    ES_BLOCKING {
        thread = thread_now();
        ending();
    }
    EXPECT(false);
}

static void end_in_a_block(void (*how)(void), bool is_killed)
{
    es_trap_exit(true);
    observer = es_self();
    ending = how;
    count = 0;
    const es_pid pid = es_spawn_link(ends_in_a_block);
    if (is_killed) {
        await_count(1);
        es_send_exit(pid, es_am_kill);
        EXPECT(got_exit(pid, es_am_killed));
    } else if (how == exits_now) {
        EXPECT(got_exit(pid, done));
    } else {
        EXPECT(got_exit(pid, ES_TUPLE(es_am_signal, ES_ANY, ES_ANY)));
    }
    EXPECT(there_is(inside));
    EXPECT(no_thread_stays_reserved());
}

STORY_WITH(a_fault_or_an_exit_in_a_block_ends_the_process_in_its_thread, 1, "", play_on_two)
{
    end_in_a_block(faults, false);
    end_in_a_block(abort, false);
    end_in_a_block(exits_now, false);
}

STORY_WITH(a_kill_ends_a_process_in_a_block_in_its_thread, 1, "", play_on_two)
{
    end_in_a_block(sleeps_in_libc, true);
    end_in_a_block(waits_in_engset, true);
    if (!ESI_TSAN) /* it delays a signal until the next call */
        end_in_a_block(computes, true);
}

typedef struct {
    int unused;
} handler_state;

static es_answer handler_ends_in_a_block(handler_state *self, es_term event)
{
    (void)self, (void)event;
    ES_BLOCKING {
        ending();
    }
    return es_ok();
}
ES_EVENT_HANDLER(failing_handler, handler_state, .event = handler_ends_in_a_block);

STORY_WITH(a_process_that_survives_an_error_in_a_block_has_left_the_block, 1, "", play_on_two)
{
    const es_pid manager = es_event_start(NULL);
    for (int i = 0; i < 2; i++) {
        ending = i ? faults : exits_now;
        EXPECT(es_event_add(manager, ES_HANDLER(failing_handler), go, NULL) == ES_OK);
        EXPECT(es_event_sync_notify(manager, go) == ES_OK);
        EXPECT(is_unpinned(manager));
        EXPECT(reserved_count() == 0);
    }
}

/* ---- where no scheduler can be given away ---- */

static _Atomic(bool) is_over;

static void goes_from_block_to_block(void)
{
    count++;
    while (!is_over) {
        ES_BLOCKING {
            usleep(200);
        }
    }
}

STORY_WITH(without_spare_threads_all_blocks_run_in_turn, 1, "", play_with_two_spares)
{
    enum { CALLERS = 20 };
    es_pid pids[CALLERS];
    is_over = false;
    use_up_dedicated_threads();
    for (int i = 0; i < CALLERS; i++)
        pids[i] = es_spawn(goes_from_block_to_block);
    await_count(CALLERS);
    is_over = true;
    for (int i = 0; i < CALLERS; i++)
        wait_for_end(pids[i]);
    es_node_info node;
    es_node_info_get(&node);
    EXPECT(node.threads - node.dedicated_threads == 3);
}

STORY_WITH(without_spare_threads_a_block_keeps_its_scheduler_and_may_wait, 1, "", play_with_two_spares)
{
    use_up_dedicated_threads();
    const es_pid pids[] = {es_spawn(waits_at_the_gate), es_spawn(waits_at_the_gate)};
    await_count(2);
    observer = es_self();
    ES_BLOCKING {
        EXPECT(!runs_alone());
        es_spawn(answers);
        EXPECT(got(done));
        sem_post(&gate);
        sem_post(&gate);
    }
    wait_for_end(pids[0]);
    wait_for_end(pids[1]);
}

SIMULATED_STORY(in_a_simulated_world_it_is_a_plain_block, "")
{
    ES_BLOCKING {
        EXPECT(esi_worker_self()->holds != NULL);
        EXPECT(is_unpinned(es_self()));
    }
}

TEST(test_outside_the_runtime_it_is_a_plain_block)
{
    assert_int_equal(returns_from_a_block(), 7);
    assert_int_equal(es_node_start(NULL), ES_OK);
    assert_int_equal(returns_from_a_block(), 7);
    assert_int_equal(es_node_stop(STORY_PATIENCE_MS), ES_OK);
}

static void notes_its_thread(void *thread)
{
    ES_BLOCKING {
        EXPECT(!runs_alone());
    }
    es_yield();
    *(long *)thread = thread_now();
}

TEST(test_a_driven_node_stays_in_its_thread)
{
    long thread = 0;
    story_begin(NULL);
    assert_int_equal(es_node_start(&(es_options){.is_driven = true}), ES_OK);
    es_spawn(notes_its_thread, (void *)&thread);
    while (!thread)
        es_loop_step(1000000);
    assert_int_equal(es_node_stop(STORY_PATIENCE_MS), ES_OK);
    assert_int_equal(story_notes.failures, 0);
    assert_int_equal(thread, thread_now());
}

int main(void)
{
    be_quiet();
    return run_all_tests(NULL, NULL);
}
