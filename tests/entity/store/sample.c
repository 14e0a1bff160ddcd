/* sample.c - `sample write DATABASE` leaves an alarm, an unsent message and a receipt; it has made format_2.*.sql.
 * `sample read DATABASE` waits until the alarm has run and the message is applied, and prints both balances. */
#include <engset.h>
#include <stdio.h>
#include <string.h>

ES_ATOMS(database, pay);

enum { FIRST = 1, SECOND = 10, BY_ALARM = 100 };
#define ALARM_MS INT64_C(1609459200000) /* 2021 */

static bool is_writing;

typedef struct {
    int64_t balance;
} account;
ES_STRUCT(account, balance);

static es_answer account_call(account *self, es_term request, es_from from)
{
    (void)from;
    if (es_is(request, pay)) {
        es_must(es_entity_post(ES_ENTITY("accounts", "receiver"), FIRST));
        es_must(es_entity_post(ES_ENTITY("accounts", "receiver"), SECOND));
        es_must(es_entity_set_alarm(ALARM_MS));
        self->balance -= FIRST + SECOND;
    }
    return es_reply(self->balance);
}

static es_answer account_cast(account *self, es_term message)
{
    int64_t amount = 0;
    es_get_int64(message, &amount);
    if (is_writing && amount == SECOND)
        es_exit(es_am_badarg); /* so it stays in the outbox */
    self->balance += amount;
    return es_noreply();
}

static es_answer account_info(account *self, es_term message)
{
    (void)message;
    self->balance += BY_ALARM;
    return es_noreply();
}
ES_SERVER(account_server, account, .call = account_call, .cast = account_cast, .info = account_info,
          .state = ES_STATE(account));
ES_ENTITIES(accounts, .server = &account_server, .stored_version = 1, .shards = 4, .settings = "app");
ES_SUPERVISOR(root, ES_CHILDREN({.id = "accounts", ES_START(accounts)}));
ES_APPLICATION(app, .supervisor = &root);

static int64_t await_balance(const char *key, int64_t least)
{
    int64_t balance = 0;
    while (es_try_ask(ES_ENTITY("accounts", key), 0, ES_INFINITY, &balance) != ES_OK || balance < least)
        es_sleep(10);
    return balance;
}

ES_MAIN(args)
{
    is_writing = strcmp(args.values[1], "write") == 0;
    es_must(es_application_load("app"));
    es_must(es_application_set_env("app", database, args.values[2]));
    es_must(es_application_start("app", ES_START_TEMPORARY, ES_INFINITY, NULL));
    if (is_writing)
        es_drop(es_call(ES_ENTITY("accounts", "sender"), pay, ES_INFINITY));
    const int64_t received = await_balance("receiver", is_writing ? FIRST : FIRST + SECOND);
    const int64_t left = await_balance("sender", is_writing ? INT64_MIN : 0);
    printf("sender=%lld receiver=%lld\n", (long long)left, (long long)received);
}
