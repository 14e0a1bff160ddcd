/* fields.c - an entity with transient fields and a growing list, and es_entity_key(). */
#include "fixture.h"

ES_ATOMS(limit, join, bid, bids, key_in, initial, change, final, call_, cast_);

typedef struct {
    es_term bids;
    es_pid watcher;
} lot;
ES_STRUCT(lot, bids, ES_TRANSIENT(watcher));

static void report_key(es_atom callback)
{
    es_send(tester, ES_TUPLE(key_in, callback, es_entity_key()));
}

static es_answer lot_init(lot *self, es_term key)
{
    EXPECT_EQUAL(es_entity_key(), key);
    EXPECT(es_pid_is_none(self->watcher));
    report_key(initial);
    return es_ok();
}

static es_answer lot_call(lot *self, es_term request, es_from from)
{
    int64_t amount;
    (void)from;
    report_key(call_);
    if (es_match(request, ES_TUPLE(bid, &amount))) {
        const es_term old = self->bids;
        self->bids = es_keep(ES_CONS(amount, es_is_none(old) ? es_nil() : old));
        es_drop(old);
    }
    es_match(request, ES_TUPLE(join, &self->watcher));
    return es_is(request, bids) ? es_reply(self->bids) : es_reply((bool)!es_pid_is_none(self->watcher));
}

static es_answer lot_cast(lot *self, es_term message)
{
    (void)self, (void)message;
    report_key(cast_);
    return es_noreply();
}

static es_err lot_change(lot *self, es_term old, es_term fields)
{
    (void)self, (void)old, (void)fields;
    report_key(change);
    return ES_OK;
}

static void lot_terminate(lot *self, es_term reason)
{
    (void)self, (void)reason;
    report_key(final);
}

#define LOT_CALLBACKS                                                                \
    .init = lot_init, .call = lot_call, .cast = lot_cast, .code_change = lot_change, \
    .terminate = lot_terminate, .state = ES_STATE(lot)
ES_SERVER(lot_server, lot, LOT_CALLBACKS);
ES_SERVER(blocking_lot_server, lot, LOT_CALLBACKS, .blocks = true);

STORY(a_transient_field_causes_no_write_and_is_zero_after_a_load, "")
{
    es_term state = es_none();
    bank_start();
    spec.server = &lot_server;
    es_ask(ONE, ES_TUPLE(join, es_self()), ES_INFINITY, true);
    EXPECT_INT(write_count, 0);
    es_ask(ONE, ES_TUPLE(bid, 5), ES_INFINITY, true);
    es_ask(ONE, ES_TUPLE(join, host), ES_INFINITY, true);
    EXPECT_INT(write_count, 1);
    EXPECT_INT(es_sys_get_state(ONE, &state), ES_OK);
    EXPECT_EQUAL(es_tuple_get(state, 2), host);
    shard_close();
    shard_open();
    es_ask(ONE, ES_TUPLE(bid, 6), ES_INFINITY, false);
    es_ask(ONE, bids, ES_INFINITY, ES_LIST(6, 5));
}

/* The recipe of docs/clusters/entities.md. Version 1 is `account`. */
typedef struct {
    int64_t limit;
} card;
ES_STRUCT(card, limit);

static es_answer card_call(card *self, es_term request, es_from from)
{
    (void)from;
    es_match(request, &self->limit);
    return es_reply(self->limit);
}

static es_err card_change(card *self, es_term old, es_term extra)
{
    (void)old;
    if (!es_match(extra, ES_MAP(limit, ES_ANY)))
        self->limit = 100;
    return ES_OK;
}
ES_SERVER(card_server, card, .call = card_call, .code_change = card_change, .state = ES_STATE(card));

static void version_run(const es_behaviour *server, int32_t stored_version)
{
    shard_close();
    spec.server = server;
    spec.stored_version = stored_version;
    shard_open();
}

STORY(a_new_field_keeps_its_value_through_a_rollback_and_a_second_upgrade, "")
{
    bank_start();
    number_of(ONE, add);
    version_run(&card_server, 2);
    EXPECT_INT(number_of(ONE, get), 100);
    es_ask(ONE, 500, ES_INFINITY, 500);
    version_run(&account_server, 1);
    number_of(ONE, add);
    version_run(&card_server, 2);
    EXPECT_INT(number_of(ONE, get), 500);
}

static void expect_key_in_each_callback(const es_behaviour *server, int32_t stored_version)
{
    const es_term key = es_lend(ES_TUPLE(bid, "lamp"));
    spec.server = server;
    spec.stored_version = stored_version;
    es_cast(ES_ENTITY("bank", key), 0);
    es_ask(ES_ENTITY("bank", key), ES_TUPLE(bid, 5), ES_INFINITY, false);
    shard_close();
    shard_open();
    EXPECT(got(ES_TUPLE(key_in, initial, key)));
    EXPECT(got(ES_TUPLE(key_in, cast_, key)));
    EXPECT(got(ES_TUPLE(key_in, call_, key)));
    EXPECT(got(ES_TUPLE(key_in, final, key)));
}

STORY(each_callback_knows_its_key, "")
{
    bank_start();
    EXPECT(es_is_none(es_entity_key()));
    expect_key_in_each_callback(&lot_server, 0);
    expect_key_in_each_callback(&lot_server, 1);
    expect_key_in_each_callback(&blocking_lot_server, 2);
    EXPECT(got(ES_TUPLE(key_in, change, ES_TUPLE(bid, "lamp"))));
}

static es_answer plain_call(lot *self, es_term request, es_from from)
{
    (void)self, (void)request, (void)from;
    return es_reply(es_is_none(es_entity_key()));
}

ES_SERVER(plain_server, lot, .call = plain_call);

STORY(a_server_that_is_no_entity_has_no_key, "")
{
    es_ask(es_start(&plain_server, 0), get, ES_INFINITY, true);
}

TEST(a_thread_outside_the_runtime_has_no_key)
{
    assert_true(es_is_none(es_entity_key()));
}
