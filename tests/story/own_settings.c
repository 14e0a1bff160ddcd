/* own_settings.c - what each process has of its own although it shares a thread: errno, its signal mask, its
 * stack and its time-out. Also the builder of terms, and the handler of es_react(). */
#include <errno.h>
#include <signal.h>
#include <engset.h>
#include "as_written.h"
#include "ending.h"
#include "quiet.h"

typedef struct {
    int32_t number;
} parcel;
ES_STRUCT(parcel, number);

typedef struct {
    int32_t number;
} letter;
ES_STRUCT(letter, number);

ES_ATOMS(r, ping);

/* ---- errno and the signal mask ---- */

static void keeps_errno(es_term argument)
{
    int number = 0;
    EXPECT(es_match(argument, &number));
    errno = number;
    es_yield();
    EXPECT(errno == number);
    errno = number + 10;
    es_sleep(1);
    EXPECT(errno == number + 10);
    errno = number + 20;
    es_hibernate();
    EXPECT(errno == number + 20);
}

SHORT_STORY(errno_stays_with_its_process_over_each_kind_of_wait)
{
    es_ref refs[3];
    es_pid pids[3];
    for (int i = 0; i < 3; i++)
        pids[i] = es_spawn_monitor(&refs[i], keeps_errno, i + 1);
    es_sleep(10);
    for (int i = 0; i < 3; i++) {
        es_send(pids[i], go);
        EXPECT_DOWN(refs[i], "normal");
    }
}

static bool blocks(int number)
{
    sigset_t now;
    return EXPECT(pthread_sigmask(SIG_BLOCK, NULL, &now) == 0) && sigismember(&now, number);
}

static void changes_its_mask(const bool *was_blocked)
{
    sigset_t one, before;
    sigemptyset(&one);
    sigaddset(&one, SIGWINCH);
    EXPECT(sigprocmask(*was_blocked ? SIG_UNBLOCK : SIG_BLOCK, &one, &before) == 0);
    EXPECT(sigismember(&before, SIGWINCH) == *was_blocked);
    es_sleep(10);
    EXPECT(blocks(SIGWINCH) != *was_blocked);
}

SHORT_STORY(a_signal_mask_is_taken_off_the_thread_at_a_wait_and_at_the_end)
{
    static bool was_blocked;
    es_ref ref;
    was_blocked = blocks(SIGWINCH);
    es_spawn_monitor(&ref, changes_its_mask, &was_blocked);
    let_all_run();
    EXPECT(blocks(SIGWINCH) == was_blocked);
    EXPECT_DOWN(ref, "normal");
    EXPECT(blocks(SIGWINCH) == was_blocked);
}

SHORT_STORY(a_wrong_change_of_the_signal_mask_fails_as_in_the_c_library)
{
    sigset_t none;
    sigemptyset(&none);
    EXPECT(pthread_sigmask(-1, &none, NULL) == EINVAL);
    errno = 0;
    EXPECT(sigprocmask(-1, &none, NULL) == -1 && errno == EINVAL);
}

/* ---- stacks ---- */

static UNCHECKED void uses_256_kib(void *unused)
{
    volatile char bytes[256 << 10];
    (void)unused;
    for (size_t i = sizeof bytes; i > 0; i -= 4096)
        bytes[i - 1] = 1;
}

static void uses_a_big_stack_twice(void)
{
    for (int i = 0; i < 2; i++)
        EXPECT(es_on_big_stack(512 << 10, uses_256_kib, NULL) == ES_OK);
}

static void becomes_deep(void)
{
    es_become(uses_256_kib, (void *)NULL);
}

static es_next goes_deep(void *state, es_term message)
{
    (void)message;
    uses_256_kib(state);
    return ES_STOP;
}

static void reacts_deeply(void)
{
    es_send(es_self(), go);
    es_react(goes_deep, NULL);
}

SHORT_STORY(a_process_gets_the_stack_that_it_asked_for_each_time)
{
    void (*const users[])(void) = {becomes_deep, reacts_deeply};
    for (int i = 0; i < 2; i++) {
        es_ref ref;
        dead_pid(); /* a stack of the usual size is free */
        es_spawn_opt(ES_WITH(.monitor = &ref, .stack_size_bytes = 512 << 10), users[i]);
        EXPECT_DOWN(ref, "normal");
    }
    EXPECT_END("normal", uses_a_big_stack_twice);
}

static UNCHECKED void hibernates_above_an_array(void)
{
    volatile uint8_t bytes[20000];
    for (size_t i = 0; i < sizeof bytes; i++)
        bytes[i] = (uint8_t)i;
    for (int round = 0; round < 2; round++) {
        es_send_after(10, es_self(), ping);
        es_hibernate();
        EXPECT(there_is(ping));
    }
    size_t same = 0;
    for (size_t i = 0; i < sizeof bytes; i++)
        same += bytes[i] == (uint8_t)i;
    EXPECT(same == sizeof bytes);
}

SHORT_STORY(a_deep_stack_is_as_before_after_a_hibernation)
{
    EXPECT_END("normal", hibernates_above_an_array);
}

static void becomes_in_its_end(void *unused)
{
    (void)unused;
    es_become(waits);
}

static void exits_with_a_destructor_that_becomes(void)
{
    EXPECT(es_own(NULL, becomes_in_its_end) == ES_OK);
    es_exit(r);
}

SHORT_STORY(a_process_that_ends_does_not_become_another_function)
{
    EXPECT_END("r", exits_with_a_destructor_that_becomes);
}

/* ---- time-outs ---- */

/* Expects that a receive without a message waits `time_ms`. */
static void expect_time_out(int64_t time_ms)
{
    int64_t before_ns = es_now_ns();
    EXPECT(!got_within(never_sent, time_ms));
    EXPECT(es_now_ns() - before_ns >= time_ms * 1000000 && es_now_ns() - before_ns < (time_ms + 2) * 1000000);
}

SHORT_STORY(a_wait_that_ended_early_does_not_change_the_next_time_out)
{
    es_send_after(1, es_self(), ping);
    EXPECT(got_within(ping, 1000));
    expect_time_out(10);
    es_send_after(1, es_self(), ping);
    EXPECT(got_within(ping, 10));
    expect_time_out(1000);
}

static void waits_the_longest_time(es_term how)
{
    es_term answer;
    if (es_match(how, 0))
        es_sleep(INT64_MAX);
    if (es_match(how, 1))
        EXPECT(got_within(never_sent, INT64_MAX));
    if (es_match(how, 2))
        EXPECT(es_try_call(es_spawn(waits), ping, INT64_MAX, &answer) == ES_ECLOSED);
}

SHORT_STORY(the_longest_time_out_does_not_wrap)
{
    for (int how = 0; how < 3; how++) {
        es_pid p = es_spawn(waits_the_longest_time, how);
        es_sleep(1000000);
        EXPECT(es_is_alive(p));
    }
}

static void sends_a_ping(es_term to)
{
    es_send(to, ping);
}

SHORT_STORY(a_message_ends_a_hibernation_and_not_a_sleep)
{
    int64_t before_ns = es_now_ns();
    es_spawn(sends_a_ping, es_self());
    es_sleep(100);
    EXPECT(es_now_ns() - before_ns >= 100000000);
    es_hibernate(); /* the message waits already */
    EXPECT(there_is(ping));
    es_send_after(100, es_self(), ping);
    es_hibernate();
    EXPECT(es_now_ns() - before_ns >= 200000000 && there_is(ping));
}

/* ---- es_react() ---- */

/* Adds the numbers of parcels, and exits with the sum at `go`. */
static es_next adds_parcels(void *state, es_term message)
{
    parcel *sum = state, *in = es_struct_of(parcel, message);
    if (es_is(message, go))
        es_exit(sum->number);
    if (in) {
        EXPECT(es_match(message, ES_TUPLE(ES_ANY, in->number)));
        sum->number += in->number;
        es_free(in);
    }
    return ES_CONTINUE;
}

static void reacts_to_parcels(void)
{
    es_react(adds_parcels, es_new(parcel));
}

SHORT_STORY(a_handler_gets_a_struct_from_either_form_and_from_no_other_message)
{
    es_ref ref;
    es_atom name = {0};
    es_pid p = es_spawn_opt(ES_WITH(.monitor = &ref, .message_limit = 1), reacts_to_parcels);
    let_all_run();
    int64_t before = info_of(p).memory_bytes;
    parcel *one = es_new(parcel);
    letter *ten = es_new(letter);
    one->number = 1;
    ten->number = 10;
    EXPECT(es_atom_make("parcel", 6, &name) == ES_OK);
    es_give(p, one);
    let_all_run();
    es_give(p, ten);
    EXPECT(es_send_wait(p, ES_TUPLE(name, 100), 10) == ES_OK);
    EXPECT(es_send_wait(p, ES_TUPLE(ping, 1000), 10) == ES_OK);
    EXPECT(es_send_wait(p, ES_TUPLE(name, 10000, 1), 10) == ES_OK);
    let_all_run();
    EXPECT(info_of(p).memory_bytes == before);
    es_send(p, go);
    EXPECT_DOWN(ref, "101");
}

SHORT_STORY(a_suspended_process_handles_no_message_by_its_handler)
{
    es_ref ref;
    es_pid p = es_spawn_monitor(&ref, reacts_to_parcels);
    let_all_run();
    EXPECT(es_suspend(p) == ES_OK && es_send(p, go) == ES_OK && is_quiet());
    EXPECT(es_resume(p) == ES_OK);
    EXPECT_DOWN(ref, "0");
}

/* ---- builders ---- */

/* Builds by the letters: '[', '{' and '#' begin, '.' ends, '_' adds a pattern, a digit adds its number. */
static void exits_with_what_it_builds(void *text)
{
    es_builder *builder = es_builder_new();
    for (const char *steps = text; *steps; steps++) {
        if (*steps == '[')
            es_build_list(builder);
        else if (*steps == '{')
            es_build_tuple(builder);
        else if (*steps == '#')
            es_build_map(builder);
        else if (*steps == '.')
            es_build_end(builder);
        else if (*steps == '_')
            es_build(builder, ES_ANY);
        else
            es_build(builder, *steps - '0');
    }
    es_exit(es_builder_finish(builder));
}

SHORT_STORY(a_builder_gives_exactly_one_whole_term)
{
    static const char *const cases[][2] = {{"7", "7"},
                                           {"[.", "[]"},
                                           {"{.", "{}"},
                                           {"#.", "#{}"},
                                           {"{1[2{3..4.", "{1,[2,{3}],4}"},
                                           {"[1#2[3...", "[1,#{2 => [3]}]"},
                                           {"", "{badarg,builder_finish}"},
                                           {"12", "{badarg,builder_finish}"},
                                           {"[1", "{badarg,builder_finish}"},
                                           {"[..", "{badarg,build_end}"},
                                           {"#123.", "{badarg,build_end}"},
                                           {"[_.", "{badarg,build}"}};
    for (size_t i = 0; i < sizeof cases / sizeof *cases; i++)
        EXPECT_END(cases[i][1], exits_with_what_it_builds, (void *)cases[i][0]);
}

static void frees_builders(void)
{
    es_builder *first = es_builder_new(), *left = es_builder_new();
    es_build_list(first);
    es_build(left, ES_TUPLE(r, "text"));
    es_builder_free(first);
    es_builder_free(NULL);
}

SHORT_STORY(a_builder_is_freed_once_by_its_owner_or_at_its_end)
{
    EXPECT_END("normal", frees_builders);
}

int main(void)
{
    setenv("ES_REPORTS", "0", 1); /* the places in reports take long to find */
    be_quiet();
    return run_all_tests(NULL, NULL);
}
