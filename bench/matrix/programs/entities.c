/* entities.c - calls SIZE entities in $BENCH_DATABASE, and one whose state has SIZE elements. */
#include "lists.h"
#include "timing.h"
#include <limits.h>

enum { CALLERS = 50, LARGE_KEY = -1 };

typedef struct {
    int64_t balance;
    es_term history;
} account;
ES_STRUCT(account, balance, history);

/* A number is added to the balance. Any other request becomes the history. */
static es_answer account_call(account *self, es_term request, es_from from)
{
    int64_t amount;
    (void)from;
    if (es_match(request, &amount))
        self->balance += amount;
    else
        self->history = es_keep(request);
    return es_reply(self->balance);
}
ES_SERVER(account_server, account, .call = account_call, .state = ES_STATE(account));

static char address[PATH_MAX];
ES_ENTITIES(accounts, .server = &account_server, .stored_version = 1, .database = address);

static void caller(es_term arguments)
{
    int64_t key = 0, amount = 0, balance = 0;
    CHECK(es_match(arguments, ES_TUPLE(&key, &amount, &balance)));
    for (; key < size; key += CALLERS)
        es_ask(ES_ENTITY("accounts", key), amount, TIMEOUT_MS, balance);
}

static void call_all(int amount, int expected_balance)
{
    es_par {
        for (int i = 0; i < CALLERS; i++)
            es_branch(caller, ES_TUPLE(i, amount, expected_balance));
    }
}

ES_MAIN(args)
{
    timing_init(args.count, args.values);
    snprintf(address, sizeof address, "%s", setting("BENCH_DATABASE"));
    es_start_link(&accounts, es_nil());
    es_ask(ES_ENTITY("accounts", LARGE_KEY), 1, TIMEOUT_MS, 1);
    timing_begin();
    call_all(1, 1);
    timing_end("entity_create", size);
    timing_begin();
    call_all(1, 2);
    timing_end("entity_write", size);
    while (repeats("entity_read", size))
        call_all(0, 2);
    es_ask(ES_ENTITY("accounts", LARGE_KEY), list_of(size, build_item), TIMEOUT_MS, 1);
    while (repeats("entity_read_large", 1))
        es_ask(ES_ENTITY("accounts", LARGE_KEY), 0, TIMEOUT_MS, 1);
}
