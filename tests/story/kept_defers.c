/* kept_defers.c - es_defer() functions after an exit signal, and an unlock during an abnormal exit. */
#include <engset.h>
#include <poll.h>
#include <pthread.h>
#include <stdlib.h>
#include <sys/socket.h>
#include <unistd.h>
#include "base/shadow.h"
#include "expect.h"
#include "outcome.h"
#include "proc/process/defer.h"
#include "proc/process/limit_kill.h"
#include "proc/schedule/schedule.h"

ES_ATOMS(ready, boom);

static char trace[16];
static _Atomic(int) trace_length;
static es_pid tester, other;
static es_mutex lock;
static int ends[2];

static void note(void *letter)
{
    trace[trace_length] = *(const char *)letter;
    trace_length++;
}

static void begin(void)
{
    memset(trace, 0, sizeof trace);
    trace_length = 0;
    tester = es_self();
    lock = (es_mutex)ES_MUTEX_INIT;
}

/* Spawns `body`, and sends it the signal when it is ready. Returns the milliseconds until its DOWN. */
static int64_t signal_when_ready(void (*body)(es_term), int argument, es_atom reason)
{
    es_ref monitor;
    const es_pid pid = es_spawn_monitor(&monitor, body, argument);
    EXPECT(got(ready));
    let_all_come_to_rest();
    es_send_exit(pid, reason);
    return took_ms(EXPECT(got_down(monitor, pid, es_atom_equal(reason, es_am_kill) ? es_am_killed : reason)));
}

static void play_with_interrupts(void (*body)(void))
{
    if (ESI_TSAN)
        skip_since("ThreadSanitizer delays the signal that interrupts a computation");
    play_real(body);
}
#define INTERRUPT_STORY(name) STORY_WITH(name, 1, "", play_with_interrupts)

/* Returns when `pid` waits. */
static void await_waiting(es_pid pid)
{
    for (es_info info; es_process_info(pid, &info) && info.state != ES_STATE_WAITING;)
        es_sleep(1);
}

static int int_of(es_term argument)
{
    int value = 0;
    EXPECT(es_match(argument, &value));
    return value;
}

/* ---- where the signal finds the process ---- */

enum { SLEEPS, RECEIVES, SIGNALS_ITSELF, CALLS, LOCKS, HIBERNATES, AWAITS, BRANCHES, ON_BIG_STACK, WAITS };

static es_term task_waits(es_term args)
{
    waits();
    return args;
}

static void waits_with(void *unused)
{
    (void)unused;
    waits();
}

static void waits_in(es_term argument)
{
    char outer[] = "b";
    char inner[] = "a";
    es_must(es_own("c", note));
    es_defer(note, outer);
    es_defer(note, inner);
    es_send(tester, ready);
    switch (int_of(argument)) {
    case SLEEPS:
        es_sleep(ES_INFINITY);
        break;
    case SIGNALS_ITSELF:
        es_send_exit(es_self(), es_am_shutdown);
        break;
    case CALLS:
        es_ask(other, go, ES_INFINITY, ES_ANY);
        break;
    case LOCKS:
        es_must(es_mutex_lock(&lock));
        break;
    case HIBERNATES:
        es_hibernate();
        break;
    case AWAITS:
        es_drop(es_task_await(es_task_async(task_waits, 0), ES_INFINITY));
        break;
    case BRANCHES:
        es_par {
            es_branch(waits);
            waits();
        }
        break;
    case ON_BIG_STACK:
        es_must(es_on_big_stack(1 << 20, waits_with, NULL));
        break;
    default:
        break;
    }
    waits();
}

STORY(functions_see_their_locals_and_precede_the_destructors_after_each_kind_of_wait, "")
{
    other = es_spawn(waits);
    for (int wait = 0; wait < WAITS; wait++) {
        begin();
        es_must(es_mutex_lock(&lock));
        signal_when_ready(waits_in, wait, wait % 2 ? es_am_kill : es_am_shutdown);
        EXPECT_TEXT(trace, "abc");
        es_mutex_unlock(&lock);
    }
}

static void computes(es_term unused)
{
    (void)unused;
    es_must(es_own("o", note));
    es_defer(note, "!");
    note("r");
    while (trace_length >= 0)
        continue;
}

INTERRUPT_STORY(interrupted_code_runs_no_function)
{
    begin();
    es_ref monitor;
    const es_pid pid = es_spawn_monitor(&monitor, computes, 0);
    while (trace_length == 0)
        es_sleep(1);
    es_send_exit(pid, es_am_kill);
    EXPECT(got_down(monitor, pid, es_am_killed));
    while (trace_length < 2) /* it may have been stranded */
        es_sleep(1);
    EXPECT_TEXT(trace, "ro");
}

static pthread_mutex_t plain_lock = PTHREAD_MUTEX_INITIALIZER;

static void holds_plain_lock(es_term unused)
{
    (void)unused;
    pthread_mutex_lock(&plain_lock);
    es_defer(pthread_mutex_unlock, &plain_lock);
    es_send(tester, ready);
    waits();
}

INTERRUPT_STORY(a_function_unlocks_a_pthread_mutex_on_the_thread_that_has_locked_it)
{
    begin();
    es_ref monitor;
    const es_pid pid = es_spawn_monitor(&monitor, holds_plain_lock, 0);
    EXPECT(got(ready));
    await_waiting(pid);
    es_send_exit(pid, es_am_kill);
    EXPECT(got_down(monitor, pid, es_am_killed));
    if (EXPECT_INT(pthread_mutex_trylock(&plain_lock), 0))
        pthread_mutex_unlock(&plain_lock);
}

static pthread_mutex_t condition_lock = PTHREAD_MUTEX_INITIALIZER;

static void waits_for_condition(es_term unused)
{
    static pthread_cond_t never = PTHREAD_COND_INITIALIZER;
    (void)unused;
    pthread_mutex_lock(&condition_lock);
    es_defer(note, "!"); /* as an unlock, which would release another thread's lock */
    es_send(tester, ready);
    for (;;)
        pthread_cond_wait(&never, &condition_lock);
}

INTERRUPT_STORY(no_function_runs_without_the_mutex_of_a_condition_wait)
{
    begin();
    es_ref monitor;
    const es_pid pid = es_spawn_monitor(&monitor, waits_for_condition, 0);
    EXPECT(got(ready));
    pthread_mutex_lock(&condition_lock); /* so it has begun to wait */
    pthread_mutex_unlock(&condition_lock);
    es_send_exit(pid, es_am_kill);
    EXPECT(got_down(monitor, pid, es_am_killed));
    EXPECT_TEXT(trace, "");
}

/* Sanitizers must see each jump, and clang has the builtin only on some processors. */
#if defined(__x86_64__) && !ESI_ASAN && !ESI_TSAN
static void *jump_target[5];

static __attribute__((noinline)) void jumps_unseen(void)
{
    es_defer(note, "!");
    __builtin_longjmp(jump_target, 1);
}

/* Only a frame that has been overwritten shows that its block is gone. */
static __attribute__((noinline)) void overwrites_frames(void)
{
    char bytes[4096];
    explicit_bzero(bytes, sizeof bytes);
}

static void waits_after_jump(es_term unused)
{
    (void)unused;
    es_defer(note, "a");
    if (!esi_shadow_is_on()) {
        if (!__builtin_setjmp(jump_target))
            jumps_unseen();
        overwrites_frames();
    }
    es_send(tester, ready);
    waits();
}

SIMULATED_STORY(a_block_that_a_jump_has_left_runs_no_function, "")
{
    begin();
    signal_when_ready(waits_after_jump, 0, es_am_kill);
    EXPECT_TEXT(trace, "a");
}
#endif

/* ---- children ---- */

static void notes_slowly(void *time_ms)
{
    es_sleep(*(const int *)time_ms);
    note("c");
}

static void child_main(es_term argument)
{
    static int time_ms;
    time_ms = int_of(argument);
    es_must(es_own(&time_ms, notes_slowly));
    es_send(tester, ready);
    waits();
}

static void parent_main(es_term child_ms)
{
    es_must(es_own("o", note));
    es_defer(note, "d");
    es_spawn_link(child_main, child_ms);
    exits_when_told();
}

SIMULATED_STORY(functions_run_after_the_children_at_a_signal_and_before_them_at_an_exit, "")
{
    begin();
    signal_when_ready(parent_main, 100, es_am_shutdown);
    EXPECT_TEXT(trace, "cdo");

    begin();
    const es_pid pid = es_spawn(parent_main, 100);
    EXPECT(got(ready));
    tell_to_exit(pid, boom);
    wait_for_end(pid);
    EXPECT_TEXT(trace, "dco");
}

SIMULATED_STORY(functions_wait_for_a_stuck_child_and_the_down_does_not, "")
{
    begin();
    EXPECT_INT(signal_when_ready(parent_main, 3000, es_am_shutdown) / 100, 10);
    EXPECT_TEXT(trace, "");
    es_sleep(3000);
    EXPECT_TEXT(trace, "cdo");
}

static void parent_with_lock(es_term child_ms)
{
    es_must(es_mutex_lock(&lock));
    es_defer(es_mutex_unlock, &lock);
    es_defer(note, "!");
    es_spawn_link(child_main, child_ms);
    waits();
}

SIMULATED_STORY(a_stuck_child_keeps_no_mutex_locked_and_no_function_runs_without_it, "")
{
    begin();
    signal_when_ready(parent_with_lock, 3000, es_am_shutdown);
    EXPECT_INT(took_ms(EXPECT_INT(es_mutex_lock(&lock), ES_ECLOSED)), 0);
    es_sleep(3000);
    EXPECT_TEXT(trace, "c");
    es_mutex_unlock(&lock);
}

/* ---- one second ---- */

enum { SLEEPS_FOREVER, RECEIVES_FOREVER, EXITS_AGAIN, ABORTS, COMPUTES };

static void misbehaves(int *how)
{
    if (*how == SLEEPS_FOREVER)
        es_sleep(ES_INFINITY);
    if (*how == RECEIVES_FOREVER)
        waits();
    if (*how == EXITS_AGAIN)
        es_exit(boom);
    if (*how == ABORTS)
        abort();
    while (trace_length >= 0)
        continue;
}

static void defers_badly(es_term argument)
{
    int how = int_of(argument);
    es_must(es_own("o", note));
    es_defer(note, "d");
    es_defer(misbehaves, &how);
    es_send(tester, ready);
    waits();
}

LOGGED_STORY(a_function_that_waits_is_cut_off_after_one_second)
{
    begin();
    EXPECT_INT(signal_when_ready(defers_badly, SLEEPS_FOREVER, es_am_kill) / 100, 10);
    EXPECT_TEXT(trace, "o");
    EXPECT(is_logged("it has only one second after an exit signal"));
}

SIMULATED_STORY(a_function_that_does_not_return_changes_neither_the_reason_nor_the_destructors, "")
{
    be_quiet();
    for (int how = RECEIVES_FOREVER; how <= ABORTS; how++) {
        begin();
        EXPECT_INT(signal_when_ready(defers_badly, how, es_am_shutdown), 0);
        EXPECT_TEXT(trace, how == ABORTS ? "o" : "do");
    }
}

static void signals_while_it_computes(void *unused)
{
    (void)unused;
    es_send(tester, go);
    const int64_t until_ns = es_deadline_in_ms(100);
    while (es_now_ns() < until_ns)
        continue;
    note("d");
}

static void defers_computation(es_term unused)
{
    (void)unused;
    es_defer(signals_while_it_computes, NULL);
    es_send(tester, ready);
    waits();
}

INTERRUPT_STORY(only_the_end_of_the_second_interrupts_a_function_that_computes)
{
    be_quiet();
    begin();
    es_pid pid = es_spawn(defers_computation, 0);
    EXPECT(got(ready));
    await_waiting(pid);
    const int64_t second_ns = es_deadline_in_ms(1000);
    es_send_exit(pid, es_am_shutdown);
    EXPECT(got(go));
    es_send_exit(pid, es_am_kill);
    wait_for_end(pid);
    EXPECT(trace_length == 1 || es_now_ns() > second_ns);

    begin();
    pid = es_spawn(defers_badly, COMPUTES);
    EXPECT(got(ready));
    await_waiting(pid);
    es_send_exit(pid, es_am_shutdown);
    wait_for_end(pid);
    while (trace_length == 0) /* it may have been stranded */
        es_sleep(1);
    EXPECT_TEXT(trace, "o");
}

static void sleeps_and_notes(void *letter)
{
    es_sleep(900);
    note(letter);
}

static void defers_slowly(es_term unused)
{
    (void)unused;
    es_must(es_own("o", sleeps_and_notes));
    es_defer(sleeps_and_notes, "d");
    es_send(tester, ready);
    waits();
}

SIMULATED_STORY(further_signals_do_not_shorten_the_second_and_destructors_have_no_limit, "")
{
    begin();
    const es_pid pid = es_spawn(defers_slowly, 0);
    EXPECT(got(ready));
    es_send_exit(pid, es_am_shutdown);
    es_sleep(100);
    es_send_exit(pid, es_am_kill);
    wait_for_end(pid);
    EXPECT_TEXT(trace, "do");
}

/* The two kills of an HTTP handler, which cut off the functions of es_exit(). */
static void kill_handler(es_pid pid, bool is_limit)
{
    esi_enter();
    if (is_limit)
        EXPECT(esi_limit_kill_send(pid.id));
    else
        esi_defers_cancel(pid.id);
    esi_leave();
}

SIMULATED_STORY(the_kill_of_a_handler_or_a_limit_leaves_the_functions_their_second, "")
{
    for (int way = 0; way < 4; way++) {
        begin();
        es_ref monitor;
        const es_pid pid = es_spawn_monitor(&monitor, defers_slowly, 0);
        EXPECT(got(ready));
        kill_handler(pid, way / 2);
        es_sleep(100);
        kill_handler(pid, way % 2);
        EXPECT(got_down(monitor, pid, es_am_killed));
        EXPECT_TEXT(trace, "do");
    }
}

/* ---- a function repeats the wait of its process ---- */

static void locks_and_notes(void *letter)
{
    EXPECT_INT(es_mutex_lock(&lock), ES_OK);
    note(letter);
    es_mutex_unlock(&lock);
}

static void child_needs_lock(void)
{
    es_defer(locks_and_notes, "c");
    waits();
}

static void waits_for_lock(es_term has_child)
{
    es_defer(locks_and_notes, "d");
    if (int_of(has_child))
        es_spawn_link(child_needs_lock);
    es_send(tester, ready);
    es_must(es_mutex_lock(&lock));
}

SIMULATED_STORY(functions_may_take_the_mutex_for_which_their_process_or_its_parent_was_waiting, "")
{
    for (int has_child = 0; has_child <= 1; has_child++) {
        begin();
        es_must(es_mutex_lock(&lock));
        const es_pid pid = es_spawn(waits_for_lock, has_child);
        EXPECT(got(ready));
        let_all_come_to_rest();
        es_send_exit(pid, es_am_shutdown);
        let_all_come_to_rest();
        es_mutex_unlock(&lock);
        wait_for_end(pid);
        EXPECT_TEXT(trace, has_child ? "cd" : "d");
    }
}

static void waits_for_input(void *letter)
{
    es_send(tester, go);
    if (es_wait_fd(ends[0], POLLIN, ES_INFINITY) >= 0)
        note(letter);
}

static void waits_for_input_twice(void)
{
    es_defer(waits_for_input, "d");
    waits_for_input("!");
}

REAL_STORY(a_function_may_wait_for_the_descriptor_for_which_its_process_was_waiting, 1, "")
{
    begin();
    EXPECT_INT(socketpair(AF_UNIX, SOCK_STREAM | SOCK_NONBLOCK, 0, ends), 0);
    const es_pid pid = es_spawn(waits_for_input_twice);
    EXPECT(got(go));
    await_waiting(pid);
    const int64_t second_ns = es_deadline_in_ms(1000);
    es_send_exit(pid, es_am_shutdown);
    EXPECT(got(go));
    await_waiting(pid);
    EXPECT_INT(write(ends[1], "x", 1), 1);
    wait_for_end(pid);
    EXPECT(trace[0] == 'd' || es_now_ns() > second_ns);
    close(ends[0]);
    close(ends[1]);
}

static _Atomic(bool) may_finish;

static void job_holds(void *unused)
{
    (void)unused;
    note("h");
    while (!may_finish)
        usleep(1000);
}

static void job_notes(void *letter)
{
    note(letter);
}

static void job_run(void (*job)(void *), char letter)
{
    es_must(es_blocking(job, &letter, 1, ES_INFINITY));
}

static void holds_the_only_thread(void)
{
    job_run(job_holds, 0);
}

static void frees_the_thread(void *unused)
{
    (void)unused;
    may_finish = true;
    job_run(job_notes, 'd');
}

static void queues_a_job(void)
{
    es_defer(frees_the_thread, NULL);
    job_run(job_notes, '!');
}

static void kills_a_queued_caller(void *unused)
{
    (void)unused;
    begin();
    es_spawn(holds_the_only_thread);
    while (trace_length == 0)
        es_sleep(1);
    const es_pid pid = es_spawn(queues_a_job);
    await_waiting(pid);
    es_send_exit(pid, es_am_kill);
    wait_for_end(pid);
    may_finish = true;
    EXPECT(!strchr(trace, '!'));
}

CASE(a_queued_blocking_call_does_not_start_during_the_functions, 1, "")
{
    story_check(es_run(kills_a_queued_caller, NULL, &(es_options){.blocking_thread_limit = 1}), "real node",
                0);
}

static void sends_to_full(void *letter)
{
    if (es_send_wait(other, go, 500) == ES_OK)
        note(letter);
}

static void sends_to_full_twice(es_term unused)
{
    (void)unused;
    es_defer(sends_to_full, "d");
    es_send(other, go);
    es_send(tester, ready);
    sends_to_full("!");
}

SIMULATED_STORY(a_function_may_send_to_the_full_mailbox_for_which_its_process_was_waiting, "")
{
    begin();
    other = es_spawn_opt(ES_WITH(.message_limit = 1), waits);
    signal_when_ready(sends_to_full_twice, 0, es_am_shutdown);
    EXPECT_TEXT(trace, "");
}

/* ---- an unlock during an exit ---- */

enum { RETURNS, NORMAL, SHUTDOWN, TAGGED_SHUTDOWN, FIRST_ABNORMAL, SIGNALLED, FAILED_CALL, EXITS };

static void shuts_down_when_called(void)
{
    (void)got(ES_ANY);
    es_exit(es_am_shutdown);
}

static void exits_by(int how)
{
    if (how == NORMAL)
        es_exit(es_am_normal);
    if (how == SHUTDOWN)
        es_exit(es_am_shutdown);
    if (how == TAGGED_SHUTDOWN)
        es_exit(ES_TUPLE(es_am_shutdown, boom));
    if (how == FIRST_ABNORMAL)
        es_exit(boom);
    if (how == SIGNALLED)
        es_send_exit(es_self(), es_am_shutdown);
    if (how == FAILED_CALL) /* the caller gets the reason `shutdown` too */
        es_ask(es_spawn(shuts_down_when_called), go, ES_INFINITY, ES_ANY);
}

static void unlocks_by_defer(es_term how)
{
    es_must(es_mutex_lock(&lock));
    es_defer(es_mutex_unlock, &lock);
    exits_by(int_of(how));
}

static void unlock(void *mutex)
{
    EXPECT_INT(es_mutex_unlock(mutex), ES_OK);
}

static void unlocks_by_destructor(es_term how)
{
    es_must(es_mutex_lock(&lock));
    es_must(es_own(&lock, unlock));
    exits_by(int_of(how));
}

static es_answer teller_cast(int *self, es_term how)
{
    (void)self;
    unlocks_by_defer(how);
    return es_stop(es_am_normal);
}
ES_SERVER(teller, int, .cast = teller_cast);

static void locks_in_cleanup(es_term how)
{
    es_defer(locks_and_notes, "d");
    exits_by(int_of(how));
}

static es_err lock_after(es_pid pid)
{
    wait_for_end(pid);
    const es_err error = es_mutex_lock(&lock);
    es_mutex_unlock(&lock);
    return error;
}

SIMULATED_STORY(an_unlock_during_an_abnormal_exit_tells_the_next_owner, "")
{
    be_quiet();
    for (int how = 0; how < EXITS; how++) {
        begin();
        const es_err expected = how >= FIRST_ABNORMAL ? ES_ECLOSED : ES_OK;
        EXPECT_INT(lock_after(es_spawn(unlocks_by_defer, how)), expected);
        EXPECT_INT(lock_after(es_spawn(unlocks_by_destructor, how)), expected);
        const es_pid server = es_start(&teller, 0);
        es_cast(server, how);
        EXPECT_INT(lock_after(server), expected);
        EXPECT_INT(lock_after(es_spawn(locks_in_cleanup, how)), ES_OK);
    }
}

LOGGED_STORY(the_report_of_es_must_says_that_the_error_is_passed_on)
{
    begin();
    wait_for_end(es_spawn(unlocks_by_defer, FIRST_ABNORMAL));
    EXPECT_INT(lock_after(es_spawn(unlocks_by_defer, RETURNS)), ES_ECLOSED);
    EXPECT(is_logged("Handle ES_ECLOSED: a caller that exits passes it on"));
}
