/* alarm.c - the alarm of an entity: when it rings, how it is repeated, and when it is refused. */
#include "wallets.h"

static int64_t set_alarm_in(int key, int64_t delay_ms)
{
    const int64_t at_ms = es_wall_ms() + delay_ms;
    EXPECT_INT(DO(PAYER(key), ES_TUPLE(set_alarm, at_ms)), ES_OK);
    return at_ms;
}

SIMULATED_STORY(an_alarm_wakes_an_entity_that_has_stopped_and_is_cleared, "")
{
    wallets_start();
    const int64_t at_ms = set_alarm_in(1, 300000);
    EXPECT_INT(stored_of("payers", ES_T(1)).format, 2);
    es_sleep(200000);
    EXPECT_INT(record_of("payers")->active, 0);
    es_sleep(100000 + SETTLE_MS);
    EXPECT_INT(world.ring_count, 1);
    EXPECT(world.rang_ms[0] >= at_ms);
    EXPECT(world.rang_ms[0] < at_ms + 100);
    EXPECT_INT(record_of("payers")->active, 0);
    EXPECT_INT(stored_of("payers", ES_T(1)).format, 1);
    EXPECT(!stored_of("payers", ES_T(1)).has_extra);
    EXPECT_INT(DIGITS(PAYER(1)), 9);
}

SIMULATED_STORY(an_alarm_rings_after_the_service_was_down, "")
{
    wallets_start();
    set_alarm_in(1, 10000);
    wallets_stop();
    es_sleep(20000);
    wallets_restart();
    es_sleep(SETTLE_MS);
    EXPECT_INT(world.ring_count, 1);
}

SIMULATED_STORY(an_overdue_alarm_runs_before_a_waiting_request, "")
{
    wallets_start();
    set_alarm_in(1, 1000);
    es_suspend((es_pid){.id = record_of("payers")->alarms});
    es_sleep(2000);
    EXPECT_INT(DO(PAYER(1), ES_TUPLE(add, 1)), ES_OK);
    EXPECT_INT(DIGITS(PAYER(1)), 91);
}

SIMULATED_STORY(an_alarm_that_sets_itself_to_the_past_lets_a_request_go_first, "")
{
    wallets_start();
    set_alarm_in(1, 1000);
    es_suspend((es_pid){.id = record_of("payers")->alarms});
    es_sleep(2000);
    world.again_ms = -1;
    EXPECT_INT(DO(PAYER(1), ES_TUPLE(add, 1)), ES_OK);
    EXPECT_INT(DIGITS(PAYER(1)), 919);
}

SIMULATED_STORY(an_alarm_can_be_moved_cleared_and_set_by_its_own_callback, "")
{
    wallets_start();
    set_alarm_in(1, 1000);
    set_alarm_in(2, 50000);
    const int64_t at_ms = set_alarm_in(2, 5000);
    EXPECT_INT(DO(PAYER(1), ES_TUPLE(set_alarm, 0)), ES_OK);
    EXPECT_INT(DO(PAYER(1), ES_TUPLE(set_alarm, -1)), ES_EINVAL);
    world.again_ms = 7000;
    es_sleep(100000);
    EXPECT_INT(world.ring_count, 2);
    EXPECT_INT((world.rang_ms[0] - at_ms) / 100, 0);
    EXPECT_INT((world.rang_ms[1] - world.rang_ms[0]) / 100, 70);
    EXPECT_INT(DIGITS(PAYER(1)), 0);
}

SIMULATED_STORY(an_alarm_is_set_if_and_only_if_its_commit_has_happened, "")
{
    wallets_start();
    const es_literal step = ES_TUPLE(set_alarm, es_wall_ms() + 5000);
    EXPECT(DO(PAYER(1), step, crash) < -1000);
    world.fault = COMMIT_IS_REFUSED;
    EXPECT_INT(DO(PAYER(2), step), ES_EBUSY - 1000);
    world.fault = COMMIT_LOSES_ANSWER;
    EXPECT_INT(DO(PAYER(3), step), ES_ECLOSED - 1000);
    es_sleep(10000);
    EXPECT_INT(world.ring_count, 1);
    EXPECT_INT(DIGITS(PAYER(3)), 9);
}

SIMULATED_STORY(an_alarm_that_crashes_backs_off_is_named_and_lets_requests_pass, "")
{
    wallets_start();
    world.crashing_rings = 4;
    set_alarm_in(1, 1000);
    es_suspend((es_pid){.id = record_of("payers")->alarms});
    es_sleep(2000);
    EXPECT_INT(DO(PAYER(1), ES_TUPLE(add, 1)), ES_OK);
    EXPECT_INT(world.ring_count, 1);
    es_resume((es_pid){.id = record_of("payers")->alarms});
    es_sleep(5000);
    EXPECT_IN(problem_of("payers"), "the alarm of the entity 1 has failed 2 times");
    es_sleep(20000);
    EXPECT_INT(world.ring_count, 5);
    for (int i = 0; i < 4; i++)
        EXPECT_INT((world.rang_ms[i + 1] - world.rang_ms[i] + 100) / 1000, 1 << i);
    EXPECT_TEXT(problem_of("payers"), "");
    EXPECT_INT(DIGITS(PAYER(1)), 19);
}

SIMULATED_STORY(many_alarms_at_one_time_all_ring_once, "")
{
    enum { COUNT = 300 };
    wallets_start();
    const int64_t at_ms = es_wall_ms() + 100000;
    for (int key = 0; key < COUNT; key++)
        EXPECT_INT(DO(PAYER(key), ES_TUPLE(set_alarm, at_ms)), ES_OK);
    es_sleep(at_ms - es_wall_ms() + 900);
    EXPECT_INT(world.ring_count, COUNT);
    es_sleep(SETTLE_MS);
    EXPECT_INT(world.ring_count, COUNT);
    EXPECT_INT(record_of("payers")->active, 0);
}

SIMULATED_STORY(a_store_is_migrated_at_the_first_use_and_for_that_service_alone, "")
{
    wallets_start();
    EXPECT_INT(DO(PAYER(1), ES_TUPLE(add, 1), ES_TUPLE(set_alarm, 0)), ES_OK);
    EXPECT(!stored_of("payers", ES_T(1)).is_migrated);
    set_alarm_in(1, 1000);
    EXPECT(stored_of("payers", ES_T(1)).is_migrated);
    EXPECT(!stored_of("payees", ES_T(1)).is_migrated);
}

SIMULATED_STORY(a_store_without_the_new_functions_works_and_refuses_each_feature_by_name, "")
{
    wallets_set_up();
    store.migrate = NULL;
    store.list_due = NULL;
    wallets_restart();
    EXPECT_INT(DO(PAYER(1), ES_TUPLE(add, 1), ES_TUPLE(set_alarm, 1)), ES_EINVAL);
    EXPECT_IN(world.detail, "es_entity_set_alarm() needs a store with the functions `migrate`");
    EXPECT_INT(DO(PAYER(1), ES_TUPLE(post, PAYEE(1), 1)), ES_EINVAL);
    EXPECT_IN(world.detail, "es_entity_post()");
    EXPECT_INT(DO(PAYER(1), forget), ES_EINVAL);
    EXPECT_IN(world.detail, "es_entity_delete()");
    EXPECT_INT(DIGITS(PAYER(1)), 1);
}

SIMULATED_STORY(an_unknown_alarm_stays_until_it_is_known_or_dropped, "")
{
    wallets_start();
    world.is_old = true;
    EXPECT_INT(DO(PAYER(1), ES_TUPLE(set_alarm, 1)), ES_OK);
    EXPECT_INT(DO(PAYER(2), ES_TUPLE(set_alarm, 1)), ES_OK);
    es_sleep(10000);
    EXPECT_IN(problem_of("payers"), "does not know `alarm`");
    EXPECT_IN(problem_of("payers"), "return es_noreply()");
    EXPECT_TERM(es_call(record_of("payers")->host, ES_TUPLE(drop, 2, alarm_tag, 5000), STORY_PATIENCE_MS),
                "{ok,dropped}");
    world.is_old = false;
    es_sleep(20000);
    EXPECT_INT(DIGITS(PAYER(1)), 9);
    EXPECT_INT(DIGITS(PAYER(2)), 0);
    EXPECT_TEXT(problem_of("payers"), "");
}

SHORT_STORY(an_alarm_that_sets_its_own_time_again_rings_again)
{
    wallets_start();
    world.again_at_ms = 1;
    EXPECT_INT(DO(PAYER(1), ES_TUPLE(set_alarm, 1)), ES_OK);
    es_sleep(SETTLE_MS);
    EXPECT_INT(world.ring_count, 2);
}
