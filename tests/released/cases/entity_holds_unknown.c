/* entity_holds_unknown.c - an alarm and a message outlast a rollback to a build that knows neither, and has no .info.
 *
 * Packages: engset engset-sqlite
 * Builds: 3
 * Logged: return es_noreply() */
#include "support/check.h"

ES_ATOMS(start);

typedef struct {
    int64_t cents;
} account;
ES_STRUCT(account, cents);

static atomic_bool has_message, has_alarm;
static int64_t due_ms;

static es_answer account_call(account *self, es_term request, es_from from)
{
    if (es_is(request, start)) {
        es_must(es_entity_post(ES_ENTITY("accounts", 2), 100));
        es_must(es_entity_set_alarm(es_wall_ms() + 1000));
    }
    return es_reply(es_am_ok);
}

static es_answer account_cast(account *self, es_term message)
{
    if (BUILD == 1) /* the message stays in the outbox */
        es_exit(es_am_shutdown);
    has_message = true;
    return BUILD == 2 ? es_unknown(message) : es_ok();
}

static es_answer account_info(account *self, es_term message)
{
    if (BUILD == 1)
        es_exit(es_am_shutdown);
    has_alarm = true;
    return es_ok();
}
ES_SERVER(server, account, .call = account_call, .cast = account_cast,
          .info = BUILD == 2 ? NULL : account_info, .state = ES_STATE(account));
ES_ENTITIES(accounts, .server = &server, .stored_version = 1, .shards = 1);

ES_MAIN(args)
{
    due_ms = es_wall_ms() + 1000;
    es_start_link(&accounts, 0);
    if (BUILD == 1) {
        es_ask(ES_ENTITY("accounts", 1), start, ES_INFINITY, es_am_ok);
    } else if (BUILD == 2) {
        AWAIT(has_message && es_wall_ms() > due_ms);
        es_ask(ES_ENTITY("accounts", 1), 0, ES_INFINITY, es_am_ok); /* a due alarm comes first */
    } else {
        AWAIT(has_message && has_alarm);
    }
    pass();
}
