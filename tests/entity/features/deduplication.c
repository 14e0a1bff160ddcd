/* deduplication.c - the safeguards of a delivery. The test plays the relays, which come late and meet rivals. */
#include "entity/outbox/relay.h"
#include "wallets.h"

ES_ATOMS(fetch, deliver, stale, done, discard);
ES_ATOM(relay_tag, "relay");
ES_ATOM(open_tag, "open");
ES_ATOM(close_tag, "close");

#define SENDER   ES_TUPLE("payers", 1)
#define RECEIVER ES_TUPLE("payees", gift)

/* Returns the reply, or the atom error. */
static es_term internal(es_literal entity, es_literal request)
{
    es_term reply = es_none();
    const es_err error =
        esi_route_call_internal(es_lend(entity), es_lend(request), STORY_PATIENCE_MS, &reply);
    return error == ES_OK ? reply : es_from_atom(es_am_error);
}

static void start_without_relays(void)
{
    wallets_start();
    es_suspend((es_pid){.id = record_of("payers")->alarms});
}

static void post_digit(int digit)
{
    EXPECT_INT(DO(PAYER(1), ES_TUPLE(post, PAYEE(gift), ES_TUPLE(add, digit))), ES_OK);
}

static es_term token_get(void)
{
    return es_tuple_get(internal(RECEIVER, ES_TUPLE(open_tag, SENDER)), 1);
}

static es_term step_get(es_term applied, es_term closed)
{
    return internal(SENDER, ES_TUPLE(fetch, RECEIVER, applied, closed, es_am_true));
}

/* A relay that has fetched the first message. */
struct relay {
    es_term token, number, bytes;
};

static struct relay relay_begin(void)
{
    struct relay c = {.token = token_get()};
    EXPECT(es_match(step_get(es_nil(), es_nil()),
                    ES_TUPLE(deliver, ES_ANY, ES_CONS(ES_TUPLE(&c.number, &c.bytes), ES_ANY))));
    return c;
}

static es_term relay_deliver(struct relay c)
{
    return internal(RECEIVER, ES_TUPLE(deliver, SENDER, c.number, c.bytes, c.token));
}

static void relay_close(struct relay c)
{
    EXPECT_EQUAL(internal(RECEIVER, ES_TUPLE(close_tag, SENDER, c.number)), es_am_ok);
}

/* Posts a message, and takes it through all steps. */
static struct relay deliver_digit(int digit)
{
    post_digit(digit);
    const struct relay c = relay_begin();
    EXPECT_EQUAL(relay_deliver(c), es_am_ok);
    EXPECT(es_match(step_get(c.number, es_nil()), ES_TUPLE(close_tag, ES_ANY, c.number)));
    relay_close(c);
    EXPECT_EQUAL(step_get(c.number, c.number), done);
    return c;
}

SIMULATED_STORY(a_record_stops_a_duplicate_and_outlives_the_row, "")
{
    start_without_relays();
    post_digit(1);
    const struct relay c = relay_begin();
    EXPECT_EQUAL(relay_deliver(c), es_am_ok);
    EXPECT_EQUAL(relay_deliver(c), es_am_ok);
    EXPECT_INT(DIGITS(PAYEE(gift)), 71);
    EXPECT_INT(DO(PAYEE(gift), forget), ES_OK);
    es_sleep(1000000);
    EXPECT_EQUAL(relay_deliver(c), es_am_ok);
    EXPECT_INT(stored_of("payees", ES_T(gift)).version, 0);
}

SIMULATED_STORY(a_duplicate_after_the_close_has_a_void_token, "")
{
    start_without_relays();
    const struct relay c = deliver_digit(1);
    EXPECT(!stored_of("payees", ES_T(gift)).has_extra);
    EXPECT_EQUAL(relay_deliver(c), stale);
    EXPECT_INT(DO(PAYEE(gift), forget), ES_OK);
    EXPECT_EQUAL(relay_deliver(c), stale);
    EXPECT_INT(stored_of("payees", ES_T(gift)).version, 0);
}

/* The close may have been on another node. */
SIMULATED_STORY(a_token_ends_with_its_run, "")
{
    start_without_relays();
    post_digit(1);
    const struct relay c = relay_begin();
    wallets_stop();
    es_sleep(1);
    supervisor = es_start(&payees, 0);
    EXPECT_EQUAL(relay_deliver(c), stale);
}

SIMULATED_STORY(a_holder_that_a_rival_has_overtaken_neither_applies_nor_fetches_nor_closes, "")
{
    start_without_relays();
    post_digit(1);
    const struct relay c = relay_begin();
    EXPECT_INT(DIGITS(PAYEE(gift)), 7);
    rival_raises("payees");
    EXPECT_EQUAL(relay_deliver(c), es_am_error);
    EXPECT_INT(DIGITS(PAYEE(gift)), 7);
    rival_raises("payees");
    EXPECT_EQUAL(internal(RECEIVER, ES_TUPLE(close_tag, SENDER, c.number)), es_am_error);
    rival_raises("payers");
    EXPECT_EQUAL(internal(SENDER, ES_TUPLE(fetch, RECEIVER, es_nil(), es_nil(), es_am_false)), es_am_error);
}

SIMULATED_STORY(numbers_rise_after_a_deletion_and_a_restart, "")
{
    start_without_relays();
    const struct relay old = deliver_digit(1);
    EXPECT_INT(DO(PAYER(1), forget), ES_OK);
    wallets_stop();
    record_of("payers")->number_count = 0; /* as on another node */
    wallets_restart();
    es_suspend((es_pid){.id = record_of("payers")->alarms});
    post_digit(2);
    EXPECT_EQUAL(relay_deliver(relay_begin()), es_am_ok);
    EXPECT_EQUAL(relay_deliver(old), es_am_ok);
    EXPECT_INT(DIGITS(PAYEE(gift)), 712);
}

SIMULATED_STORY(a_late_close_leaves_a_later_record_and_its_link, "")
{
    start_without_relays();
    const struct relay old = deliver_digit(1);
    post_digit(2);
    const struct relay c = relay_begin();
    EXPECT_EQUAL(relay_deliver(c), es_am_ok);
    relay_close(old);
    EXPECT_EQUAL(relay_deliver(relay_begin()), es_am_ok);
    EXPECT_INT(DIGITS(PAYEE(gift)), 712);
    EXPECT(es_match(step_get(c.number, old.number), ES_TUPLE(close_tag, ES_ANY, c.number)));
}

SIMULATED_STORY(a_dropped_message_is_closed_too_and_cannot_follow_its_close, "")
{
    start_without_relays();
    post_digit(1);
    const struct relay c = relay_begin();
    EXPECT_TERM(internal(SENDER, ES_TUPLE(drop, RECEIVER)), "dropped");
    EXPECT(es_match(step_get(es_nil(), es_nil()), ES_TUPLE(close_tag, ES_ANY, c.number)));
    relay_close(c);
    EXPECT_EQUAL(relay_deliver(c), stale);
}

/* The commit is that of the relay's first fetch. */
static es_err commit_and_notify(void *connection, es_store_row *rows, size_t count, int64_t deadline_ns)
{
    store.commit = store_commit;
    es_send(tester, fetch);
    return store_commit(connection, rows, count, deadline_ns);
}

static es_pid relay_spawn(void)
{
    uint8_t key[ESI_KEY_BYTES_MAX];
    return esi_relay_spawn(
        &(struct esi_relay_task){.service = record_of("payers"),
                                 .key = es_bytes(key, (size_t)esi_entity_key_encode(es_lend(ES_T(1)), key)),
                                 .receiver = es_lend(RECEIVER),
                                 .timeout_ms = STORY_PATIENCE_MS});
}

SIMULATED_STORY(a_relay_that_gets_a_new_token_fetches_again, "")
{
    start_without_relays();
    post_digit(1);
    store.commit = commit_and_notify;
    es_must(es_register(tester, es_self()));
    const es_pid late_relay = relay_spawn();
    EXPECT(got(fetch));
    es_suspend(late_relay);
    const struct relay c = relay_begin();
    EXPECT_EQUAL(relay_deliver(c), es_am_ok);
    EXPECT(es_match(step_get(c.number, es_nil()), ES_TUPLE(close_tag, ES_ANY, c.number)));
    relay_close(c);
    es_resume(late_relay);
    es_sleep(SETTLE_MS);
    EXPECT_INT(DIGITS(PAYEE(gift)), 71);
    EXPECT(!stored_of("payers", ES_T(1)).has_extra);
}

/* Returns `c` with its message as another version would have posted it. */
static struct relay relay_make_foreign(struct relay c)
{
    es_bin bytes = {0};
    EXPECT(es_get_bin(c.bytes, &bytes));
    uint8_t *copy = memcpy(es_alloc(bytes.size), bytes.data, bytes.size);
    copy[bytes.size - 1] ^= 1;
    c.bytes = es_keep(es_bytes(copy, bytes.size));
    return c;
}

static es_term relay_deliver_foreign(struct relay c)
{
    return relay_deliver(relay_make_foreign(c));
}

static void expect_pending_until_known(es_atom message, int init_count)
{
    start_without_relays();
    world.is_old = true;
    EXPECT_INT(DO(PAYER(1), ES_TUPLE(post, PAYEE(gift), message)), ES_OK);
    EXPECT_INT(DIGITS(PAYEE(gift)), 7);
    const struct relay c = relay_begin();
    const int commit_count = world.commit_count;
    EXPECT(!es_is(relay_deliver_foreign(c), es_am_ok));
    EXPECT_INT(DIGITS(PAYEE(gift)), 7);
    EXPECT_INT(world.commit_count, commit_count);
    EXPECT_INT(world.init_count, init_count);
    world.is_old = false;
    EXPECT_EQUAL(relay_deliver_foreign(c), es_am_ok);
    EXPECT_EQUAL(relay_deliver_foreign(c), es_am_ok);
    EXPECT_INT(DIGITS(PAYEE(gift)), 75);
}

SIMULATED_STORY(an_unknown_message_of_another_version_stays_pending, "")
{
    expect_pending_until_known(novelty, 2);
}

SIMULATED_STORY(what_its_callback_has_changed_is_dropped, "")
{
    expect_pending_until_known(careless, 3);
}

SIMULATED_STORY(an_unknown_message_of_the_same_version_or_without_a_stamp_is_ignored, "")
{
    start_without_relays();
    world.is_old = true;
    EXPECT_INT(DO(PAYER(1), ES_TUPLE(post, PAYEE(gift), novelty)), ES_OK);
    struct relay c = relay_begin();
    EXPECT_EQUAL(relay_deliver(c), es_am_ok);
    c.number = es_keep(ES_TUPLE(1000, 1));
    c.bytes = es_term_to_binary(es_from_atom(novelty), 0);
    EXPECT_EQUAL(relay_deliver(c), es_am_ok);
}

SHORT_STORY(a_message_that_stays_pending_runs_no_continuation)
{
    start_without_relays();
    world.is_old = true;
    EXPECT_INT(DO(PAYER(1), ES_TUPLE(post, PAYEE(gift), ES_TUPLE(novelty, afterwards, increment))), ES_OK);
    EXPECT(!es_is(relay_deliver_foreign(relay_begin()), es_am_ok));
    EXPECT_INT(DIGITS(PAYEE(gift)), 7);
}

/* ---- shared commits ---- */

/* Posts `step`, and returns a relay that has fetched it. Earlier messages stay in the outbox. */
static struct relay relay_begin_with(es_literal step)
{
    EXPECT_INT(DO(PAYER(1), ES_TUPLE(post, PAYEE(gift), step)), ES_OK);
    struct relay c = {.token = token_get()};
    es_term messages = es_tuple_get(step_get(es_nil(), es_nil()), 2);
    for (es_term next; es_get_cons(messages, &next, &messages);)
        EXPECT(es_match(next, ES_TUPLE(&c.number, &c.bytes)));
    return c;
}

static es_err load_slowly(void *connection, es_store_row *rows, size_t count, int64_t deadline_ns)
{
    es_sleep(100);
    return esi_simulated_store->load(connection, rows, count, deadline_ns);
}

static void group_call(es_term request)
{
    internal(RECEIVER, ES_TUPLE(relay_tag, 0, es_am_false, request));
}

/* The requests queue in order while the receiver loads. */
static void group_add(es_literal request)
{
    store.load = load_slowly;
    es_spawn(group_call, request);
    es_sleep(10);
}

static void group_add_delivery(struct relay c)
{
    group_add(ES_TUPLE(deliver, SENDER, c.number, c.bytes, c.token));
}

static int64_t group_await_digits(void)
{
    es_sleep(SETTLE_MS);
    return DIGITS(PAYEE(gift));
}

SHORT_STORY(a_delivery_is_committed_before_its_continuation_runs)
{
    start_without_relays();
    group_add_delivery(relay_begin_with(ES_TUPLE(ES_TUPLE(add, 1), afterwards, crash)));
    EXPECT_INT(group_await_digits(), 71);
}

SHORT_STORY(a_deletion_does_not_swallow_the_next_delivery)
{
    start_without_relays();
    const struct relay deletion = relay_begin_with(ES_T(forget));
    const struct relay next = relay_begin_with(ES_TUPLE(add, 2));
    group_add_delivery(deletion);
    group_add_delivery(next);
    EXPECT_INT(group_await_digits(), 72);
}

SHORT_STORY(an_unknown_message_does_not_undo_the_delivery_before_it)
{
    start_without_relays();
    world.is_old = true;
    const struct relay known = relay_begin_with(ES_TUPLE(add, 1));
    const struct relay foreign = relay_make_foreign(relay_begin_with(ES_T(novelty)));
    group_add_delivery(known);
    group_add_delivery(foreign);
    EXPECT_INT(group_await_digits(), 71);
}

SHORT_STORY(a_delivery_joins_no_group_before_init_has_run)
{
    start_without_relays();
    const struct relay c = relay_begin_with(ES_TUPLE(add, 1));
    group_add(ES_TUPLE(open_tag, SENDER));
    group_add_delivery(c);
    EXPECT_INT(group_await_digits(), 71);
}

/* ---- a store that may have gone back ---- */

static int64_t timeline_of_receiver(es_term *token)
{
    int64_t timeline = 0;
    EXPECT(es_match(internal(RECEIVER, ES_TUPLE(relay_tag, 0, es_am_false, ES_TUPLE(open_tag, SENDER))),
                    ES_TUPLE(&timeline, ES_TUPLE(es_am_ok, token, ES_ANY))));
    return timeline;
}

static bool is_delivered_on(int64_t timeline, struct relay c)
{
    const es_literal request = ES_TUPLE(deliver, SENDER, c.number, c.bytes, c.token);
    return es_match(internal(RECEIVER, ES_TUPLE(relay_tag, timeline, es_am_false, request)),
                    ES_TUPLE(timeline, es_am_ok));
}

static es_err commit_finds_connection_lost(void *connection, es_store_row *rows, size_t count,
                                           int64_t deadline_ns)
{
    (void)connection, (void)rows, (void)count, (void)deadline_ns;
    store.commit = store_commit;
    return ES_EBUSY;
}

SIMULATED_STORY(neither_a_delivery_nor_a_duplicate_is_confirmed_on_another_timeline, "")
{
    start_without_relays();
    post_digit(1);
    struct relay c = relay_begin();
    EXPECT_INT(DIGITS(PAYEE(gift)), 7);
    for (int i = 0; i < 2; i++) {
        const int64_t lost = timeline_of_receiver(&c.token);
        store.commit = commit_finds_connection_lost;
        EXPECT(!is_delivered_on(lost, c));
        EXPECT(!is_delivered_on(lost, c));
        EXPECT_INT(DIGITS(PAYEE(gift)), i ? 71 : 7);
        const int64_t timeline = timeline_of_receiver(&c.token);
        EXPECT(is_delivered_on(timeline, c));
    }
}

static es_err load_without_records(void *connection, es_store_row *rows, size_t count, int64_t deadline_ns)
{
    const es_err error = esi_simulated_store->load(connection, rows, count, deadline_ns);
    if (rows[0].extra)
        rows[0].extra->data.size = 0;
    return error;
}

SIMULATED_STORY(an_entity_writes_on_another_timeline_only_if_that_has_its_record, "")
{
    start_without_relays();
    post_digit(1);
    store.commit = commit_finds_connection_lost;
    EXPECT_INT(DO(PAYER(1), ES_TUPLE(add, 1)), ES_OK);
    store.commit = commit_finds_connection_lost;
    store.load = load_without_records;
    EXPECT_INT(DO(PAYER(1), ES_TUPLE(add, 2)), ES_EBUSY - 1000);
}

static es_err load_other_state(void *connection, es_store_row *rows, size_t count, int64_t deadline_ns)
{
    const es_err error = esi_simulated_store->load(connection, rows, count, deadline_ns);
    if (rows[0].version)
        rows[0].state = es_bytes("other", strlen("other"));
    return error;
}

SHORT_STORY(an_entity_does_not_overwrite_another_state_with_the_same_version)
{
    start_without_relays();
    post_digit(1);
    EXPECT_INT(DO(PAYER(1), ES_TUPLE(add, 1)), ES_OK);
    store.commit = commit_finds_connection_lost;
    store.load = load_other_state;
    EXPECT_INT(DO(PAYER(1), ES_TUPLE(add, 2)), ES_EBUSY - 1000);
}

static es_err list_nothing_due(void *connection, int32_t shard, const es_store_due *after, es_store_due *due,
                               size_t *count, int64_t deadline_ns)
{
    (void)connection, (void)shard, (void)after, (void)due, (void)deadline_ns;
    *count = 0;
    return ES_OK;
}

SHORT_STORY(an_alarm_that_only_the_new_timeline_has_is_found)
{
    wallets_set_up();
    store.connections = 1;
    store.list_due = list_nothing_due;
    wallets_restart();
    EXPECT_INT(DO(PAYER(1), ES_TUPLE(set_alarm, es_wall_ms() + 1000)), ES_OK);
    es_sleep(SETTLE_MS);
    EXPECT_INT(world.ring_count, 0);
    store.list_due = esi_simulated_store->list_due;
    store.commit = commit_finds_connection_lost;
    EXPECT_INT(DO(PAYER(2), increment), ES_OK);
    es_sleep(SETTLE_MS);
    EXPECT_INT(world.ring_count, 1);
}

SIMULATED_STORY(the_record_of_a_lost_message_does_not_swallow_new_ones, "")
{
    start_without_relays();
    post_digit(1);
    struct relay lost = relay_begin();
    lost.number = es_keep(ES_TUPLE(1000, 1));
    EXPECT_EQUAL(relay_deliver(lost), es_am_ok);
    EXPECT_EQUAL(internal(RECEIVER, ES_TUPLE(discard, SENDER, ES_TUPLE(1000, 2))), es_am_ok);
    EXPECT(stored_of("payees", ES_T(gift)).has_extra);
    relay_spawn();
    es_sleep(SETTLE_MS);
    EXPECT_INT(DIGITS(PAYEE(gift)), 711);
    EXPECT(!stored_of("payees", ES_T(gift)).has_extra);
}

SIMULATED_STORY(numbers_rise_although_another_node_has_had_the_same_run, "")
{
    start_without_relays();
    record_of("payers")->number_count = 1000;
    post_digit(1);
    record_of("payers")->number_count = 0;
    post_digit(2);
    relay_spawn();
    es_sleep(SETTLE_MS);
    EXPECT_INT(DIGITS(PAYEE(gift)), 712);
}
