/* replies.c - what an entity stores, and when its replies leave. */
#include "fixture.h"

static bool no_reply_comes(void)
{
    return !got_within(ES_TUPLE(answered, ES_ANY, ES_ANY, ES_ANY), STORY_QUIET_MS);
}

static void expect_held(es_term to, es_atom request, int64_t reply)
{
    is_gated = true;
    es_spawn(caller_main, ES_TUPLE(to, request));
    const es_term commit = await_call(commits);
    EXPECT(no_reply_comes());
    es_reply_to(commit, (int)COMMITTED);
    EXPECT(call_ended(request, ES_OK, reply));
}

static void expect_all_held(void)
{
    expect_held(ONE, add, 1);
    expect_held(ONE, last, 2);
    expect_held(es_call(ONE, who, ES_INFINITY), add, 3);
    call_begin(later);
    EXPECT(got(ES_TUPLE(later, ES_ANY)));
    expect_held(ONE, release, 4);
    EXPECT(call_ended(later, ES_OK, 4));
    expect_held(ONE, now, 5);
    EXPECT_INT(stored_balance(ONE), 50);
}

STORY(each_kind_of_reply_waits_for_the_commit, "")
{
    bank_start();
    expect_all_held();
}

STORY(the_replies_of_a_server_that_blocks_wait_too, "")
{
    bank_start();
    spec.server = &blocking_server;
    expect_all_held();
}

STORY(another_process_may_reply, "")
{
    es_term from;
    bank_start();
    call_begin(later);
    es_receive
        es_case(ES_TUPLE(later, &from))
            es_reply_to(from, 7);
    EXPECT(call_ended(later, ES_OK, 7));
}

static void add_and_read(enum outcome outcome, int64_t balance)
{
    is_gated = true;
    call_begin(add);
    const es_term commit = await_call(commits);
    call_begin(get);
    await_backlog();
    EXPECT(no_reply_comes());
    es_reply_to(commit, (int)outcome);
    EXPECT(call_ended(get, ES_OK, balance));
}

STORY(a_read_waits_for_the_write_and_shows_what_is_stored, "")
{
    bank_start();
    add_and_read(COMMITTED, 1);
    EXPECT(call_ended(add, ES_OK, 1));
    add_and_read(REFUSED, 1);
    EXPECT(call_ended(add, ES_EBUSY, es_nil()));
    add_and_read(LOST_BEFORE, 1);
    EXPECT(call_ended(add, ES_ECLOSED, ES_TUPLE(unknown, ES_ANY)));
    add_and_read(LOST_AFTER, 2);
    EXPECT(call_ended(add, ES_ECLOSED, ES_TUPLE(unknown, ES_ANY)));
}

STORY(the_reply_of_a_stop_does_not_leave_after_a_lost_commit, "")
{
    bank_start();
    is_gated = true;
    call_begin(last);
    es_reply_to(await_call(commits), (int)LOST_BEFORE);
    EXPECT(call_ended(last, ES_ECLOSED, ES_TUPLE(unknown, ES_ANY)));
}

STORY(a_read_fails_if_the_lease_ends_in_its_callback, "")
{
    bank_start();
    call_begin(pause_);
    const es_term callback = await_call(paused);
    service->shards[0].expires_ns = 0;
    es_reply_to(callback, 0);
    EXPECT(call_ended(pause_, ES_ECLOSED, ES_TUPLE(unknown, ES_ANY))); /* the callback has called the test */
}

STORY(each_callback_stores_its_change_and_a_read_stores_nothing, "")
{
    bank_start();
    EXPECT_INT(number_of(ONE, get), 0);
    EXPECT_INT(write_count, 0);
    es_cast(ONE, 1);
    es_send(ONE, 2);
    EXPECT_INT(stored_balance(ONE), 12);
    EXPECT_INT(write_count, 2);
    EXPECT_INT(number_of(ONE, next), 13);
    while (write_count < 4)
        es_sleep(1);
    EXPECT_INT(stored_balance(ONE), 139);
    EXPECT_INT(number_of(ES_ENTITY("bank", gift), get), 100);
    EXPECT_INT(stored_balance(ES_ENTITY("bank", gift)), 200);
}

STORY(a_term_at_the_address_of_a_dropped_one_is_a_change, "")
{
    bank_start();
    for (int i = 1; i <= 10; i++) {
        es_ask(ONE, ES_TUPLE(note, ES_TUPLE(i)), ES_INFINITY, 0);
        es_ask(ONE, ES_TUPLE(note, ES_TUPLE(i)), ES_INFINITY, 0);
        EXPECT_INT(write_count, i);
    }
    stored_balance(ONE);
    es_ask(ONE, notes, ES_INFINITY, ES_TUPLE(10));
}

STORY(a_crash_stores_nothing_and_loses_no_other_request, "")
{
    bank_start();
    call_begin(pause_);
    const es_term callback = await_call(paused);
    call_begin(crash);
    await_backlog();
    es_cast(ONE, 4);
    es_cast(ONE, crash);
    es_cast(ONE, 2);
    call_begin(then);
    es_reply_to(callback, 0);
    EXPECT(call_ended(crash, ES_ECLOSED, ES_TUPLE(es_am_shutdown, crash)));
    EXPECT(call_ended(then, ES_OK, 43));
    call_begin(fault);
    EXPECT(call_ended(fault, ES_ECLOSED, ES_ANY));
    EXPECT_INT(number_of(ONE, get), 43);
}

STORY(a_damaged_row_fails_its_entity_and_stays, "")
{
    bank_start();
    number_of(ONE, add);
    shard_close();
    rows[0].state_size--;
    shard_open();
    es_cast(ONE, 1);
    EXPECT_INT(es_try_ask(ONE, add, ES_INFINITY, ES_ANY), ES_EBUSY);
    EXPECT(strstr(es_last_detail(), "entity 1 of bank: the row is damaged"));
    EXPECT_INT(write_count, 1);
    EXPECT_INT(number_of(ES_ENTITY("bank", 2), add), 1);
}

STORY(code_change_runs_once_for_an_older_row, "")
{
    bank_start();
    number_of(ONE, add);
    spec.stored_version = 2;
    EXPECT_INT(number_of(ES_ENTITY("bank", 2), get), 0);
    EXPECT_INT(stored_balance(ONE), 1);
    spec.stored_version = 1;
    EXPECT_INT(stored_balance(ONE), 1);
    spec.stored_version = 2;
    EXPECT_INT(stored_balance(ONE), 1);
    EXPECT_INT(change_count, 1);
}

STORY(calls_are_not_done_while_the_store_is_down, "")
{
    int64_t balance = 0;
    bank_start();
    number_of(ONE, add);
    is_down = true;
    for (int i = 0; i < 3; i++) {
        EXPECT_INT(es_try_ask(ONE, add, ES_INFINITY, ES_ANY), ES_EBUSY);
        EXPECT(strstr(es_last_detail(), "the test's store is down"));
    }
    is_down = false;
    while (es_try_ask(ONE, get, ES_INFINITY, &balance) != ES_OK)
        es_sleep(10);
    EXPECT_INT(balance, 1);
}
