/* progress.c - deliveries and alarms beside busy, slow and stuck entities and a wrong clock, and what they cost. */
#include "entity/store/writer.h"
#include "platform/clock.h"
#include "wallets.h"

enum { HOUR_MS = 3600000, CROWD = 1500, OTHER = 1000000 };

static int64_t clock_error_ms;

/* The linker lets it replace that of the library. */
int64_t wrong_wall_ms(void) __asm__("__wrap_es_wall_ms");
int64_t wrong_wall_ms(void)
{
    return (int64_t)(esi_clock_wall_ns() / ESI_NS_PER_MS) + clock_error_ms;
}

static int64_t gauge(int which)
{
    return esi_writers_health(record_of("payers"))->backlog[which];
}

static int64_t write_count(const char *service)
{
    return esi_writers_health(record_of(service))->figures[ESI_STORE_COMMIT].count;
}

static void crowd_cast(int count, es_literal step)
{
    EXPECT_INT(DO(PAYER(0), step), ES_OK); /* it migrates the store */
    for (int key = 1; key < count; key++)
        es_cast(PAYER(key), step);
}

static void expect_other_message_within(int64_t limit_ms)
{
    EXPECT_INT(DO(PAYER(OTHER), ES_TUPLE(post, PAYEE(OTHER), ES_TUPLE(add, 1))), ES_OK);
    es_sleep(limit_ms);
    EXPECT_INT(DIGITS(PAYEE(OTHER)), 1);
}

SHORT_STORY(a_stuck_receiver_delays_no_other_and_is_reported)
{
    wallets_start();
    crowd_cast(CROWD, ES_TUPLE(post, PAYEE(1), ES_TUPLE(nap, HOUR_MS)));
    es_sleep(SETTLE_MS);
    expect_other_message_within(100);
    es_sleep(20000);
    EXPECT_IN(problem_of("payers"), "for 1 of payees is waiting");
    EXPECT_INT(gauge(ESI_UNSENT_MESSAGES), CROWD);
    EXPECT(gauge(ESI_MESSAGE_AGE_MS) > 20000);
    EXPECT(write_count("payers") < CROWD + 50);
}

SHORT_STORY(many_stuck_receivers_delay_no_other)
{
    wallets_start();
    for (int key = 0; key < CROWD; key++)
        es_cast(PAYER(key), ES_TUPLE(post, PAYEE(key), ES_TUPLE(nap, HOUR_MS)));
    es_sleep(10000);
    expect_other_message_within(100);
}

SHORT_STORY(slow_alarms_delay_no_other_and_are_reported)
{
    wallets_start();
    world.ring_ms = HOUR_MS;
    crowd_cast(CROWD, ES_TUPLE(set_alarm, es_wall_ms() + 1000));
    es_sleep(1000 + SETTLE_MS);
    EXPECT_INT(world.ring_count, CROWD);
    es_sleep(20000);
    EXPECT_IN(problem_of("payers"), "it is busy, or hangs");
    EXPECT_INT(gauge(ESI_DUE_ALARMS), CROWD);
    EXPECT(gauge(ESI_ALARM_AGE_MS) > 20000);
}

static void keep_busy(es_term entity)
{
    for (;;)
        es_ask(entity, ES_TUPLE(ES_TUPLE(nap, 1000)), ES_INFINITY, ES_OK);
}

SHORT_STORY(a_busy_sender_reaches_a_busy_receiver)
{
    wallets_start();
    for (int i = 0; i < 7; i++) {
        es_spawn(keep_busy, PAYER(1));
        es_spawn(keep_busy, PAYEE(1));
    }
    es_cast(PAYER(1), ES_TUPLE(post, PAYEE(1), ES_TUPLE(add, 1)));
    es_sleep(60000);
    EXPECT(stored_of("payees", ES_T(1)).version != 0);
}

SHORT_STORY(a_receiver_with_a_slow_init_gets_its_message)
{
    wallets_start();
    EXPECT_INT(DIGITS(PAYER(1)), 0);
    world.init_ms = 6000;
    EXPECT_INT(DO(PAYER(1), ES_TUPLE(post, PAYEE(1), ES_TUPLE(add, 1))), ES_OK);
    es_sleep(world.init_ms + 100);
    EXPECT(stored_of("payees", ES_T(1)).version != 0);
}

SHORT_STORY(a_slow_receiver_of_many_messages_still_serves_calls)
{
    wallets_start();
    crowd_cast(CROWD, ES_TUPLE(post, PAYEE(1), ES_TUPLE(nap, 100)));
    es_sleep(60000);
    EXPECT_INT(es_try_ask(PAYEE(1), get, 1500, 0), ES_OK);
}

SHORT_STORY(deliveries_to_one_receiver_share_commits)
{
    wallets_start();
    crowd_cast(CROWD, ES_TUPLE(post, PAYEE(1), increment));
    es_sleep(SETTLE_MS);
    EXPECT_INT(DIGITS(PAYEE(1)), CROWD);
    EXPECT(write_count("payees") < CROWD / 5);
    EXPECT_INT(gauge(ESI_UNSENT_MESSAGES), 0);
}

SHORT_STORY(a_message_that_crashes_its_receiver_does_not_keep_others_from_committing)
{
    wallets_start();
    for (int key = 0; key < 100; key++)
        es_cast(PAYER(key), ES_TUPLE(post, PAYEE(1), key % 2 ? poison : increment));
    es_sleep(2 * SETTLE_MS);
    EXPECT_INT(DIGITS(PAYEE(1)), 50);
}

SHORT_STORY(a_long_outbox_and_a_steady_sender_need_no_retry)
{
    enum { COUNT = 600 };
    wallets_start();
    for (int i = 0; i < COUNT; i++)
        es_cast(PAYER(1), ES_TUPLE(post, PAYEE(1), increment));
    EXPECT_INT(DIGITS(PAYER(1)), 0);
    for (int64_t count = 0, before = -1; count < COUNT && EXPECT(count > before);) {
        before = count;
        es_sleep(100);
        count = DIGITS(PAYEE(1));
    }
    for (int i = 0; i < 30; i++) {
        EXPECT_INT(DIGITS(PAYEE(1)), COUNT + 2 * i);
        es_cast(PAYER(1), ES_TUPLE(post, PAYEE(1), increment));
        es_sleep(i);
        es_cast(PAYER(1), ES_TUPLE(post, PAYEE(1), increment));
        es_sleep(100);
    }
}

static void expect_retries_after_correction(bool restarts)
{
    wallets_start();
    const int64_t alarm_ms = es_wall_ms();
    clock_error_ms = HOUR_MS;
    world.crashing_rings = 1;
    EXPECT_INT(DO(PAYER(1), ES_TUPLE(post, PAYEE(1), poison), ES_TUPLE(post, PAYEE(1), increment)), ES_OK);
    EXPECT_INT(DO(PAYER(2), ES_TUPLE(set_alarm, alarm_ms)), ES_OK);
    es_sleep(500);
    clock_error_ms = 0;
    world.is_poison_harmless = true;
    if (restarts) {
        wallets_stop();
        wallets_restart();
    }
    es_sleep(SETTLE_MS);
    EXPECT_INT(world.ring_count, 2);
    EXPECT_INT(DIGITS(PAYEE(1)), 1);
}

SHORT_STORY(a_corrected_clock_delays_no_retry)
{
    expect_retries_after_correction(false);
}

SHORT_STORY(nor_does_the_wrong_clock_of_the_last_holder)
{
    expect_retries_after_correction(true);
}

SHORT_STORY(an_alarm_rings_soon_after_the_clock_has_jumped_past_it)
{
    wallets_start();
    EXPECT_INT(DO(PAYER(1), ES_TUPLE(set_alarm, es_wall_ms() + HOUR_MS)), ES_OK);
    es_sleep(SETTLE_MS);
    clock_error_ms = HOUR_MS;
    es_sleep(1000);
    clock_error_ms = 0;
    EXPECT_INT(world.ring_count, 1);
}

SHORT_STORY(an_alarm_rings_although_the_clock_goes_back_while_its_entity_is_woken)
{
    wallets_start();
    EXPECT_INT(DO(PAYER(1), ES_TUPLE(set_alarm, es_wall_ms() + 10000)), ES_OK);
    es_cast(PAYER(1), ES_TUPLE(nap, 2000));
    es_sleep(100);
    clock_error_ms = HOUR_MS;
    es_sleep(1000);
    clock_error_ms = 0;
    es_sleep(SETTLE_MS);
    EXPECT_INT(world.ring_count, 0);
    es_sleep(10000);
    EXPECT_INT(world.ring_count, 1);
}

SHORT_STORY(an_alarm_that_is_due_rings_before_the_next_delivery)
{
    wallets_start();
    crowd_cast(50, ES_TUPLE(post, PAYEE(1), ES_TUPLE(set_alarm, es_wall_ms())));
    es_sleep(SETTLE_MS);
    EXPECT_INT(world.ring_count, 50);
}

SHORT_STORY(stuck_senders_delay_no_other_sender_of_their_receiver)
{
    wallets_start();
    for (int key = 0; key < 100; key++) {
        es_cast(PAYER(key), ES_TUPLE(post, PAYEE(OTHER), increment));
        es_cast(PAYER(key), ES_TUPLE(nap, HOUR_MS));
    }
    es_sleep(SETTLE_MS);
    expect_other_message_within(100);
}

SHORT_STORY(a_message_that_is_dropped_behind_a_hanging_one_does_not_arrive)
{
    wallets_start();
    EXPECT_INT(
        DO(PAYER(1), ES_TUPLE(post, PAYEE(1), ES_TUPLE(nap, 10000)), ES_TUPLE(post, PAYEE(1), increment)),
        ES_OK);
    es_sleep(SETTLE_MS);
    for (int i = 0; i < 2; i++)
        EXPECT_TERM(es_call(record_of("payers")->host, ES_TUPLE(drop, 1, ES_TUPLE("payees", 1), 5000), 5000),
                    "{ok,dropped}");
    es_sleep(10000);
    EXPECT_INT(DIGITS(PAYEE(1)), 0);
}

static es_err load_finds_connection_lost(void *connection, es_store_row *rows, size_t count,
                                         int64_t deadline_ns)
{
    (void)connection, (void)rows, (void)count, (void)deadline_ns;
    store.load = esi_simulated_store->load;
    store.commit = store_commit;
    return ES_EBUSY;
}

SHORT_STORY(a_receiver_outlives_the_loss_of_an_idle_connection)
{
    wallets_start();
    expect_other_message_within(100);
    EXPECT_INT(DIGITS(PAYEE(OTHER)), 1);
    es_sleep(SETTLE_MS);
    const int init_count = world.init_count;
    es_suspend((es_pid){.id = record_of("payers")->alarms});
    EXPECT_INT(DO(PAYER(OTHER), ES_TUPLE(post, PAYEE(OTHER), increment)), ES_OK);
    store.load = store.commit = load_finds_connection_lost;
    es_resume((es_pid){.id = record_of("payers")->alarms});
    es_sleep(SETTLE_MS);
    EXPECT_INT(DIGITS(PAYEE(OTHER)), 2);
    EXPECT_INT(world.init_count, init_count);
}
