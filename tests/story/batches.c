/* batches.c - streams of messages that get no answer: their order, and when the sender gives way. */
#include "story.h"
#include "proc/mailbox/stream.h"
#include "real_node.h"
#include "without_watchdog.h"

enum { MESSAGES = 20 * ESI_STREAM_BATCH, SENDERS = 4, STAGES = 6 };

static void wait_until_asleep(es_pid pid)
{
    while (!esi_inbox_is_waiting(&esi_process_slot(pid.id)->inbox))
        es_yield();
}

static int64_t receive_number(void)
{
    int64_t number = -1;
    es_receive
        es_case(&number) {
        }
    return number;
}

static _Atomic(int64_t) received;

static void counts_in_order(void)
{
    for (received = 0;; received++)
        EXPECT(receive_number() == received);
}

static es_pid start_counter(void)
{
    const es_pid counter = es_spawn(counts_in_order);
    wait_until_asleep(counter);
    es_yield(); /* a new turn */
    return counter;
}

static void gives_way(void)
{
    const es_pid counter = start_counter();
    for (int64_t sent = 0; sent < MESSAGES; sent++) {
        EXPECT(sent - received <= 2 * ESI_STREAM_BATCH);
        es_send(counter, sent);
    }
}

TEST(test_a_sender_gives_way_to_its_receiver_after_a_batch)
{
    play_without_watchdog(gives_way);
}

/* A message to an alias takes the inbox. */
static es_ref alias;

static void counts_with_alias(void)
{
    alias = es_alias(ES_ALIAS_EXPLICIT_UNALIAS);
    counts_in_order();
}

static void overtakes_nothing(void)
{
    const es_pid counter = es_spawn(counts_with_alias);
    wait_until_asleep(counter);
    for (int64_t sent = 0; sent < MESSAGES; sent++) {
        if (sent % 100 == 50)
            es_send(alias, sent);
        else
            es_send(counter, sent);
    }
    wait_until_asleep(counter);
    EXPECT(received == MESSAGES);
}

TEST(test_a_message_to_the_next_slot_overtakes_none_in_the_inbox)
{
    play_on_one_scheduler(overtakes_nothing);
}

static void passes_on(es_term argument)
{
    es_pid next;
    EXPECT(es_match(argument, &next));
    for (int i = 0; i < SENDERS * MESSAGES; i++)
        es_send(next, receive_number());
}

static es_pid first_stage;

static void sends_numbers(es_term argument)
{
    int64_t sender;
    EXPECT(es_match(argument, &sender));
    for (int64_t i = 0; i < MESSAGES; i++)
        es_send(first_stage, i * SENDERS + sender);
}

static void keeps_order(void)
{
    int64_t due[SENDERS] = {0};
    first_stage = es_self();
    for (int i = 0; i < STAGES; i++)
        first_stage = es_spawn(passes_on, first_stage);
    for (int i = 0; i < SENDERS; i++)
        es_spawn(sends_numbers, i);
    for (int i = 0; i < SENDERS * MESSAGES; i++) {
        const int64_t number = receive_number();
        EXPECT(number / SENDERS == due[number % SENDERS]);
        due[number % SENDERS]++;
    }
}

TEST(test_a_pipeline_keeps_the_order_of_each_sender)
{
    for (int schedulers = 1; schedulers <= 16; schedulers *= 4) {
        story_begin(keeps_order);
        story_check(es_run(story_first, NULL, &(es_options){.schedulers = schedulers}), "real node", 0);
    }
}
