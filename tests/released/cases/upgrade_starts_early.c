/* upgrade_starts_early.c - a new first child starts before the switch, and again after it because it needs an older one.
 *
 * Upgrade: succeeds
 * Logged: set .starts_after_switch */
#include "support/check.h"

ES_ATOMS(checker);

static atomic_int start_count;

static es_answer added_init(int *self, es_term args)
{
    start_count++;
    es_ask(checker, es_am_undefined, ES_INFINITY, es_am_ok);
    return es_ok();
}
ES_SERVER(added, int, .init = added_init);

static void check(void)
{
    CHECK(start_count == 2);
}

#define INTENSITY    1
#define ADDED_BEFORE {.id = "added", ES_START(added)},
#define ADDED_AFTER
#include "support/versions.h"
