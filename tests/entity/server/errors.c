/* errors.c - entities without memory, with an invalid specification, and with rows that they cannot use. */
#include "base/fail.h"
#include "ending.h"
#include "fixture.h"
#include "outcome.h"

ES_ATOMS(bad_service, not_done);

enum { LONG_MS = 20000 };

#define STORED .server = &account_server, .stored_version = 1, .store = &store

ES_ENTITIES(bank, STORED, .shards = 1, .database = "test");

static es_err try_start(const es_behaviour *entities, es_term *reason)
{
    es_pid pid;
    return es_try_start(NULL, entities, 0, &pid, reason);
}

/* ---- no memory ---- */

static uint64_t failing_allocation;
static bool has_failed;
static es_err deposit_error;

static void starts_and_deposits(void)
{
    es_term reason;
    esi_fail_after(failing_allocation);
    if (try_start(&bank, &reason) == ES_OK)
        deposit_error = es_try_ask(ONE, add, LONG_MS, ES_ANY);
}

static void deposits_without_memory(void)
{
    es_term reason;
    es_ref monitor;
    memset(rows, 0, sizeof rows);
    deposit_error = ES_ETIMEOUT; /* unknown, if the caller itself ends */
    es_spawn_monitor(&monitor, starts_and_deposits);
    EXPECT(got_within(ES_TUPLE(es_am_DOWN, monitor, ES_ANY, ES_ANY, ES_ANY), ES_INFINITY));
    has_failed = esi_fail_stop();
    es_sleep(LONG_MS);
    try_start(&bank, &reason); /* as its supervisor would, if it has ended */

    const int64_t balance = number_of(ONE, get);
    if (deposit_error == ES_OK)
        EXPECT_INT(balance, 1);
    if (deposit_error == ES_EBUSY)
        EXPECT_INT(balance, 0);
    EXPECT(balance <= 1);
    EXPECT_INT(number_of(ONE, add), balance + 1);
}

TEST(after_any_failed_allocation_the_answer_is_true_and_the_key_works)
{
    do {
        failing_allocation++;
        story_begin(deposits_without_memory);
        char world[40];
        snprintf(world, sizeof world, "allocation %d", (int)failing_allocation);
        story_check(es_run_simulated(1, story_first, NULL, NULL, NULL), world, 1);
    } while (has_failed);
    assert_int_equal(deposit_error, ES_OK);
}

/* ---- the start ---- */

ES_ENTITIES(hasty, STORED, .idle_ms = -2);
ES_ENTITIES(cramped, STORED, .active_max = -2);
ES_ENTITIES(unnumbered, .server = &account_server, .stored_version = -2);

static void expect_refusal(const es_behaviour *entities, const char *cause)
{
    es_term reason = es_none();
    es_bin text = es_bytes("", 0);
    EXPECT_INT(try_start(entities, &reason), ES_ECLOSED);
    EXPECT(es_match(reason, ES_TUPLE(bad_service, &text)));
    story_expect(memmem(text.data, text.size, cause, strlen(cause)), cause, __FILE__, __LINE__);
}

SHORT_STORY(a_start_that_is_refused_names_the_field)
{
    expect_refusal(&hasty, ".idle_ms must be");
    expect_refusal(&cramped, ".active_max must be");
    expect_refusal(&unnumbered, ".stored_version must be");
    es_must(esi_entities_open("bank", 2, &service));
    expect_refusal(&bank, ".shards is 1, but the service has run with 2");
    EXPECT_INT(es_cast(ONE, 1), ES_EBUSY);
    EXPECT_IN(es_last_detail(), "does not run on this node");
}

/* ---- rows ---- */

static es_err account_refuse_change(account *self, es_term old, es_term fields)
{
    (void)self, (void)old, (void)fields;
    return ES_ERANGE;
}

/* It lacks es_keep(). */
static es_answer account_borrow(account *self, es_term request, es_from from)
{
    (void)from;
    self->text = es_lend(ES_TUPLE(request));
    return es_reply(0);
}
ES_SERVER(faulty_server, account, .call = account_borrow, .code_change = account_refuse_change,
          .state = ES_STATE(account));

static void expect_not_done(const char *cause)
{
    const int writes_before = write_count;
    shard_close();
    shard_open();
    EXPECT_INT(es_try_ask(ONE, ES_TUPLE(note, "text"), LONG_MS, ES_ANY), ES_EBUSY);
    EXPECT_IN(es_last_detail(), cause);
    EXPECT_INT(write_count, writes_before);
}

SHORT_STORY(a_row_stays_if_it_cannot_be_replaced_converted_or_read)
{
    static const uint8_t format_alone[] = {131, 104, 1, 97, 1}; /* {1} */
    bank_start();
    EXPECT_INT(number_of(ONE, add), 1);
    spec.server = &faulty_server;
    expect_not_done("account.text is a term that the entity does not own");
    spec.stored_version = 2;
    expect_not_done("code_change has returned");
    memcpy(rows[0].state, format_alone, sizeof format_alone);
    rows[0].state_size = sizeof format_alone;
    expect_not_done("lacks its version or its fields");
}

static es_answer account_borrow_part(account *self, es_term request, es_from from)
{
    (void)from;
    self->text = es_tuple_get(request, 1);
    return es_reply(0);
}
ES_SERVER(borrowing_server, account, .call = account_borrow_part, .state = ES_STATE(account));

SHORT_STORY(a_part_of_the_request_is_not_stored_without_es_keep)
{
    bank_start();
    spec.server = &borrowing_server;
    expect_not_done("account.text is a term that the entity does not own");
}

SHORT_STORY(a_replaced_state_is_stored_and_an_invalid_one_is_not)
{
    es_term state = es_none();
    bank_start();
    EXPECT_INT(es_sys_get_state(ES_ENTITY("bank", gift), &state), ES_OK);
    EXPECT_INT(es_sys_replace_state(ONE, "no account"), ES_EINVAL);
    EXPECT_INT(write_count, 1);
    EXPECT_INT(es_sys_replace_state(ONE, state), ES_OK);
    EXPECT_INT(write_count, 2);
    EXPECT_INT(stored_balance(ONE), 100);
}

static es_err store_commit_too_late(void *connection, es_store_row *writes, size_t count, int64_t deadline_ns)
{
    (void)connection, (void)deadline_ns;
    for (size_t i = 0; i < count; i++)
        writes[i].result = ES_EEXIST;
    return ES_OK;
}

static const es_store contested_store = {
    .connections = 1,
    .open = store_open,
    .close = store_close,
    .raise_fences = store_raise,
    .load = store_load,
    .commit = store_commit_too_late,
};
ES_ENTITIES(contested, .server = &account_server, .stored_version = 1, .store = &contested_store);

SHORT_STORY(a_write_to_a_row_that_another_has_changed_is_not_done)
{
    memset(rows, 0, sizeof rows);
    es_start(&contested, 0);
    EXPECT_INT(es_try_ask(ES_ENTITY("contested", 1), add, LONG_MS, ES_ANY), ES_EBUSY);
    EXPECT_IN(es_last_detail(), "has a different version");
    EXPECT_INT(number_of(ES_ENTITY("contested", 1), get), 0);
}

LOGGED_STORY(the_host_and_the_writer_outlive_invalid_requests)
{
    bank_start();
    es_send(host, ES_TUPLE(es_am_gen_call, "no caller", get));
    es_send(host, ES_TUPLE(es_am_send, es_self(), "a pid is no key"));
    EXPECT(is_logged("messages dropped: 1"));
    EXPECT_INT(es_try_ask(esi_writer_of(service, 0), get, LONG_MS, ES_TUPLE(not_done, ES_ANY)), ES_OK);
    EXPECT_INT(number_of(ONE, add), 1);
}

int main(void)
{
    be_quiet();
    return run_all_tests(NULL, NULL);
}
