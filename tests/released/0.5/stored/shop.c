/* shop.c - `shop write DATABASE` has made the samples beside it with 0.5.0. `shop read DATABASE` checks that all is there.
 *
 * The sender has a state with terms, an alarm that has failed, and has posted three digits, of which the receiver has taken
 * the first. A deleted entity has an unsent message. A migration without a transaction has run. */
#include <engset.h>
#include <engset/sql.h>
#include <stdio.h>
#include <string.h>

ES_ATOMS(database, fill, leave, show, gold);

typedef struct {
    int64_t digits;
    bool has_rung;
    char owner[16];
    es_term notes;
} account;
ES_STRUCT(account, digits, has_rung, owner, notes);

static bool is_writing;

static es_answer account_call(account *self, es_term request, es_from from)
{
    (void)from;
    if (es_is(request, fill)) {
        *self = (account){.owner = "Zoë", .notes = es_keep(ES_LIST(1, "two", ES_TUPLE(gold, 3.5)))};
        for (int digit = 1; digit <= 3; digit++)
            es_must(es_entity_post(ES_ENTITY("accounts", ES_TUPLE(gold, 2)), digit));
        es_must(es_entity_set_alarm(INT64_C(1609459200000))); /* 2021 */
    } else if (es_is(request, leave)) {
        es_must(es_entity_post(ES_ENTITY("accounts", "heir"), 7));
        es_must(es_entity_delete());
    }
    return es_reply(ES_TUPLE(self->digits, self->has_rung));
}

static es_answer account_cast(account *self, es_term message)
{
    int64_t digit = 0;
    es_get_int64(message, &digit);
    if (is_writing && digit > 1)
        es_exit(es_am_shutdown); /* so it stays in the outbox */
    self->digits = 10 * self->digits + digit;
    return es_ok();
}

static es_answer account_info(account *self, es_term message)
{
    (void)message;
    if (is_writing)
        es_exit(es_am_shutdown);
    self->has_rung =
        strcmp(self->owner, "Zoë") == 0 && es_match(self->notes, ES_LIST(1, "two", ES_TUPLE(gold, 3.5)));
    return es_ok();
}
ES_SERVER(account_server, account, .call = account_call, .cast = account_cast, .info = account_info,
          .state = ES_STATE(account));
ES_ENTITIES(accounts, .server = &account_server, .stored_version = 1, .shards = 2, .settings = "shop");
ES_SQL(teams, .setting = "database",
       ES_MIGRATIONS({1, .sql = "CREATE TABLE teams (id BIGINT PRIMARY KEY, name TEXT)"},
                     {2, .sql = "INSERT INTO teams VALUES (1, 'red')"},
                     {3, .sql = "CREATE INDEX names ON teams (name)", .no_transaction = true}));
ES_SUPERVISOR(root, ES_CHILDREN({.id = "teams", ES_START(teams)}, {.id = "accounts", ES_START(accounts)}));
ES_APPLICATION(shop, .supervisor = &root);

static void await_state(es_term entity, int64_t digits, bool has_rung)
{
    for (es_term state;; es_sleep(20)) {
        if (es_try_call(entity, show, ES_INFINITY, &state) == ES_OK &&
            es_match(state, ES_TUPLE(digits, has_rung)))
            return;
    }
}

ES_MAIN(args)
{
    es_term rows;
    is_writing = strcmp(args.values[1], "write") == 0;
    es_must(es_application_load("shop"));
    es_must(es_application_set_env("shop", database, args.values[2]));
    es_must(es_application_start("shop", ES_START_TEMPORARY, ES_INFINITY, NULL));
    if (is_writing) {
        es_drop(es_call(ES_ENTITY("accounts", 1), fill, ES_INFINITY));
        es_drop(es_call(ES_ENTITY("accounts", gold), leave, ES_INFINITY));
    }
    await_state(ES_ENTITY("accounts", ES_TUPLE(gold, 2)), is_writing ? 1 : 123, false);
    await_state(ES_ENTITY("accounts", "heir"), is_writing ? 0 : 7, false);
    await_state(ES_ENTITY("accounts", 1), 0, !is_writing);
    es_must(es_sql_query(&teams, ES_INFINITY, &rows, "SELECT * FROM teams"));
    puts(es_sql_to_json(rows));
}
