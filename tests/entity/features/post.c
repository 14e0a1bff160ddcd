/* post.c - messages of an outbox, as a program and an operator see them. */
#include "accumulation.h"
#include "entity/extra.h"
#include "wallets.h"

ES_ATOM(messages_tag, "messages");

#define PAY(key, digit) ES_TUPLE(post, PAYEE(key), ES_TUPLE(add, digit))

static void expect_nothing_left(int payer, int payee)
{
    EXPECT(!stored_of("payers", ES_T(payer)).has_extra);
    EXPECT(!stored_of("payees", ES_T(payee)).has_extra);
}

static es_term ask_host(es_atom kind, es_literal argument)
{
    return es_call(record_of("payers")->host, ES_TUPLE(kind, 1, argument, 5000), STORY_PATIENCE_MS);
}

SIMULATED_STORY(messages_arrive_once_and_in_order_and_leave_nothing, "")
{
    wallets_start();
    EXPECT_INT(DO(PAYER(1), PAY(1, 1), PAY(2, 7), PAY(1, 2)), ES_OK);
    EXPECT_INT(DO(PAYER(1), PAY(1, 3), ES_TUPLE(post, PAYER(1), ES_TUPLE(add, 4))), ES_OK);
    es_sleep(SETTLE_MS);
    expect_nothing_left(1, 1);
    EXPECT_INT(DIGITS(PAYEE(1)), 123);
    EXPECT_INT(DIGITS(PAYEE(2)), 7);
    EXPECT_INT(DIGITS(PAYER(1)), 4);
}

SIMULATED_STORY(a_message_is_sent_if_and_only_if_its_commit_has_happened, "")
{
    wallets_start();
    EXPECT(DO(PAYER(1), PAY(1, 1), crash) < -1000);
    world.fault = COMMIT_IS_REFUSED;
    EXPECT_INT(DO(PAYER(1), PAY(1, 2)), ES_EBUSY - 1000);
    world.fault = COMMIT_LOSES_ANSWER;
    EXPECT_INT(DO(PAYER(1), PAY(1, 3)), ES_ECLOSED - 1000);
    es_sleep(SETTLE_MS);
    EXPECT_INT(DIGITS(PAYEE(1)), 3);
}

/* Each step of the delivery in turn is refused, or loses its answer. */
SIMULATED_STORY(a_fault_of_any_commit_changes_nothing_in_the_end, "")
{
    enum { STEPS = 7 };
    wallets_start();
    for (int key = 0; key < 2 * STEPS; key++) {
        EXPECT_INT(DO(PAYER(key), PAY(key, 1), PAY(key, 2)), ES_OK);
        const int before = world.commit_count;
        for (int waited_ms = 0; world.commit_count < before + key / 2 && waited_ms < 100; waited_ms++)
            es_sleep(1);
        world.fault = key % 2 ? COMMIT_IS_REFUSED : COMMIT_LOSES_ANSWER;
        es_sleep(2 * SETTLE_MS);
        world.fault = COMMIT_WORKS;
        expect_nothing_left(key, key);
        EXPECT_INT(DIGITS(PAYEE(key)), 12);
    }
}

SIMULATED_STORY(a_message_that_crashes_its_receiver_stays_is_named_and_can_be_dropped, "")
{
    wallets_start();
    EXPECT_INT(DO(PAYER(1), PAY(1, 1), ES_TUPLE(post, PAYEE(1), poison), PAY(1, 2), PAY(2, 3)), ES_OK);
    es_sleep(10000);
    EXPECT_INT(DIGITS(PAYEE(1)), 1);
    EXPECT_INT(DIGITS(PAYEE(2)), 3);
    EXPECT_IN(problem_of("payers"), "a message of the entity 1 for 1 of payees has failed");
    es_term messages = es_none();
    EXPECT(es_match(ask_host(pending, ES_T(es_nil())), ES_TUPLE(es_am_ok, ES_MAP(messages_tag, &messages))));
    EXPECT(es_match(messages, ES_LIST(ES_TUPLE(ES_TUPLE("payees", 1), ES_ANY, poison), ES_ANY)));

    record_of("payers")->is_sensitive = true;
    EXPECT(es_match(ask_host(pending, ES_T(es_nil())), ES_TUPLE(es_am_ok, ES_MAP(messages_tag, &messages))));
    EXPECT(!es_match(messages, ES_CONS(ES_TUPLE(ES_ANY, ES_ANY, poison), ES_ANY)));

    EXPECT_TERM(ask_host(drop, ES_TUPLE("payees", 1)), "{ok,dropped}");
    es_sleep(SETTLE_MS);
    EXPECT_INT(DIGITS(PAYEE(1)), 12);
    EXPECT_TEXT(problem_of("payers"), "");
    expect_nothing_left(1, 1);
    EXPECT_TERM(ask_host(drop, ES_TUPLE("payees", 1)), "{ok,none}");
}

SIMULATED_STORY(a_receiver_that_can_never_keep_a_receipt_is_given_up_by_a_second_drop, "")
{
    wallets_start();
    wallets_stop();
    es_start(&payers, 0);
    EXPECT_INT(DO(PAYER(1), PAY(1, 1)), ES_OK);
    EXPECT_TERM(ask_host(drop, ES_TUPLE("payees", 1)), "{ok,dropped}");
    EXPECT_TERM(ask_host(drop, ES_TUPLE("payees", 1)), "{ok,none}");
    es_sleep(60000);
    EXPECT_TERM(ask_host(drop, ES_TUPLE("payees", 1)), "{ok,dropped}");
    EXPECT(!stored_of("payers", ES_T(1)).has_extra);
}

SIMULATED_STORY(a_message_is_delivered_after_a_restart_when_its_receiver_is_mended, "")
{
    wallets_start();
    EXPECT_INT(DO(PAYER(1), ES_TUPLE(post, PAYEE(1), poison), PAY(1, 2)), ES_OK);
    es_sleep(200000);
    wallets_stop();
    world.is_poison_harmless = true;
    wallets_restart();
    es_sleep(60000 + SETTLE_MS);
    EXPECT_INT(DIGITS(PAYEE(1)), 2);
    expect_nothing_left(1, 1);
}

SIMULATED_STORY(a_full_outbox_and_a_wrong_receiver_are_refused, "")
{
    static const uint8_t large[ESI_OUTBOX_BYTES_MAX];
    wallets_start();
    EXPECT_INT(DO(PAYER(1), ES_TUPLE(post, PAYEE(1), es_bytes(large, sizeof large))), ES_EFULL);
    EXPECT_IN(world.detail, "the outbox is full");
    EXPECT_INT(DO(PAYER(1), ES_TUPLE(post, ES_ENTITY("nobody", 1), 1)), ES_EINVAL);
    EXPECT_IN(world.detail, "\"nobody\" is not a service");
    EXPECT_INT(DO(PAYER(1), ES_TUPLE(post, PAYEE(1.5), 1)), ES_EINVAL);
    EXPECT_INT(DO(PAYER(1), ES_TUPLE(post, es_self(), 1)), ES_EINVAL);
    EXPECT(!stored_of("payers", ES_T(1)).has_extra);

    struct esi_extra extra = {0};
    struct esi_outbox_post next = {.receiver = es_keep(ES_TUPLE("payees", 1)), .message = es_bytes("", 0)};
    for (; next.count <= ESI_OUTBOX_MESSAGES_MAX; next.count++)
        EXPECT_INT(esi_outbox_add(&extra, next, 1), next.count < ESI_OUTBOX_MESSAGES_MAX ? ES_OK : ES_EFULL);
}

enum { POSTS_THAT_FILL = 8 };

static es_bin large_payload(void)
{
    static const uint8_t bytes[ESI_OUTBOX_BYTES_MAX / POSTS_THAT_FILL];
    return es_bytes(bytes, sizeof bytes);
}

static void posts_to_two_receivers_and_sets_an_alarm(void)
{
    EXPECT_INT(DO(PAYER(1), ES_TUPLE(post, PAYEE(1), large_payload())), ES_OK);
    EXPECT_INT(DO(PAYER(1), PAY(2, 1)), ES_OK);
    EXPECT_INT(DO(PAYER(1), ES_TUPLE(set_alarm, es_wall_ms() + 1)), ES_OK);
    es_sleep(SETTLE_MS);
}

SHORT_STORY(an_entity_keeps_nothing_of_delivered_messages_and_past_alarms)
{
    wallets_start();
    EXPECT_INT(DIGITS(PAYER(1)), 0);
    EXPECT_NO_ACCUMULATION(world.called, posts_to_two_receivers_and_sets_an_alarm, POSTS_THAT_FILL);
}

SHORT_STORY(a_dropped_message_frees_its_share_of_the_outbox)
{
    wallets_start();
    wallets_stop();
    es_start(&payers, 0);
    for (int i = 0; i < POSTS_THAT_FILL; i++) {
        EXPECT_INT(DO(PAYER(1), ES_TUPLE(post, PAYEE(1), large_payload())), ES_OK);
        EXPECT_TERM(ask_host(drop, ES_TUPLE("payees", 1)), "{ok,dropped}");
    }
}

/* Its alarm posts to the payee with the same key, and deletes the row. */
static es_answer hasty_info(wallet *self, es_term message)
{
    (void)self, (void)message;
    es_must(es_entity_post(PAYEE(es_entity_key()), ES_TUPLE(add, 1)));
    es_must(es_entity_delete());
    es_answer_now(es_ok());
}

static es_answer hasty_cast(wallet *self, es_term step)
{
    es_answer_now(wallet_cast(self, step));
}

ES_SERVER(hasty_server, wallet, .call = wallet_call, .cast = hasty_cast, .info = hasty_info, .blocks = true,
          .state = ES_STATE(wallet));

SIMULATED_STORY(the_features_work_with_blocks_an_early_answer_and_a_limit_on_active_entities, "")
{
    enum { COUNT = 8 };
    static es_entities_spec spec;
    wallets_start();
    spec = *record_of("payers")->spec;
    spec.server = &hasty_server;
    spec.active_max = 1;
    record_of("payers")->spec = record_of("payees")->spec = &spec;
    const int64_t at_ms = es_wall_ms() + 1000;
    for (int key = 0; key < COUNT; key++)
        EXPECT_INT(DO(PAYER(key), ES_TUPLE(set_alarm, at_ms)), ES_OK);
    es_sleep(1000 + SETTLE_MS);
    for (int key = 0; key < COUNT; key++) {
        expect_nothing_left(key, key);
        EXPECT_INT(stored_of("payers", ES_T(key)).version, 0);
        EXPECT_INT(DIGITS(PAYEE(key)), 1);
    }
}

SIMULATED_STORY(a_stuck_message_stays_reported_with_its_whole_key_while_another_one_recovers, "")
{
    const char *key = "7c9e6679-7425-40de-944b-e07fc1f90ae7/0f8fad5b-d9cb-469f-a165-70867728950e";
    wallets_start();
    EXPECT_INT(DO(PAYER(key), ES_TUPLE(post, PAYEE(1), crash)), ES_OK);
    es_sleep(70000);
    EXPECT_INT(DO(PAYER(2), ES_TUPLE(post, PAYEE(2), poison), PAY(2, 5)), ES_OK);
    es_sleep(SETTLE_MS);
    world.is_poison_harmless = true;
    es_sleep(10000);
    EXPECT_INT(DIGITS(PAYEE(2)), 5);
    EXPECT_IN(problem_of("payers"), key);
}

SHORT_STORY(a_reply_fits_into_a_full_outbox)
{
    const es_literal reply = ES_TUPLE(post, PAYER(1), large_payload());
    wallets_start();
    EXPECT_INT(DO(PAYEE(1), ES_TUPLE(post, PAYER(1), crash)), ES_OK);
    while (DO(PAYEE(1), reply) == ES_OK)
        continue;
    for (int i = 1; i <= POSTS_THAT_FILL + 1; i++) {
        EXPECT_INT(DO(PAYER(1), ES_TUPLE(post, PAYEE(1), reply), PAY(1, i)), ES_OK);
        es_sleep(SETTLE_MS);
    }
    EXPECT_INT(DIGITS(PAYEE(1)), 12345678); /* it is still bounded */
}

SHORT_STORY(so_does_a_message_that_is_passed_on)
{
    const es_literal next = ES_TUPLE(post, PAYEE(2), large_payload());
    wallets_start();
    EXPECT_INT(DO(PAYEE(1), ES_TUPLE(post, PAYEE(2), crash)), ES_OK);
    while (DO(PAYEE(1), next) == ES_OK)
        continue;
    EXPECT_INT(DO(PAYER(1), ES_TUPLE(post, PAYEE(1), next), PAY(1, 1)), ES_OK);
    es_sleep(SETTLE_MS);
    EXPECT_INT(DIGITS(PAYEE(1)), 1);
}
