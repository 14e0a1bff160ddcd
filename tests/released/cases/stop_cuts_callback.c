/* stop_cuts_callback.c - a server outside the tree calls a stopped server in the middle of a transfer. Its terminate
 * callback does not take that for an orderly stop. A server without that callback exits with shutdown.
 *
 * Logged: exits with shutdown: the node is stopping */
#include "support/check.h"

ES_ATOMS(ledger);

static atomic_bool is_transferring, is_reading, has_ledger_stopped;
static es_pid bank, reader;

static es_answer trapping_init(int *self, es_term args)
{
    es_trap_exit(true);
    return es_ok();
}

static es_answer bank_cast(int *self, es_term message)
{
    is_transferring = true;
    AWAIT(has_ledger_stopped);
    es_ask(ledger, 0, ES_INFINITY, ES_ANY);
    is_transferring = false;
    return es_ok();
}

static void bank_terminate(int *self, es_term reason)
{
    CHECK(is_transferring && es_is(reason, es_am_noproc));
    pass();
}
ES_SERVER(bank_server, int, .init = trapping_init, .cast = bank_cast, .terminate = bank_terminate);

static es_answer reader_cast(int *self, es_term message)
{
    is_reading = true;
    AWAIT(has_ledger_stopped);
    es_ask(ledger, 0, ES_INFINITY, ES_ANY);
    return es_ok();
}
ES_SERVER(reader_server, int, .init = trapping_init, .cast = reader_cast);

static void store_terminate(int *self, es_term reason)
{
    has_ledger_stopped = true;
    AWAIT(!es_is_alive(bank) && !es_is_alive(reader));
}
ES_SERVER(store, int, .init = trapping_init, .terminate = store_terminate);
ES_SERVER(ledger_server, int, .init = NULL);
ES_SUPERVISOR(root, ES_CHILDREN({.id = "store", ES_START(store), .shutdown_ms = 60000},
                                {.id = "ledger", ES_START(ledger_server, .name = "ledger")}));

ES_MAIN(args)
{
    es_start(&root, 0);
    bank = es_start(&bank_server, 0);
    es_cast(bank, 0);
    reader = es_start(&reader_server, 0);
    es_cast(reader, 0);
    AWAIT(is_transferring && is_reading);
}
