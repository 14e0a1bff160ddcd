/* application.c - the supervision tree, and the default settings. The Makefile defines VERSION. */
#include <sodium.h>
#include "conduit.h"

/* More than 5 restarts in 10 s stop the node; a crashed request does not count. A stop lets requests finish. */
ES_SUPERVISOR(root, .intensity = 5, .period_s = 10,
              ES_CHILDREN({.id = "database", ES_START(database)},
                          {.id = "hashers", ES_START(hasher_pool, .name = "hashers")},
                          {.id = "listener", ES_START(web, .name = "listener")}));

/* Runs at the start, and before each change to this version. An error rejects the start or the upgrade. */
static es_err application_setup(void)
{
    json_object_seed(0);
    es_must(es_contain("libjansson.so.4")); /* a fault in it fails only its request */

    /* libsodium has a lock and shared state, so it must not be contained. */
    if (sodium_init() < 0)
        return es_fail(ES_EOS, "libsodium cannot be initialized");
    return tokens_setup();
}

ES_APPLICATION(conduit, .version = VERSION, .supervisor = &root, .setup = application_setup,
               .reads_environment = true, .env = "#{database => \"conduit.db\", token_key => \"\"}");
