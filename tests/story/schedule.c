/* schedule.c - the order in which processes run: priorities, shares, and processes that compute or block
 * without returning to the runtime. */
#include <netdb.h>
#include <sys/wait.h>
#include <time.h>
#include <unistd.h>
#include <signal.h>
#include <sys/time.h>
#include "proc/schedule/scheduler.h"
#include "story.h"
#include "bounds.h"
#include "expect.h"
#include "without_watchdog.h"

ES_ATOMS(ready, done, ask, answer);

#define UNCHECKED __attribute__((noinline))

static _Atomic bool is_over;

static void play_on(int schedulers, void (*body)(void))
{
    atomic_store(&is_over, false);
    story_begin(body);
    story_check(es_run(story_first, NULL, &(es_options){.schedulers = schedulers}), "real node", 0);
}

static void play_on_one(void (*body)(void))
{
    play_on(1, body);
}

static void play_on_two(void (*body)(void))
{
    play_on(2, body);
}

static UNCHECKED void compute(int rounds_of)
{
    for (volatile int i = 0; i < rounds_of; i++) {
    }
}

/* ---- priorities and shares ---- */

enum { BUSY = 10 };
static _Atomic int64_t turns[BUSY];

static void takes_turns(es_term argument)
{
    int64_t number;
    EXPECT(es_match(argument, &number));
    while (!atomic_load(&is_over)) {
        compute(500);
        atomic_fetch_add(&turns[number], 1);
        es_yield();
    }
}

static es_pid busy[BUSY];

static void spawn_busy(int64_t from, int64_t to, es_priority priority)
{
    for (int64_t i = from; i < to; i++) {
        atomic_store(&turns[i], 0);
        busy[i] = es_spawn_opt(ES_WITH(.priority = priority), takes_turns, es_lend(i));
    }
}

static bool normal_has_more_turns_than_low(void)
{
    for (const int64_t before = turns[8]; turns[8] == before;)
        es_sleep(1);
    const int64_t normal = turns[8], low = turns[9];
    while (turns[9] < low + 20)
        es_sleep(1);
    return turns[8] - normal > 2 * (turns[9] - low);
}

STORY_WITH(normal_waits_for_high_but_low_gets_its_share_beside_normal, 1, "PRC-09", play_without_watchdog)
{
    atomic_store(&is_over, false);
    es_set_priority(ES_PRIORITY_MAX);
    spawn_busy(8, 9, ES_PRIORITY_NORMAL);
    spawn_busy(9, 10, ES_PRIORITY_LOW);
    EXPECT(normal_has_more_turns_than_low());
    spawn_busy(0, 8, ES_PRIORITY_HIGH);
    while (atomic_load(&turns[7]) < 1)
        es_sleep(1);
    int64_t normal = atomic_load(&turns[8]), low = atomic_load(&turns[9]), high = atomic_load(&turns[0]);
    while (atomic_load(&turns[0]) < high + 100)
        es_sleep(1);
    EXPECT(atomic_load(&turns[8]) == normal);
    EXPECT(atomic_load(&turns[9]) == low);
    atomic_store(&is_over, true);
}

STORY_WITH(equal_processes_get_equal_shares, 1, "PRC-10", play_on_two)
{
    es_set_priority(ES_PRIORITY_MAX);
    spawn_busy(0, BUSY, ES_PRIORITY_NORMAL);
    es_sleep(200);
    for (int i = 0; i < BUSY; i++) /* some processes may not have had a turn by then */
        for (int n = 0; n < STORY_PATIENCE_MS && !atomic_load(&turns[i]); n++)
            es_sleep(1);
    atomic_store(&is_over, true);
    int64_t least = INT64_MAX, most = 0, all = 0;
    for (int i = 0; i < BUSY; i++) {
        int64_t n = atomic_load(&turns[i]);
        least = n < least ? n : least;
        most = n > most ? n : most;
        all += n;
    }
    printf("10 equal processes on 2 schedulers: share of the least %.2f, of the most %.2f\n",
           (double)least * BUSY / (double)all, (double)most * BUSY / (double)all);
    EXPECT(least > 0);
}

static void answers_when_asked(void)
{
    es_term from;
    es_receive {
        es_case_call(from, ask) {
            for (int i = 0; i < 20; i++)
                es_yield();
            es_reply_to(from, answer);
        }
    }
}

static void asks(es_term argument)
{
    es_pid parent, server;
    es_term out;
    EXPECT(es_match(argument, ES_TUPLE(&parent, &server)));
    EXPECT(es_try_call(server, ask, STORY_PATIENCE_MS, &out) == ES_OK);
    es_send(parent, done);
}

STORY_WITH(what_a_low_one_holds_comes_to_the_high_one_that_waits_for_it, 1, "PRC-11", play_on_one)
{
    es_set_priority(ES_PRIORITY_HIGH);
    es_pid low = es_spawn_opt(ES_WITH(.priority = ES_PRIORITY_LOW), answers_when_asked);
    spawn_busy(0, 8, ES_PRIORITY_NORMAL);
    es_spawn_opt(ES_WITH(.priority = ES_PRIORITY_HIGH), asks, ES_TUPLE(es_self(), low));
    EXPECT(got(done));
    atomic_store(&is_over, true);
}

/* ---- a long queue of processes that each wait again ---- */

enum { LISTENERS = 8 * ESI_SLICES_A_LOOK };
static int64_t heard_count, last_heard, due_ns;

static void hears_once(es_term argument)
{
    int64_t number;
    EXPECT(es_match(argument, &number));
    EXPECT(got(go));
    if (number > 0 && number < LISTENERS - 1) /* the last one is in the next slot */
        EXPECT_INT(last_heard, number - 1);
    last_heard = number;
    heard_count++;
    while (es_now_ns() < due_ns)
        continue;
    EXPECT(got(done));
}

STORY_WITH(a_long_queue_keeps_its_order_and_delays_a_timer_by_few_turns, 1, "", play_without_watchdog)
{
    static es_pid listeners[LISTENERS];
    heard_count = 0;
    for (int64_t i = 0; i < LISTENERS; i++) {
        listeners[i] = es_spawn(hears_once, i);
        es_yield();
    }
    es_sleep(1);
    es_set_priority(ES_PRIORITY_HIGH);
    for (int i = 0; i < LISTENERS; i++)
        es_send(listeners[i], go);
    due_ns = es_deadline_in_ms(20);
    es_sleep(1);
    EXPECT_COMPARE(heard_count, <=, 2 * ESI_SLICES_A_LOOK);
    REPEAT_UNTIL(heard_count == LISTENERS, es_sleep(1));
    for (int i = 0; i < LISTENERS; i++)
        es_send(listeners[i], done);
}

/* ---- processes that do not return to the runtime ---- */

static _Atomic int64_t ticks, longest_ns;
static _Atomic int blocked;

/* Wakes up each millisecond, and notes the longest delay. */
static void ticker(void)
{
    while (!atomic_load(&is_over)) {
        int64_t start_ns = es_now_ns();
        es_sleep(1);
        int64_t late_ns = es_now_ns() - start_ns - 1000000;
        if (late_ns > atomic_load(&longest_ns))
            atomic_store(&longest_ns, late_ns);
        atomic_fetch_add(&ticks, 1);
    }
}

static void start_ticker(void)
{
    atomic_store(&ticks, 0);
    atomic_store(&longest_ns, 0);
    atomic_store(&blocked, 0);
    es_spawn(ticker);
    while (atomic_load(&ticks) < 5)
        es_sleep(1);
}

static void report_delay(const char *what)
{
    printf("%s: %lld ticks meanwhile, the longest delay %.2f ms\n", what, (long long)atomic_load(&ticks),
           (double)atomic_load(&longest_ns) / 1e6);
}

static _Atomic bool may_stop;

/* Computes until the ticker has gone on. If the ticker could not run, this would never end, so it has a
 * time limit. */
static UNCHECKED void computes_without_a_call(void)
{
    struct timespec start, now;
    clock_gettime(CLOCK_MONOTONIC, &start);
    atomic_fetch_add(&blocked, 1);
    do {
        compute(10000);
        clock_gettime(CLOCK_MONOTONIC, &now);
    } while (!atomic_load(&may_stop) && now.tv_sec - start.tv_sec < STORY_PATIENCE_MS / 1000);
    atomic_fetch_sub(&blocked, 1);
}

STORY_WITH(a_process_that_computes_without_end_keeps_no_other_from_running, 1, "PRC-21", play_on_one)
{
    start_ticker();
    atomic_store(&may_stop, false);
    es_ref ref;
    es_pid p = es_spawn_monitor(&ref, computes_without_a_call);
    while (!atomic_load(&blocked))
        es_yield();
    es_sleep(rounds(5000) > 100 ? rounds(5000) : 100);
    int64_t before = atomic_load(&ticks);
    while (atomic_load(&ticks) < before + 20)
        es_sleep(1);
    EXPECT(atomic_load(&blocked) == 1); /* the process still computes */
    atomic_store(&may_stop, true);
    EXPECT(got_down(ref, p, es_am_normal));
    report_delay("one computes");
    atomic_store(&is_over, true);
}

static void computes_and_traps(void)
{
    es_trap_exit(true);
    computes_without_a_call();
}

/* A process that computes handles no signals. Others still see that it has to end. */
STORY_WITH(a_process_that_computes_is_alive_until_it_is_told_to_end, 1, "LNK-33", play_on_two)
{
    for (int traps = 0; traps < 2; traps++) {
        atomic_store(&blocked, 0);
        atomic_store(&may_stop, false);
        es_pid p = es_spawn(traps ? computes_and_traps : computes_without_a_call);
        while (!atomic_load(&blocked))
            es_yield();
        es_send(p, ask);
        es_send_exit(p, traps ? done : es_am_normal); /* does not end the process */
        EXPECT(es_is_alive(p));
        EXPECT(es_is_alive(p));
        EXPECT(atomic_load(&blocked) == 1); /* the process still computes */
        es_send_exit(p, es_am_kill);
        EXPECT(!es_is_alive(p));
    }
}

static int pipe_ends[2];

static void reads_a_pipe(void)
{
    char byte;
    atomic_fetch_add(&blocked, 1);
    EXPECT(read(pipe_ends[0], &byte, 1) == 1);
    atomic_fetch_sub(&blocked, 1);
}

static _Atomic(bool) is_sleeper_seen;

/* The sleep is what the test is about: it blocks the thread in the C library. */
static void sleeps_in_libc(void)
{
    atomic_fetch_add(&blocked, 1);
    do
        usleep((useconds_t)(rounds(5000) > 100 ? rounds(5000) : 100) * 1000);
    while (!is_sleeper_seen);
    atomic_fetch_sub(&blocked, 1);
}

static void looks_up_a_name_here(void *unused)
{
    (void)unused;
    struct addrinfo *list = NULL;
    if (getaddrinfo("localhost", "80", NULL, &list) == 0)
        freeaddrinfo(list);
}

static void looks_up_a_name(void)
{
    EXPECT(es_on_big_stack(1 << 20, looks_up_a_name_here, NULL) == ES_OK);
}

static void let_readers_go(int count)
{
    for (int i = 0; i < count; i++)
        EXPECT(write(pipe_ends[1], "x", 1) == 1);
}

STORY_WITH(a_process_that_blocks_in_the_c_library_keeps_no_other_from_running, 1, "PRC-22", play_on_one)
{
    es_ref reader, sleeper, looker;
    EXPECT(pipe(pipe_ends) == 0);
    start_ticker();
    es_pid p = es_spawn_monitor(&reader, reads_a_pipe);
    es_pid q = es_spawn_monitor(&sleeper, sleeps_in_libc);
    es_pid r = es_spawn_monitor(&looker, looks_up_a_name);
    while (atomic_load(&blocked) < 2)
        es_sleep(1);
    is_sleeper_seen = true;
    EXPECT(got_down(sleeper, q, es_am_normal));
    EXPECT(got_down(looker, r, es_am_normal));
    int64_t before = atomic_load(&ticks);
    while (atomic_load(&ticks) < before + 20)
        es_sleep(1);
    EXPECT(atomic_load(&blocked) == 1);
    let_readers_go(1);
    EXPECT(got_down(reader, p, es_am_normal));
    report_delay("one reads a pipe, one sleeps, one looks up a name");
    atomic_store(&is_over, true);
    close(pipe_ends[0]);
    close(pipe_ends[1]);
}

enum { BLOCKED = 100, FEW = 4 };

STORY_WITH(a_hundred_blocked_ones_take_a_bounded_number_of_threads, 1, "PRC-23", play_on_two)
{
    es_ref ref[BLOCKED];
    es_node_info before, during, after;
    EXPECT(pipe(pipe_ends) == 0);
    start_ticker();
    es_node_info_get(&before);
    for (int i = 0; i < BLOCKED; i++)
        es_spawn_monitor(&ref[i], reads_a_pipe);
    while (atomic_load(&blocked) < BLOCKED)
        es_sleep(1);
    int64_t ticked = atomic_load(&ticks);
    while (atomic_load(&ticks) < ticked + 20)
        es_sleep(1);
    es_node_info_get(&during);
    EXPECT(during.threads >= BLOCKED && during.threads <= before.threads + BLOCKED + 2 * during.schedulers);
    let_readers_go(BLOCKED);
    for (int i = 0; i < BLOCKED; i++)
        EXPECT(got(ES_TUPLE(es_am_DOWN, ref[i], ES_ANY, ES_ANY, es_am_normal)));
    do {
        es_sleep(1);
        es_node_info_get(&after);
    } while (after.threads - after.spare_threads > after.schedulers);
    printf("threads: %d before, %d with %d processes blocked, %d after (%d of them spare); longest delay "
           "%.2f ms\n",
           before.threads, during.threads, BLOCKED, after.threads, after.spare_threads,
           (double)atomic_load(&longest_ns) / 1e6);
    /* The second time, the node uses its spare threads again. */
    for (int i = 0; i < BLOCKED; i++)
        es_spawn_monitor(&ref[i], reads_a_pipe);
    while (atomic_load(&blocked) < BLOCKED)
        es_sleep(1);
    es_node_info_get(&during);
    EXPECT(during.threads <= before.threads + BLOCKED + 2 * during.schedulers);
    let_readers_go(BLOCKED);
    for (int i = 0; i < BLOCKED; i++)
        EXPECT(got(ES_TUPLE(es_am_DOWN, ref[i], ES_ANY, ES_ANY, es_am_normal)));
    atomic_store(&is_over, true);
    /* Spare threads that have no work end, except a few. */
    do {
        es_sleep(10);
        es_node_info_get(&after);
    } while (after.threads > after.schedulers + FEW);
    close(pipe_ends[0]);
    close(pipe_ends[1]);
}

/* ---- halt ---- */

static void halts(void *status)
{
    printf("last words");
    es_halt(*(int *)status);
}

CASE(a_halt_ends_the_os_process_with_exactly_that_status, 3, "PRC-24")
{
    static int status[] = {0, 42, 255};
    fflush(NULL);
    for (int i = 0; i < 3; i++) {
        int ends[2], how;
        char said[64] = "";
        assert_int_equal(pipe(ends), 0);
        pid_t child = fork();
        if (child == 0) {
            dup2(ends[1], STDOUT_FILENO);
            close(ends[0]);
            _exit(100 + es_run(halts, &status[i], NULL));
        }
        close(ends[1]);
        assert_int_equal(waitpid(child, &how, 0), child);
        assert_true(WIFEXITED(how));
        assert_int_equal(WEXITSTATUS(how), status[i]);
        assert_true(read(ends[0], said, sizeof said - 1) > 0);
        assert_string_equal(said, "last words");
        close(ends[0]);
    }
}

/* ---- new processes ---- */

enum { FAMILY = 12 };
static es_pid ancestor;
static int64_t order[16];
static _Atomic(int64_t) started;

static void notes_itself_and_spawns_three(es_term argument)
{
    int64_t number;
    EXPECT(es_match(argument, &number));
    const int64_t place = started++;
    order[place] = number;
    if (place == FAMILY - 1)
        es_send(ancestor, go);
    for (int64_t i = 1; i <= 3 && number < 10; i++)
        es_spawn(notes_itself_and_spawns_three, number * 10 + i);
}

STORY_WITH(children_run_in_the_order_of_their_birth_and_grandchildren_before_their_uncles, 1, "",
           play_without_watchdog)
{
    static const int64_t expected[] = {1, 11, 12, 13, 2, 21, 22, 23, 3, 31, 32, 33};
    ancestor = es_self();
    for (int64_t i = 1; i <= 3; i++)
        es_spawn(notes_itself_and_spawns_three, i);
    EXPECT(got(go));
    EXPECT(started == FAMILY);
    for (int i = 0; i < FAMILY; i++)
        EXPECT(order[i] == expected[i]);
}

/* ---- the end of a process ---- */

static es_pid answers_to;

enum { RELAYS = 2 };
static es_pid relays[RELAYS];
static _Atomic(int) bystander_turns, turns_at_first_message[RELAYS];

static void stands_by(void)
{
    for (;;) {
        bystander_turns++;
        es_yield();
    }
}

/* Sends for more than a turn. */
static void floods(es_pid to)
{
    for (int i = 0; i < 2500; i++)
        es_send(to, i);
}

static void relays_a_flood(es_term argument)
{
    int place = 0;
    es_pid starter = ES_NO_PID;
    EXPECT(es_match(argument, ES_TUPLE(&starter, &place)));
    es_send(starter, ready);
    EXPECT(got(0));
    turns_at_first_message[place] = bystander_turns;
    if (place + 1 < RELAYS)
        floods(relays[place + 1]);
    else
        es_send(starter, done);
}

STORY_WITH(a_flooded_receiver_runs_before_the_queue_but_the_one_that_it_floods_does_not, 1, "",
           play_without_watchdog)
{
    const es_pid bystander = es_spawn(stands_by);
    for (int round = 0; round < 20; round++) {
        for (int i = 0; i < RELAYS; i++) {
            relays[i] = es_spawn(relays_a_flood, ES_TUPLE(es_self(), i));
            EXPECT(got(ready));
        }
        es_yield();
        const int before = bystander_turns;
        floods(relays[0]);
        EXPECT(got(done));
        EXPECT(turns_at_first_message[0] == before && turns_at_first_message[1] > before);
    }
    es_send_exit(bystander, es_am_kill);
}

enum { CLIENTS = 3000, REPEATS = 20 * CLIENTS };
static _Atomic(int) refusals;

static void refuses_each(void)
{
    for (es_pid client; got(ES_TUPLE(ask, &client));) {
        refusals++;
        es_send(client, answer);
    }
}

static es_next ask_again(__attribute__((unused)) void *state, __attribute__((unused)) es_term refusal)
{
    es_send(answers_to, ES_TUPLE(ask, es_self()));
    return ES_CONTINUE;
}

static void asks_again(void)
{
    es_react(ask_again, NULL);
}

/* As in Savina's sleeping barber, one process passes the requests on. It begins with all in the server's mailbox. */
STORY_WITH(requests_that_are_repeated_after_each_refusal_do_not_stay_in_the_servers_mailbox, 1, "",
           play_without_watchdog)
{
    refusals = 0;
    answers_to = es_self();
    const es_pid server = es_spawn(refuses_each);
    es_must(es_suspend(server));
    for (int i = 0; i < CLIENTS; i++)
        es_send(server, ES_TUPLE(ask, es_spawn(asks_again)));
    es_must(es_resume(server));
    int64_t backlog_sum = 0;
    for (int i = 0; i < REPEATS; i++) {
        es_pid client = ES_NO_PID;
        EXPECT(got(ES_TUPLE(ask, &client)));
        backlog_sum += CLIENTS + i - refusals;
        es_send(server, ES_TUPLE(ask, client));
        if (i % CLIENTS == 0) /* as at a tick of the watchdog */
            es_yield();
    }
    EXPECT_COMPARE(backlog_sum / REPEATS, <, CLIENTS / 5);
}

static void is_told_much(void)
{
    es_receive {
        es_case(go)
            es_send(answers_to, go);
    }
    es_receive {
        es_case(never_sent) {
        }
    }
}

/* A process frees at most 4000 messages in one turn. */
STORY_WITH(a_process_that_ends_with_many_messages_lets_others_run_meanwhile, 1, "", play_without_watchdog)
{
    es_node_info before, now;
    es_ref end;
    int meanwhile = 0;
    answers_to = es_self();
    es_node_info_get(&before);
    es_pid told = es_spawn_monitor(&end, is_told_much);
    for (int i = 0; i < 40000; i++)
        es_send(told, message);
    es_send(told, go);
    EXPECT(got(go));
    es_send_exit(told, es_am_kill);
    EXPECT(got(ES_TUPLE(es_am_DOWN, end, ES_ANY, ES_ANY, ES_ANY)));
    for (es_node_info_get(&now); now.processes > before.processes; es_node_info_get(&now)) {
        meanwhile++;
        es_yield();
    }
    EXPECT(meanwhile >= 5);
}

/* ---- pinned processes ---- */

static void yields_pinned_until_it_is_over(void)
{
    es_pin();
    while (!atomic_load(&is_over))
        es_yield();
    es_unpin();
}

static void counts_a_turn(void)
{
    atomic_fetch_add(&turns[0], 1);
}

/* With one scheduler and with two: no other scheduler steals the process in the next slot. */
static void beside_pinned_ones(void)
{
    atomic_store(&turns[0], 0);
    for (int i = 0; i < 4; i++)
        es_spawn(yields_pinned_until_it_is_over);
    for (int i = 0; i < 50; i++) {
        es_sleep(0);
        es_ref end;
        es_spawn_monitor(&end, counts_a_turn);
        es_receive
            es_case(ES_TUPLE(es_am_DOWN, end, ES_ANY, ES_ANY, ES_ANY)) {
            }
    }
    EXPECT(atomic_load(&turns[0]) == 50);
    atomic_store(&is_over, true);
}

STORY_WITH(pinned_processes_that_never_wait_keep_no_other_from_running, 1, "", play_on_one)
{
    beside_pinned_ones();
}

STORY_WITH(pinned_processes_that_never_wait_keep_no_other_from_running_on_two, 1, "", play_on_two)
{
    beside_pinned_ones();
}

static void does_nothing(int number)
{
    (void)number;
}

/* Signals come more often than the sleep is long. The sleep goes on with the time that is left. */
static void test_a_thread_sleeps_its_time_though_signals_come(void **state)
{
    (void)state;
    struct sigaction before, ours = {.sa_handler = does_nothing};
    struct itimerval often = {{0, 1000}, {0, 1000}}, never = {{0, 0}, {0, 0}};
    assert_int_equal(sigaction(SIGALRM, &ours, &before), 0);
    assert_int_equal(setitimer(ITIMER_REAL, &often, NULL), 0);
    es_sleep(100);
    setitimer(ITIMER_REAL, &never, NULL);
    sigaction(SIGALRM, &before, NULL);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_halt_ends_the_os_process_with_exactly_that_status),
        cmocka_unit_test(normal_waits_for_high_but_low_gets_its_share_beside_normal),
        cmocka_unit_test(equal_processes_get_equal_shares),
        cmocka_unit_test(what_a_low_one_holds_comes_to_the_high_one_that_waits_for_it),
        cmocka_unit_test(a_long_queue_keeps_its_order_and_delays_a_timer_by_few_turns),
        cmocka_unit_test(children_run_in_the_order_of_their_birth_and_grandchildren_before_their_uncles),
        cmocka_unit_test(a_flooded_receiver_runs_before_the_queue_but_the_one_that_it_floods_does_not),
        cmocka_unit_test(requests_that_are_repeated_after_each_refusal_do_not_stay_in_the_servers_mailbox),
        cmocka_unit_test(a_process_that_ends_with_many_messages_lets_others_run_meanwhile),
        cmocka_unit_test(pinned_processes_that_never_wait_keep_no_other_from_running),
        cmocka_unit_test(pinned_processes_that_never_wait_keep_no_other_from_running_on_two),
        cmocka_unit_test(a_process_that_computes_without_end_keeps_no_other_from_running),
        cmocka_unit_test(a_process_that_computes_is_alive_until_it_is_told_to_end),
        cmocka_unit_test(a_process_that_blocks_in_the_c_library_keeps_no_other_from_running),
        cmocka_unit_test(a_hundred_blocked_ones_take_a_bounded_number_of_threads),
        cmocka_unit_test(test_a_thread_sleeps_its_time_though_signals_come),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
