/* batch.c - proves that messages which are sent together arrive as if each had been sent alone. */
#include "proc/mailbox/batch.h"

#include "proc/schedule/worker.h"
#include "watch.h"

enum { RECEIVERS = 3, MESSAGES = 5 * ESI_BATCH_MOST + 7, ROW = 5, LIMIT = 3 };

static struct esi_batch batch;
static struct end ends[RECEIVERS];
static int64_t seen;

static void run(void (*first)(void *), int schedulers)
{
    memset(ends, 0, sizeof ends);
    batch = (struct esi_batch){0};
    seen = -1;
    assert_int_equal(es_run(first, NULL, &(es_options){.schedulers = schedulers}), 0);
}

static void add(es_pid to, int64_t number)
{
    struct esi_process *self = esi_enter();
    struct esi_message *block;
    if (esi_message_copy(es_lend(ES_T(number)), &block) == ES_OK)
        esi_batch_add(self, &batch, to.id, block);
    esi_leave();
}

static void send_batch(void)
{
    esi_batch_send(esi_enter(), &batch);
    esi_leave();
}

/* Rows of ROW messages go to the receivers in turn. */
static int receiver_of(int64_t number)
{
    return (int)(number / ROW % RECEIVERS);
}

static void expects_its_numbers(es_term argument)
{
    int me = 0;
    int64_t number = 0;
    (void)!es_match(argument, &me);
    tell_end(&ends[me]);
    for (int64_t expected = 0; expected < MESSAGES; expected++) {
        if (receiver_of(expected) != me)
            continue;
        es_receive
            es_case(&number) {
            }
        if (number != expected)
            es_exit(number);
    }
}

static void sends_rows(void *unused)
{
    es_pid receivers[RECEIVERS];
    (void)unused;
    for (int i = 0; i < RECEIVERS; i++)
        receivers[i] = es_spawn(expects_its_numbers, i);
    for (int64_t number = 0; number < MESSAGES; number++) {
        add(receivers[receiver_of(number)], number);
        if (number % 50 == 0)
            es_yield(); /* so that some batches find the receivers asleep */
    }
    send_batch();
    for (int i = 0; i < RECEIVERS; i++)
        wait_end(&ends[i]);
}

TEST(test_each_receiver_gets_its_messages_in_order)
{
    for (int schedulers = 1; schedulers <= 2; schedulers++) {
        run(sends_rows, schedulers);
        for (int i = 0; i < RECEIVERS; i++)
            assert_string_equal(ends[i].reason, "normal");
    }
}

static _Atomic(bool) is_sent;

static void counts_until_zero(void)
{
    int64_t number = 1;
    tell_end(&ends[0]);
    while (!is_sent) /* the sender's turn may end at any message */
        es_yield();
    for (seen = 0; number != 0; seen++)
        es_receive {
            es_case(&number) {
            }
            es_after(0)
                return;
        }
}

static void sends_over_the_limit(void *unused)
{
    (void)unused;
    es_pid receiver = es_spawn_opt(
        ES_WITH(.message_limit = LIMIT, .message_limit_policy = ES_LIMIT_DROP_NEWEST), counts_until_zero);
    for (int64_t number = 1; number <= 2 * LIMIT; number++)
        add(receiver, number);
    send_batch();
    is_sent = true;
    wait_end(&ends[0]);
}

TEST(test_a_message_limit_holds_for_each_message)
{
    run(sends_over_the_limit, 1);
    assert_int_equal(seen, LIMIT);
}

static int64_t blocks_in_use(void)
{
    /* A thread that was without a core for long has lost its scheduler. */
    for (esi_enter(); !esi_worker_self()->scheduler; esi_enter()) {
        esi_leave();
        es_yield();
    }
    esi_pool_cache_flush(&esi_worker_self()->scheduler->pool);
    int64_t count = (int64_t)esi_pool_stats(&esi_node.pool).used_count;
    esi_leave();
    return count;
}

static void ends_with_a_batch(void)
{
    tell_end(&ends[0]);
    for (int64_t number = 0; number < ROW; number++)
        add(es_self(), number);
}

static void loses_sender_and_receiver(void *unused)
{
    (void)unused;
    const int64_t before = blocks_in_use();
    es_pid gone = es_spawn(ends_with_a_batch);
    wait_end(&ends[0]);
    batch = (struct esi_batch){0};
    for (int64_t number = 0; number < ROW; number++)
        add(gone, number);
    send_batch();
    seen = blocks_in_use() - before;
}

TEST(test_the_messages_are_freed_if_their_sender_or_receiver_has_ended)
{
    run(loses_sender_and_receiver, 1);
    assert_int_equal(seen, 0);
}
