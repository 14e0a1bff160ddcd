/* delete.c - the deletion of an entity's row. */
#include "wallets.h"

SIMULATED_STORY(a_deletion_removes_the_row_and_the_alarm, "")
{
    wallets_start();
    EXPECT_INT(DO(PAYER(1), ES_TUPLE(add, 1), ES_TUPLE(set_alarm, es_wall_ms() + 5000)), ES_OK);
    EXPECT_INT(DO(PAYER(1), forget, ES_TUPLE(add, 2), ES_TUPLE(set_alarm, 1)), ES_EINVAL);
    es_sleep(10000);
    EXPECT_INT(record_of("payers")->active, 0);
    EXPECT_INT(stored_of("payers", ES_T(1)).version, 0);
    EXPECT(!stored_of("payers", ES_T(1)).has_extra);
    EXPECT_INT(world.ring_count, 0);
    EXPECT_INT(DIGITS(PAYER(1)), 0);
}

SIMULATED_STORY(a_callback_that_crashes_deletes_nothing_and_init_may_not_delete, "")
{
    wallets_start();
    EXPECT_INT(DO(PAYER(forget), ES_TUPLE(add, 1)), ES_OK);
    EXPECT(DO(PAYER(forget), forget, crash) < -1000);
    EXPECT_INT(DIGITS(PAYER(forget)), 1);
}

SIMULATED_STORY(an_alarm_that_deletes_is_an_expiry, "")
{
    wallets_start();
    world.expires = true;
    EXPECT_INT(DO(PAYER(gift), ES_TUPLE(set_alarm, es_wall_ms() + 100000)), ES_OK);
    es_sleep(100000 + SETTLE_MS);
    EXPECT_INT(world.ring_count, 1);
    EXPECT_INT(stored_of("payers", ES_T(gift)).version, 0);
}

/* Its init would write a row. */
SIMULATED_STORY(the_outbox_outlives_the_row_and_does_not_bring_it_back, "")
{
    wallets_start();
    EXPECT_INT(DO(PAYER(gift), ES_TUPLE(post, PAYEE(1), ES_TUPLE(add, 1)), forget), ES_OK);
    es_sleep(SETTLE_MS);
    EXPECT_INT(world.init_count, 2);
    EXPECT_INT(DIGITS(PAYEE(1)), 1);
    EXPECT_INT(stored_of("payers", ES_T(gift)).version, 0);
    EXPECT(!stored_of("payers", ES_T(gift)).has_extra);
}

SIMULATED_STORY(a_message_to_a_deleted_entity_finds_a_zeroed_state, "")
{
    wallets_start();
    EXPECT_INT(DO(PAYEE(1), ES_TUPLE(add, 5)), ES_OK);
    EXPECT_INT(DO(PAYER(1), ES_TUPLE(post, PAYEE(1), forget), ES_TUPLE(post, PAYEE(1), ES_TUPLE(add, 1))),
               ES_OK);
    es_sleep(SETTLE_MS);
    EXPECT_INT(DIGITS(PAYEE(1)), 1);
    EXPECT(!stored_of("payees", ES_T(1)).has_extra);
}

/* A former holder whose clock has stopped raises the fence again, and then only the version refuses its write. */
SIMULATED_STORY(a_row_that_is_made_again_under_another_fence_has_a_higher_version, "")
{
    wallets_start();
    EXPECT_INT(DO(PAYER(1), forget), ES_OK);
    EXPECT_INT(DO(PAYER(1), ES_TUPLE(add, 1)), ES_OK);
    const int64_t version = stored_of("payers", ES_T(1)).version;
    EXPECT_INT(DO(PAYER(1), forget), ES_OK);
    wallets_stop();
    wallets_restart();
    EXPECT_INT(DO(PAYER(1), ES_TUPLE(add, 1)), ES_OK);
    EXPECT(stored_of("payers", ES_T(1)).version > version);
}

SIMULATED_STORY(a_wake_up_that_times_out_during_the_load_brings_no_row_back, "")
{
    wallets_start();
    EXPECT_INT(DO(PAYER(gift), ES_TUPLE(post, PAYEE(1), poison), forget), ES_OK);
    es_sleep(SETTLE_MS + 500);
    es_term reply;
    EXPECT(esi_route_call_internal(es_lend(ES_TUPLE("payers", gift)), es_from_atom(pending), 1, &reply) !=
           ES_OK);
    es_sleep(SETTLE_MS);
    EXPECT_INT(stored_of("payers", ES_T(gift)).version, 0);
}
