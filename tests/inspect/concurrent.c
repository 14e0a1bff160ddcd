/* concurrent.c - threads inspect processes while these run, block, hibernate and end. */
#include "bounds.h"
#include <engset/call.h>
#include <engset/server.h>
#include <poll.h>
#include <pthread.h>
#include "ending.h"
#include "inspect/backtrace.h"
#include "inspect/behaviour.h"
#include "inspect/process.h"
#include "without_watchdog.h"

enum { READERS = 2, KINDS = 5, MESSAGES = 20, PIDS_MAX = 64 };

static _Atomic(bool) is_over;
static _Atomic(long) inspections; /* in which all three calls have succeeded */

static void pause_in_kernel(void)
{
    EXPECT_COMPARE(poll(NULL, 0, 1), ==, 0); /* no EINTR */
}

static void compute(void)
{
    for (volatile int i = 0; i < 100000; i++) {
    }
}

static void compute_and_pause(void)
{
    compute();
    pause_in_kernel();
}

static void yield_pinned(void)
{
    es_pin();
    es_yield();
    es_unpin();
}

static const struct activity {
    void (*run)(void);
} activities[KINDS] = {{es_hibernate}, {es_yield}, {yield_pinned}, {compute}, {compute_and_pause}};

static void receiver(const struct activity *activity)
{
    for (int64_t expected = 0, number; expected < MESSAGES; expected++) {
        activity->run();
        es_receive {
            es_case(ES_TUPLE(&number))
                EXPECT_COMPARE(number, ==, expected);
        }
    }
}

static es_answer echo_call(int *state, es_term request, es_from from)
{
    (void)state, (void)from;
    return es_reply(request);
}
ES_SERVER(echo, int, .call = echo_call);

static void check_held(const struct esi_held *held, void *context)
{
    int *visits = context;
    const struct esi_message *messages[2 * MESSAGES];
    es_pid peers[KINDS];
    char bytes[64];
    struct esi_text text;
    const int64_t counted = held->process->mailbox.count + esi_held_count_pending(held).messages;
    const size_t count = esi_held_messages(held, messages, sizeof messages / sizeof(void *));
    EXPECT_COMPARE(count, >=, counted);
    int64_t number, previous = -1;
    for (size_t i = 0; i < count && es_match(messages[i]->term, ES_TUPLE(&number)); i++) {
        if (previous >= 0)
            EXPECT_COMPARE(number, ==, previous + 1);
        previous = number;
    }
    EXPECT_COMPARE(esi_held_peers(held, ESI_ATTACHMENT_MONITORS, peers, KINDS), ==, held->process->monitors);
    esi_text_init(&text, bytes, sizeof bytes);
    esi_held_print_behaviour(held, &text);
    *visits += 1;
}

/* Returns whether all three calls have succeeded. `pid` has been alive. */
static bool inspect(es_pid pid)
{
    struct esi_source_stack stack;
    es_info info;
    int visits = 0;
    const bool was_held = esi_process_hold(pid, check_held, &visits);
    EXPECT_COMPARE(visits, ==, was_held ? 1 : 0);
    const bool has_stack = esi_process_stack(pid, &stack);
    if (has_stack)
        EXPECT_COMPARE(stack.location, <, stack.count);
    const bool has_info = esi_inspect_info(pid, &info);
    if (has_info)
        EXPECT_COMPARE(info.messages, <=, MESSAGES);
    /* Only the hold may fail for a process that still lives: it has a time limit. */
    if (es_process_info(pid, &info)) {
        EXPECT(has_stack);
        EXPECT(has_info);
    }
    return was_held && has_stack && has_info;
}

static void *reader(void *argument)
{
    while (!is_over) {
        es_pid pids[PIDS_MAX];
        const int64_t count = es_processes(pids, PIDS_MAX);
        for (int i = 0; i < count && i < PIDS_MAX; i++)
            if (inspect(pids[i]))
                inspections++;
        esi_hold_pause();
    }
    return argument;
}

static void play_round(long round)
{
    const es_pid server = es_start(&echo, es_nil());
    es_pid pids[KINDS];
    es_ref monitor;
    for (int64_t kind = 0; kind < KINDS; kind++)
        pids[kind] = es_spawn_monitor(&monitor, receiver, &activities[kind]);
    for (int number = 0; number < MESSAGES; number++) {
        for (int kind = 0; kind < KINDS; kind++)
            es_send(pids[kind], ES_TUPLE(number));
        es_ask(server, number, PATIENCE_MS, number);
        es_yield();
    }
    es_send_exit(server, es_am_kill);
    es_send_exit(pids[round % (KINDS - 1)], es_am_kill); /* a kill may give the last kind EINTR */
    for (int kind = 0; kind < KINDS; kind++)
        EXPECT(got_within(ES_TUPLE(es_am_DOWN, ES_ANY, ES_ANY, pids[kind], ES_ANY), patience_ms()));
}

/* The time limit is for the next inspection, so a slow machine only takes longer. */
static void play_rounds(void)
{
    long round = 0;
    while (!story_notes.failures && (round < rounds(2000) || inspections < rounds(200000))) {
        const long before = inspections;
        REPEAT_UNTIL(inspections > before || story_notes.failures, play_round(round++));
    }
}

/* The readers also meet the start and the stop of the node. */
CASE(inspection_loses_no_message_and_interrupts_no_system_call, 1, "")
{
    pthread_t readers[READERS];
    story_begin(play_rounds);
    for (int i = 0; i < READERS; i++)
        assert_int_equal(pthread_create(&readers[i], NULL, reader, NULL), 0);
    const int status = es_run(story_first, NULL, &(es_options){.schedulers = 2});
    is_over = true;
    for (int i = 0; i < READERS; i++)
        pthread_join(readers[i], NULL);
    story_check(status, "real node", 0);
}

static void expect_inspected(es_pid pid, es_state state)
{
    es_info info = {0};
    EXPECT(inspect(pid));
    EXPECT(esi_inspect_info(pid, &info));
    EXPECT_COMPARE(info.state, ==, state);
    EXPECT_COMPARE(info.messages, ==, 1);
}

/* No other thread runs, so no call may fail. */
STORY_WITH(a_process_is_found_in_each_state_until_it_ends, 1, "", play_without_watchdog)
{
    es_pid pids[2]; /* one for the next slot, and one for the run queue */
    es_send(es_self(), go);
    expect_inspected(es_self(), ES_STATE_RUNNING);
    for (int i = 0; i < 2; i++) {
        pids[i] = es_spawn(waits);
        es_send(pids[i], go);
        expect_inspected(pids[i], ES_STATE_RUNNABLE);
    }
    for (int i = 0; i < 2; i++) {
        REPEAT_UNTIL(info_of(pids[i]).state == ES_STATE_WAITING, es_yield());
        expect_inspected(pids[i], ES_STATE_WAITING);
        es_send_exit(pids[i], es_am_kill);
        EXPECT_GONE(pids[i]);
        EXPECT(!inspect(pids[i]));
    }
}
