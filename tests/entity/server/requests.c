/* requests.c - how requests reach an entity that starts, stops or is busy. */
#include "fixture.h"

STORY(an_entity_is_an_ordinary_server, "")
{
    es_pid pid = ES_NO_PID;
    es_info info = {0};
    es_term answer = es_none();
    bank_start();
    es_ask(ONE, who, ES_INFINITY, &pid);
    EXPECT(es_process_info(pid, &info));
    EXPECT_TEXT(info.label, "bank 1");
    EXPECT_INT(es_try_call(ONE, 5, ES_INFINITY, &answer), ES_ECLOSED);
    EXPECT(es_match(answer, ES_TUPLE(es_am_undef, 5)));
    es_ask(ONE, itself, ES_INFINITY, es_am_calling_self);
    es_ask(ONE, who, ES_INFINITY, pid);

    const es_term other = ES_ENTITY("bank", gift);
    EXPECT_INT(es_sys_suspend(other), ES_OK);
    EXPECT_INT(es_sys_get_state(other, &answer), ES_OK);
    EXPECT(es_match(answer, ES_TUPLE(ES_ANY, 100, ES_ANY)));
    EXPECT_INT(es_sys_resume(other), ES_OK);
    EXPECT_INT(number_of(other, get), 100);
}

STORY(a_bad_name_and_a_failed_start_are_explained, "")
{
    bank_start();
    EXPECT_INT(es_try_ask(ES_ENTITY("bank", es_self()), get, 0, ES_ANY), ES_EINVAL);
    EXPECT_INT(es_try_ask(ES_ENTITY("bunk", 1), get, 0, ES_ANY), ES_EINVAL);
    EXPECT_INT(es_try_ask(ES_ENTITY("bank", refuses), get, ES_INFINITY, ES_ANY), ES_EBUSY);
    EXPECT(strstr(es_last_detail(), "during its start: {shutdown,refuses}"));
    EXPECT_INT(es_try_ask(ES_ENTITY("bank", es_am_idle), get, ES_INFINITY, ES_ANY), ES_EBUSY);
}

STORY(a_request_that_was_not_done_never_runs, "")
{
    bank_start();
    call_begin(pause_);
    const es_term callback = await_call(paused);
    EXPECT_INT(es_try_ask(ONE, add, 5, ES_ANY), ES_EBUSY);
    es_reply_to(callback, 0);
    EXPECT_INT(number_of(ONE, get), 0);
    shard_close();
    EXPECT_INT(es_try_ask(ONE, add, 5, ES_ANY), ES_EBUSY);
    shard_open();
    EXPECT_INT(number_of(ONE, get), 0);
}

STORY(a_receive_in_a_callback_holds_up_no_request, "")
{
    bank_start();
    call_begin(swallow);
    const es_term callback = await_call(paused);
    es_cast(ONE, 3);
    es_reply_to(callback, 0);
    EXPECT(call_ended(swallow, ES_OK, 0));
    for (int i = 0; i < STORY_PATIENCE_MS && write_count == 0; i++)
        es_sleep(1);
    EXPECT_INT(write_count, 1);
}

STORY(a_full_backlog_refuses_requests_of_its_key_alone, "")
{
    static const uint8_t megabyte[1 << 20];
    bank_start();
    call_begin(pause_);
    await_call(paused);
    for (int i = 0; i < 16; i++)
        EXPECT_INT(es_cast(ONE, es_bytes(megabyte, sizeof megabyte)), ES_OK);
    EXPECT_INT(es_cast(ONE, 1), ES_EBUSY);
    EXPECT_INT(es_try_ask(ONE, get, ES_INFINITY, ES_ANY), ES_EBUSY);
    EXPECT_INT(number_of(ES_ENTITY("bank", 2), get), 0);
}

STORY(casts_wait_for_a_holder_in_their_order, "")
{
    bank_start();
    shard_close();
    es_cast(ONE, 1);
    es_cast(ONE, 2);
    shard_open();
    es_cast(ONE, 3);
    EXPECT_INT(number_of(ONE, get), 123);
}

STORY(a_shard_closes_after_its_write_and_fails_no_call, "")
{
    bank_start();
    is_gated = true;
    call_begin(add);
    const es_term commit = await_call(commits);
    call_begin(get);
    await_backlog();
    es_send(host, ES_TUPLE(es_am_close, 0, lease_number));
    EXPECT(!got_within(ES_TUPLE(es_am_closed, 0, lease_number), STORY_QUIET_MS));
    es_reply_to(commit, (int)COMMITTED);
    shard_await_closed();
    EXPECT(call_ended(add, ES_OK, 1));
    shard_open();
    EXPECT(call_ended(get, ES_OK, 1));
}

STORY(an_entity_that_hangs_is_killed_when_the_lease_ends, "")
{
    bank_start();
    call_begin(pause_);
    await_call(paused);
    service->shards[0].expires_ns = es_now_ns() + 30000000;
    shard_close();
    EXPECT(call_ended(pause_, ES_ECLOSED, es_am_killed));
}

STORY(a_caller_that_waits_survives_the_host, "")
{
    bank_start();
    es_trap_exit(true);
    call_begin(pause_);
    await_call(paused);
    call_begin(add);
    await_backlog();
    es_send_exit(host, es_am_kill);
    EXPECT(got_exit(host, es_am_killed));
    es_must(esi_host_start(service, &host));
    shard_open();
    EXPECT(call_ended(pause_, ES_ECLOSED, ES_ANY));
    EXPECT(call_ended(add, ES_OK, 1));
}

enum { ADDERS = 4, ADDS = 40 };

static void adder_main(void)
{
    for (int i = 0; i < ADDS; i++) {
        number_of(ONE, i % 5 ? add : last);
        es_sleep(i % 11);
    }
    es_send(tester, es_am_done);
}

STORY(calls_race_with_stops_and_moves_and_each_runs_once, "")
{
    bank_start();
    spec.idle_ms = 1;
    for (int i = 0; i < ADDERS; i++)
        es_spawn_link(adder_main);
    for (int done = 0; done < ADDERS; done += got_within(es_am_done, 30))
        stored_balance(ONE);
    EXPECT_INT(number_of(ONE, get), (int64_t)ADDERS * ADDS);
}

SIMULATED_STORY(an_entity_stops_when_it_is_idle_and_owes_no_reply, "")
{
    bank_start();
    call_begin(later);
    number_of(ES_ENTITY("bank", 2), get);
    es_sleep(59000);
    EXPECT_INT(service->active, 2);
    es_sleep(17000);
    EXPECT_INT(service->active, 1);
    number_of(ONE, release);
    EXPECT(call_ended(later, ES_OK, 1));
}

REAL_STORY(keys_that_were_touched_once_leave_nothing, rounds(1000000), "")
{
    bank_start();
    spec.idle_ms = 1;
    for (long key = rounds(1000000); key > 0; key--)
        number_of(ES_ENTITY("bank", key), get);
    while (service->active > 0)
        es_sleep(1);
    shard_close();
    EXPECT(!((struct esi_directory *)service->directory)->shards[0].entries.root);
}

SIMULATED_STORY(a_receive_that_takes_the_wake_up_of_a_withdrawn_request_holds_up_no_later_one, "")
{
    bank_start();
    spec.idle_ms = ES_INFINITY;
    call_begin(swallow);
    const es_term callback = await_call(paused);
    EXPECT_INT(es_try_ask(ONE, add, 5, ES_ANY), ES_EBUSY);
    es_reply_to(callback, 0);
    es_sleep(1000);
    EXPECT_INT(number_of(ONE, get), 0);
}

SIMULATED_STORY(the_checks_for_idleness_do_not_disturb_a_timeout_of_the_server, "")
{
    bank_start();
    number_of(ONE, remind);
    es_sleep(39000);
    EXPECT_INT(write_count, 0);
    es_sleep(2000);
    EXPECT_INT(write_count, 1);
}

SIMULATED_STORY(a_shard_that_closes_while_an_entity_loads_waits_for_no_kill, "")
{
    bank_start();
    es_sleep(1);
    es_cast(ONE, 7);
    es_send(host, ES_TUPLE(es_am_close, 0, lease_number));
    EXPECT(got_within(ES_TUPLE(es_am_closed, 0, lease_number), 1000));
    EXPECT_INT(write_count, 1);
}

SIMULATED_STORY(no_callback_begins_after_the_end_of_the_lease, "")
{
    bank_start();
    number_of(ONE, get);
    service->shards[0].expires_ns = 0;
    EXPECT_INT(es_try_ask(ONE, later, 100, ES_ANY), ES_EBUSY);
    EXPECT(!there_is(ES_TUPLE(later, ES_ANY)));
}

SIMULATED_STORY(a_lease_that_closes_before_it_has_opened_admits_no_call, "")
{
    bank_start();
    number_of(ONE, get);
    shard_open();
    es_send(host, ES_TUPLE(es_am_close, 0, lease_number));
    EXPECT(got(ES_TUPLE(es_am_closed, 0, lease_number)));
    EXPECT_INT(es_try_ask(ONE, get, 1000, ES_ANY), ES_EBUSY);
}

SIMULATED_STORY(an_entity_that_is_in_use_does_not_stop, "")
{
    bank_start();
    const es_term process = es_call(ONE, who, ES_INFINITY);
    for (int i = 0; i < 5; i++) {
        es_sleep(50000);
        EXPECT_EQUAL(es_call(ONE, who, ES_INFINITY), process);
    }
}

/* 1,024 entities may load at a time, and 64 MiB may wait for a shard. */
REAL_STORY(finished_requests_and_failed_loads_count_against_no_limit, 1, "")
{
    static const uint8_t megabyte[1 << 20];
    bank_start();
    for (int i = 0; i < 70; i++)
        EXPECT_INT(es_try_ask(ONE, ES_TUPLE(get, es_bytes(megabyte, sizeof megabyte)), STORY_PATIENCE_MS, 0),
                   ES_OK);
    number_of(ONE, add);
    shard_close();
    rows[0].state_size--;
    shard_open();
    for (int i = 0; i < 1024; i++)
        EXPECT_INT(es_try_ask(ONE, get, STORY_PATIENCE_MS, ES_ANY), ES_EBUSY);
    EXPECT_INT(number_of(ES_ENTITY("bank", 2), get), 0);
}
