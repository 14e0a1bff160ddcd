/* entity_ignores_unknown.c - a message that an earlier build has posted is ignored, and does not delay the next one.
 *
 * Changed: A binary of 0.4.0
 * Only: 0.4.0
 * Packages: engset engset-sqlite
 * Builds: 2 */
#include "support/check.h"

ES_ATOMS(news, pay);

typedef struct {
    int64_t cents;
} account;
ES_STRUCT(account, cents);

static atomic_bool is_paid;

static es_answer account_call(account *self, es_term request, es_from from)
{
    es_must(es_entity_post(ES_ENTITY("accounts", 2), news));
    es_must(es_entity_post(ES_ENTITY("accounts", 2), pay));
    return es_reply(es_am_ok);
}

static es_answer account_cast(account *self, es_term message)
{
    if (BUILD == 1) /* the messages stay in the outbox */
        es_exit(es_am_shutdown);
    if (!es_is(message, pay))
        return es_unknown(message);
    is_paid = true;
    return es_ok();
}
ES_SERVER(server, account, .call = account_call, .cast = account_cast, .state = ES_STATE(account));
ES_ENTITIES(accounts, .server = &server, .stored_version = 1, .shards = 1,
            IF_RECOMPILED(.ignores_unknown = true));

ES_MAIN(args)
{
    es_start_link(&accounts, 0);
    if (BUILD == 1)
        es_ask(ES_ENTITY("accounts", 1), 0, ES_INFINITY, es_am_ok);
    else
        AWAIT(is_paid);
    pass();
}
