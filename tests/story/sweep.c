/* sweep.c - the node hibernates a process that waits for long in a function. The process still answers,
 * and takes little memory meanwhile. */
#include <semaphore.h>
#include <string.h>
#include <sys/prctl.h>
#include <engset.h>
#include "needs.h"
#include "platform/sanitize.h"
#include "proc/process/process.h"
#include "proc/schedule/schedule.h"
#include "story.h"

ES_ATOMS(ask, answer, count);

enum { AFTER_MS = 20, MANY = 10000, PATIENCE = 4000 };

static void play_sweeping(void (*body)(void))
{
    story_begin(body);
    story_check(es_run(story_first, NULL, &(es_options){.schedulers = 2, .hibernate_after_ms = AFTER_MS}),
                "real node", 0);
}
static void play_crowd(void (*body)(void))
{
    need_processes(MANY);
    play_sweeping(body);
}
#define SWEEP_STORY(name, times) STORY_WITH(name, times, "", play_sweeping)

static int64_t kilobytes(const char *field)
{
    char line[200];
    int64_t found = 0;
    FILE *file = fopen("/proc/self/status", "r");
    while (file && fgets(line, sizeof line, file))
        if (strncmp(line, field, strlen(field)) == 0)
            found = strtoll(line + strlen(field), NULL, 10);
    if (file)
        fclose(file);
    return found;
}

static int64_t memory_bytes(void)
{
    return (kilobytes("VmRSS:") + kilobytes("VmPTE:")) * 1024;
}

/* Answers with values that were on its stack before it waited. */
static void answers(es_term number)
{
    int64_t n = 0;
    es_match(number, &n);
    volatile int64_t square = n * n;
    es_pid from;
    for (;;)
        es_receive {
            es_case(ES_TUPLE(ask, &from))
                es_send(from, ES_TUPLE(answer, n, (int64_t)square));
            es_case(go)
                return;
        }
}

static es_state state_of(es_pid pid)
{
    es_info info = {.state = ES_STATE_EXITING};
    es_process_info(pid, &info);
    return info.state;
}

static bool hibernates_in_time(es_pid pid)
{
    for (int i = 0; i < PATIENCE; i++) {
        if (state_of(pid) == ES_STATE_HIBERNATED)
            return true;
        es_sleep(5);
    }
    return false;
}

static atomic_bool is_busy;

static void keeps_busy(void)
{
    while (is_busy)
        es_yield();
}

static bool can_be_seen(void)
{
    /* gcc's sanitizers are foreign code on each stack, and all sanitizers need memory of their own. */
    return !ESI_ASAN && !ESI_TSAN;
}

static es_pid pids[MANY];

STORY_WITH(ten_thousand_that_wait_take_little_and_answer, 1, "", play_crowd)
{
    int64_t n, square, before = memory_bytes();
    for (int i = 0; i < MANY; i++)
        pids[i] = es_spawn(answers, i);
    for (int i = 0; i < MANY; i++)
        while (state_of(pids[i]) != ES_STATE_WAITING && state_of(pids[i]) != ES_STATE_HIBERNATED)
            es_yield();
    int64_t awake = (memory_bytes() - before) / MANY;
    for (int i = 0; i < MANY && can_be_seen(); i++)
        if (!EXPECT(hibernates_in_time(pids[i])))
            break;
    int64_t asleep = (memory_bytes() - before) / MANY;
    print_message("bytes a process: %lld awake, %lld hibernated\n", (long long)awake, (long long)asleep);
    if (can_be_seen())
        EXPECT(asleep <= 1200);
    for (int i = 0; i < MANY; i++) {
        es_send(pids[i], ES_TUPLE(ask, es_self()));
        es_receive
            es_case(ES_TUPLE(answer, &n, &square))
                EXPECT(n == i && square == (int64_t)i * i);
    }
    for (int i = 0; i < MANY; i++)
        es_send(pids[i], go);
}

static void play_on_one_scheduler(void (*body)(void))
{
    need_processes(MANY);
    story_begin(body);
    story_check(es_run(story_first, NULL, &(es_options){.schedulers = 1}), "real node", 0);
}

/* The first test of the program, so that no memory of an earlier node is used again. */
STORY_WITH(a_plain_receive_takes_at_most_1000_bytes_on_a_node_that_is_never_idle, 1, "",
           play_on_one_scheduler)
{
    if (!can_be_seen())
        return;
    is_busy = true;
    es_spawn(keeps_busy);
    memset(pids, 0, sizeof pids);
    EXPECT(hibernates_in_time(es_spawn_opt(ES_WITH(.hibernate_after_ms = AFTER_MS), waits)));
    const int64_t before = memory_bytes();
    for (int i = 0; i < MANY; i++)
        pids[i] = es_spawn_opt(ES_WITH(.hibernate_after_ms = AFTER_MS), waits);
    for (int i = 0; i < MANY; i++)
        if (!EXPECT(hibernates_in_time(pids[i])))
            break;
    const int64_t bytes = (memory_bytes() - before) / MANY;
    print_message("bytes a process on a busy node: %lld\n", (long long)bytes);
    EXPECT(bytes <= 1000);
    is_busy = false;
}

/* ---- who asks for it ---- */

/* When this returns, a whole pass has seen the processes that were spawned before, after AFTER_MS. */
static void await_a_pass(void)
{
    for (int i = 0; i < 2 && can_be_seen(); i++)
        EXPECT(hibernates_in_time(es_spawn_opt(ES_WITH(.hibernate_after_ms = 2 * AFTER_MS), waits)));
}

REAL_STORY(the_time_of_one_spawn_holds_for_no_other_process, 1, "")
{
    const es_pid plain = es_spawn(waits);
    const es_pid patient = es_spawn_opt(ES_WITH(.hibernate_after_ms = INT32_MAX), waits);
    es_sleep(1); /* the next pass is now due in days */
    await_a_pass();
    EXPECT(state_of(plain) != ES_STATE_HIBERNATED);
    EXPECT(state_of(patient) != ES_STATE_HIBERNATED);
}

SWEEP_STORY(a_spawn_can_refuse_the_time_of_its_node, 1)
{
    const es_pid awake = es_spawn_opt(ES_WITH(.hibernate_after_ms = ES_INFINITY), waits);
    await_a_pass();
    EXPECT(state_of(awake) != ES_STATE_HIBERNATED);
}

static void spawns_with_a_negative_time(void)
{
    es_spawn_opt(ES_WITH(.hibernate_after_ms = -2), waits);
}

STORY(a_spawn_with_a_negative_time_is_refused, "")
{
    es_ref ref;
    const es_pid pid = es_spawn_monitor(&ref, spawns_with_a_negative_time);
    EXPECT(got_down(ref, pid, ES_TUPLE(es_am_badarg, ES_ANY)));
}

static void a_plain_process_hibernates(void)
{
    EXPECT(!can_be_seen() || hibernates_in_time(es_spawn(waits)));
}

CASE(the_variable_sets_the_time_of_the_node, 1, "")
{
    assert_int_equal(setenv("ES_HIBERNATE_AFTER_MS", "soon", 1), 0);
    assert_int_equal(es_node_start(NULL), ES_EINVAL);
    assert_non_null(strstr(es_last_detail(), "or 0 for never"));
    assert_int_equal(setenv("ES_HIBERNATE_AFTER_MS", "1", 1), 0);
    play_real(a_plain_process_hibernates);
    assert_int_equal(unsetenv("ES_HIBERNATE_AFTER_MS"), 0);
}

/* ---- which stacks ---- */

static void waits_with_a_buffer(es_term is_full)
{
    volatile char buffer[16 << 10];
    const char filling = (char)es_is(is_full, es_am_true);
    for (size_t i = 0; i < sizeof buffer; i++)
        buffer[i] = filling;
    buffer[0] = 'a';
    EXPECT(got(go));
    EXPECT(buffer[0] == 'a');
    for (size_t i = 1; i < sizeof buffer; i++)
        EXPECT(buffer[i] == filling);
}

SWEEP_STORY(the_size_that_counts_is_that_of_the_packed_stack, 1)
{
    const es_pid full = es_spawn(waits_with_a_buffer, es_am_true);
    const es_pid sparse = es_spawn(waits_with_a_buffer, es_am_false);
    EXPECT(!can_be_seen() || hibernates_in_time(sparse));
    await_a_pass();
    EXPECT(state_of(full) != ES_STATE_HIBERNATED);
    es_send(full, go);
    es_send(sparse, go);
    wait_for_end(full);
    wait_for_end(sparse);
}

static sem_t may_write;

static void writes_late(void *block)
{
    while (sem_wait(&may_write) != 0)
        continue;
    **(int **)block = 1;
}

static void lends_to_a_blocking_call(void)
{
    int local = 0, *block = &local;
    EXPECT(es_blocking(writes_late, (void *)&block, sizeof block, ES_INFINITY) == ES_OK);
    EXPECT(local == 1);
}

SWEEP_STORY(a_process_that_waits_for_a_blocking_call_keeps_its_stack, 1)
{
    sem_init(&may_write, 0, 0);
    const es_pid pid = es_spawn(lends_to_a_blocking_call);
    await_a_pass();
    sem_post(&may_write);
    wait_for_end(pid);
}

static void locks_for_a_pass(es_mutex *mutex)
{
    EXPECT(es_mutex_lock(mutex) == ES_OK);
    is_busy = false;
    await_a_pass();
    EXPECT(es_mutex_unlock(mutex) == ES_OK);
}

SWEEP_STORY(a_process_that_waits_for_a_mutex_on_its_stack_keeps_that_stack, 1)
{
    es_mutex mutex = ES_MUTEX_INIT;
    is_busy = true;
    es_spawn_link(locks_for_a_pass, &mutex);
    keeps_busy();
    EXPECT(es_mutex_lock(&mutex) == ES_OK);
    EXPECT(es_mutex_unlock(&mutex) == ES_OK);
}

static void calls_for_ever(es_term to)
{
    es_pid pid;
    if (es_match(to, &pid))
        es_drop(es_call(pid, ask, ES_INFINITY));
}

static void is_pinned(void)
{
    es_pin();
    waits();
}

static void uses_what_it_got(int *place)
{
    (void)place;
    waits();
}

/* A branch has a pointer into this process's stack. */
static void lends_its_stack(void)
{
    int place = 0;
    es_par
        es_branch(uses_what_it_got, &place);
}

SWEEP_STORY(a_process_that_lends_its_stack_calls_or_is_pinned_is_left_alone, 1)
{
    es_pid plain = es_spawn(waits), called = es_spawn(waits);
    es_pid others[] = {es_spawn(calls_for_ever, called), es_spawn(is_pinned), es_spawn(lends_its_stack)};
    if (!can_be_seen())
        return;
    EXPECT(hibernates_in_time(plain));
    EXPECT(hibernates_in_time(called));
    es_sleep(3L * AFTER_MS); /* a state that does not change has no event */
    for (int i = 0; i < 3; i++)
        EXPECT(state_of(others[i]) == ES_STATE_WAITING);
}

static void races(es_term peer)
{
    es_pid from;
    (void)peer;
    for (;;)
        es_receive {
            es_case(ES_TUPLE(ask, &from))
                es_send(from, answer);
            es_case(go)
                return;
        }
}

/* Messages, exits and time-outs meet the sweep at every moment. */
SWEEP_STORY(a_process_that_is_woken_while_it_is_being_hibernated_goes_on, 10000)
{
    es_pid peer = es_spawn(races, 0);
    for (long i = 0; i < rounds(10000); i++) {
        es_sleep(i % 8 ? AFTER_MS / 2 + i % 3 : AFTER_MS * 2);
        es_send(peer, ES_TUPLE(ask, es_self()));
        if (!EXPECT(got(answer)))
            break;
    }
    es_pid killed = es_spawn(waits);
    EXPECT(!can_be_seen() || hibernates_in_time(killed));
    es_ref ref = es_monitor(killed);
    es_send_exit(killed, es_am_kill);
    EXPECT(got_down(ref, killed, es_am_killed));
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_plain_receive_takes_at_most_1000_bytes_on_a_node_that_is_never_idle),
        cmocka_unit_test(ten_thousand_that_wait_take_little_and_answer),
        cmocka_unit_test(the_time_of_one_spawn_holds_for_no_other_process),
        cmocka_unit_test(a_spawn_can_refuse_the_time_of_its_node),
        cmocka_unit_test(a_spawn_with_a_negative_time_is_refused),
        cmocka_unit_test(the_variable_sets_the_time_of_the_node),
        cmocka_unit_test(the_size_that_counts_is_that_of_the_packed_stack),
        cmocka_unit_test(a_process_that_waits_for_a_blocking_call_keeps_its_stack),
        cmocka_unit_test(a_process_that_waits_for_a_mutex_on_its_stack_keeps_that_stack),
        cmocka_unit_test(a_process_that_lends_its_stack_calls_or_is_pinned_is_left_alone),
        cmocka_unit_test(a_process_that_is_woken_while_it_is_being_hibernated_goes_on),
    };
    prctl(PR_SET_THP_DISABLE, 1, 0, 0, 0); /* one huge page would be 200 bytes for each process */
    return cmocka_run_group_tests(tests, NULL, NULL);
}
