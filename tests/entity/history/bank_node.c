/* bank_node.c - the module of test_bank.py. It also builds with the last release. The server `driver` takes these calls:
 *   {pay, true | false}   starts or stops this node's payments
 *   paid                  the number of those that were confirmed
 *   sum                   of all stored balances */
#include <stdlib.h>
#include "bank.h"

ES_ATOMS(paid, sum, tick);

enum { KEYS = 40, INTERVAL_MS = 5, TIMEOUT_MS = 300 };

static int bank_version(void)
{
    return atoi(VERSION);
}

typedef struct {
    bool pays;
    int64_t paid_count;
} driver;

static es_answer driver_call(driver *self, es_term request, es_from from)
{
    int64_t total = 0;
    (void)from;
    if (es_match(request, ES_TUPLE(pay, &self->pays)))
        es_send(es_self(), tick);
    if (!es_is(request, sum))
        return es_reply(self->paid_count);
    if (bank_add_balances("left", &total) != ES_OK || bank_add_balances("right", &total) != ES_OK)
        return es_reply(es_am_error);
    return es_reply(total);
}

static es_answer driver_info(driver *self, es_term message)
{
    if (es_is(message, tick) && self->pays) {
        self->paid_count += bank_pay_at_random(KEYS, TIMEOUT_MS);
        es_send_after(INTERVAL_MS, es_self(), tick);
    }
    return es_ok();
}

ES_SERVER(driver_server, driver, .call = driver_call, .info = driver_info);

static char right_database[1024];

__attribute__((constructor)) static void right_database_read(void)
{
    const char *address = getenv("RIGHT_DATABASE");
    snprintf(right_database, sizeof right_database, "%s", address ? address : "");
}

#define BANK                                        \
    .server = &account_server, .stored_version = 1, \
    .nodes = ES_NODES("a@127.0.0.1", "b@127.0.0.1", "c@127.0.0.1")
ES_ENTITIES(left, BANK, .settings = "app");
ES_ENTITIES(right, BANK, .database = right_database, .lease_ms = 2000);

ES_SUPERVISOR(root, ES_CHILDREN({.id = "left", ES_START(left)}, {.id = "right", ES_START(right)},
                                {.id = "driver", .name = "driver", ES_START(driver_server)}));
ES_APPLICATION(app, .version = VERSION, .supervisor = &root);
