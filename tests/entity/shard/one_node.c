/* one_node.c - the top process of a service of entities on one node: its specification, settings and end. */
#include <engset.h>
#include "entity/shard/record.h"
#include "entity/shard/spec.h"
#include "expect.h"
#include "quiet.h"

ES_ATOMS(status, drain, vacate, held, nodes, database, bad_service);
ES_ATOM(other_node, "other@127.0.0.1");

typedef struct {
    int64_t balance;
} account;
ES_STRUCT(account, balance);
typedef struct {
    double balance;
} inexact;
ES_STRUCT(inexact, balance);

static es_answer account_call(account *self, es_term request, es_from from)
{
    (void)request, (void)from;
    return es_reply(self->balance);
}
ES_SERVER(account_server, account, .call = account_call, .state = ES_STATE(account));
ES_SERVER(inexact_server, inexact, .state = ES_STATE(inexact));
ES_SERVER(opaque_server, int, .init = NULL);
ES_APPLICATION(bank, .env = "#{}");

ES_ENTITIES(accounts, .server = &account_server);
ES_ENTITIES(stored, .server = &account_server, .stored_version = 1, .settings = "bank");
ES_ENTITIES(next_version, .server = &account_server, .stored_version = 2, .shards = 64);
ES_ENTITIES(more_shards, .server = &account_server, .stored_version = 1, .shards = 65);
ES_ENTITIES(other_type, .server = &inexact_server, .stored_version = 1);
ES_ENTITIES(no_server, .shards = 1);
ES_ENTITIES(too_many, .server = &account_server, .shards = 1025);
ES_ENTITIES(no_state, .server = &opaque_server, .stored_version = 1);
ES_ENTITIES(not_stored, .server = &account_server, .database = "bank.db");
ES_ENTITIES(short_lease, .server = &account_server, .lease_ms = 1);
ES_SERVICE(single, ES_START(account_server));

STORY(one_node_holds_all_shards_from_the_start, "")
{
    const es_pid service = es_start(&accounts, 0);
    EXPECT_EQUAL(es_map_get(es_tuple_get(es_call(service, status, STORY_PATIENCE_MS), 1), es_from_atom(held)),
                 64);
    EXPECT_EQUAL(es_call(ES_ENTITY("accounts", 1), go, STORY_PATIENCE_MS), 0);
    EXPECT_EQUAL(es_tuple_get(es_call(service, ES_TUPLE(drain, es_am_true), STORY_PATIENCE_MS), 0),
                 es_am_error);
    EXPECT_INT(es_try_ask(ES_SERVICE_NAME("accounts"), go, STORY_PATIENCE_MS, ES_ANY), ES_EINVAL);
}

STORY(leases_end_with_the_service_or_its_host_and_the_next_have_higher_numbers, "")
{
    int64_t number = 0;
    for (int way = 0; way < 60; way++) {
        const es_pid service = es_start(&accounts, 0);
        const struct esi_entities *record = esi_entities_find(es_bytes("accounts", 8));
        if (!story_expect(record->shards[0].number > number, es_last_detail(), __FILE__, __LINE__))
            return;
        number = record->shards[0].number;
        EXPECT_EQUAL(es_call(ES_ENTITY("accounts", 1), go, STORY_PATIENCE_MS), 0);
        const es_ref monitor = es_monitor(service);
        if (way % 3 == 0)
            es_stop_process(service, es_am_normal, STORY_PATIENCE_MS);
        else
            es_send_exit(way % 3 == 1 ? service : es_whereis(record->host), es_am_kill);
        EXPECT(got_down(monitor, service, ES_ANY));
        EXPECT(!esi_shard_is_held(record, 0, number));
    }
}

SIMULATED_STORY(stored_entities_stop_answering_when_another_os_process_takes_over, "")
{
    const es_pid service = es_start(&stored, 0);
    es_ask(ES_ENTITY("stored", 1), go, 1000, 0);
    es_ask(service, vacate, 1000, ES_TUPLE(es_am_ok, es_am_ok));
    es_sleep(1);
    EXPECT_INT(es_try_ask(ES_ENTITY("stored", 1), go, 1000, 0), ES_EBUSY);
    es_ask(service, ES_TUPLE(drain, es_am_false), 1000, ES_TUPLE(es_am_ok, es_am_ok));
    es_ask(ES_ENTITY("stored", 1), go, 1000, 0);
}

static void expect_refusal(const es_behaviour *service, const char *cause)
{
    char text[400];
    es_term reason = es_none();
    es_pid pid;
    EXPECT_INT(es_try_start(NULL, service, 0, &pid, &reason), ES_ECLOSED);
    EXPECT_EQUAL(es_tuple_get(reason, 0), bad_service);
    es_print(text, sizeof text, reason);
    story_expect(strstr(text, cause), text, __FILE__, __LINE__);
    EXPECT(!strstr(text, "sesame"));
}

SIMULATED_STORY(a_wrong_field_or_setting_is_refused_with_the_cause, "")
{
    expect_refusal(&no_server, ".server");
    expect_refusal(&too_many, "1024");
    expect_refusal(&no_state, "ES_STATE");
    expect_refusal(&not_stored, ".stored_version");
    expect_refusal(&short_lease, "lease_ms");
    es_application_set_env("bank", database, ES_LIST("postgresql://me:sesame@127.0.0.1/bank"));
    expect_refusal(&stored, "database must be");
    es_start(&accounts, 0);
    expect_refusal(&accounts, "once");
}

SIMULATED_STORY(the_state_of_a_service_shows_no_password, "")
{
    char text[1024];
    es_term state = es_none();
    es_application_set_env("bank", database, "postgresql://me:sesame@127.0.0.1/bank");
    es_application_set_env("bank", nodes, ES_LIST(other_node));
    EXPECT_INT(es_sys_get_state(es_start(&stored, 0), &state), ES_OK);
    es_print(text, sizeof text, state);
    EXPECT(strstr(text, "other@127.0.0.1"));
    EXPECT(!strstr(text, "sesame"));
}

static bool change_is_refused(const es_behaviour *to, const char *cause)
{
    return esi_entities_check_change(&stored, to) == ES_EINVAL && strstr(es_last_detail(), cause);
}

SIMULATED_STORY(an_upgrade_that_would_lose_rows_is_refused, "")
{
    EXPECT_INT(esi_entities_check_change(&stored, &next_version), ES_OK);
    EXPECT_INT(esi_entities_check_change(&single, &single), ES_OK);
    EXPECT(change_is_refused(&more_shards, "from 64 to 65"));
    EXPECT(change_is_refused(&other_type, "balance"));
    EXPECT(change_is_refused(&accounts, "stores"));
    EXPECT(change_is_refused(&no_server, ".server"));
    EXPECT(change_is_refused(&single, "ES_SERVICE()"));
}

ES_ENTITIES(unstored, .server = &opaque_server, .settings = "bank");

static char warning[400];

static void keep_warning(int level, const char *line, size_t length)
{
    (void)level;
    if (strstr(line, "do not use"))
        snprintf(warning, sizeof warning, "%.*s", (int)length, line);
}

/* Returns why the service does not start with that key, or "". */
static const char *error_for(const char *key)
{
    es_atom atom;
    es_must(es_atom_make(key, strlen(key), &atom));
    warning[0] = 0;
    es_application_set_env("bank", atom, "sesame");
    es_pid service;
    es_term reason;
    if (es_try_start(NULL, &stored, 0, &service, &reason) == ES_OK)
        es_stop_process(service, es_am_normal, ES_INFINITY);
    else
        es_print(warning, sizeof warning, reason);
    es_application_unload("bank");
    es_sleep(1000);
    EXPECT(!strstr(warning, "sesame"));
    return warning;
}

SIMULATED_STORY(a_mistyped_key_fails_the_start_without_showing_its_value, "")
{
    esi_log_set_sink(keep_warning);
    EXPECT(strstr(error_for("databse"), "bank.databse: did you mean bank.database?"));
    EXPECT(strstr(error_for("databases"), "bank.database?"));
    EXPECT(strstr(error_for("lease"), "bank.lease_ms?"));
    EXPECT(strstr(error_for("lease-ms"), "bank.lease_ms?"));
    EXPECT(strstr(error_for("nodse"), "bank.nodes?"));
    EXPECT_TEXT(error_for("data"), "");
    es_application_set_env("bank", nodes, es_am_undefined);
    EXPECT_TEXT(error_for("nodse"), "");
    es_application_set_env("bank", database, "bank.db");
    EXPECT_TEXT(error_for("databases"), "");
    es_application_set_env("bank", database, "bank.db");
    es_start(&unstored, 0);
    es_sleep(1000);
    EXPECT(strstr(warning, "do not use bank.database"));
    be_quiet();
}

int main(void)
{
    be_quiet();
    return run_all_tests(NULL, NULL);
}
