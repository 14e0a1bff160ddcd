/* concurrent.c - threads inspect processes while these run, block, hibernate and end. */
#include "story.h"
#include <engset/call.h>
#include <engset/server.h>
#include <poll.h>
#include <pthread.h>
#include "inspect/backtrace.h"
#include "inspect/behaviour.h"
#include "inspect/process.h"
#include "rounds.h"

enum { READERS = 2, KINDS = 5, MESSAGES = 20, PIDS_MAX = 64 };

static _Atomic(bool) is_over;
static _Atomic(long) holds, failures;

static void count_failure_unless(bool is_right)
{
    failures += !is_right;
}

static void pause_in_kernel(void)
{
    count_failure_unless(poll(NULL, 0, 1) == 0); /* no EINTR */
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
                count_failure_unless(number == expected);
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
    (void)context;
    const struct esi_message *messages[2 * MESSAGES];
    es_pid peers[KINDS];
    char bytes[64];
    struct esi_text text;
    const int64_t counted = held->process->mailbox.count + esi_held_count_pending(held).messages;
    const size_t count = esi_held_messages(held, messages, sizeof messages / sizeof(void *));
    count_failure_unless((int64_t)count >= counted);
    int64_t number, previous = -1;
    for (size_t i = 0; i < count && es_match(messages[i]->term, ES_TUPLE(&number)); i++) {
        count_failure_unless(previous < 0 || number == previous + 1);
        previous = number;
    }
    count_failure_unless((int)esi_held_peers(held, ESI_ATTACHMENT_MONITORS, peers, KINDS) ==
                         held->process->monitors);
    esi_text_init(&text, bytes, sizeof bytes);
    esi_held_print_behaviour(held, &text);
    holds++;
}

static void *reader(void *argument)
{
    while (!is_over) {
        es_pid pids[PIDS_MAX];
        const int64_t count = es_processes(pids, PIDS_MAX);
        for (int i = 0; i < count && i < PIDS_MAX; i++) {
            struct esi_source_stack stack;
            es_info info;
            esi_process_hold(pids[i], check_held, NULL);
            if (esi_process_stack(pids[i], &stack))
                count_failure_unless(stack.location < stack.count);
            if (esi_inspect_info(pids[i], &info))
                count_failure_unless(info.messages <= MESSAGES);
        }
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
        es_ask(server, number, ES_INFINITY, number);
        es_yield();
    }
    es_send_exit(server, es_am_kill);
    es_send_exit(pids[round % (KINDS - 1)], es_am_kill); /* a kill may give the last kind EINTR */
    for (int kind = 0; kind < KINDS; kind++)
        es_receive {
            es_case(ES_TUPLE(es_am_DOWN, ES_ANY, ES_ANY, pids[kind], ES_ANY)) {
            }
        }
}

static void play_rounds(void)
{
    for (long round = 0; round < rounds(2000) || holds < rounds(200000); round++)
        play_round(round);
}

/* The readers also meet the start and the stop of the node. */
CASE(inspection_loses_no_message_and_interrupts_no_system_call, 1, "")
{
    pthread_t readers[READERS];
    is_over = false;
    for (int i = 0; i < READERS; i++)
        assert_int_equal(pthread_create(&readers[i], NULL, reader, NULL), 0);
    play_real(play_rounds);
    is_over = true;
    for (int i = 0; i < READERS; i++)
        pthread_join(readers[i], NULL);
    assert_int_equal(failures, 0);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(inspection_loses_no_message_and_interrupts_no_system_call)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
