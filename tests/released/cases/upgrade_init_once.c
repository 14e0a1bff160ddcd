/* upgrade_init_once.c - the init of a new first child calls an older one, and runs once.
 *
 * Upgrade: succeeds */
#include "support/check.h"

ES_ATOMS(checker);

static atomic_int start_count;
static atomic_bool is_up;

static es_answer added_init(int *self, es_term args)
{
    start_count++;
    es_cast(checker, 0);
    is_up = !es_pid_is_none(es_whereis(checker));
    return es_ok();
}
ES_SERVER(added, int, .init = added_init);

static void check(void)
{
    AWAIT(is_up);
    CHECK(start_count == 1);
}

#define INTENSITY    1
#define ADDED_BEFORE {.id = "added", ES_START(added), .starts_after_switch = true},
#define ADDED_AFTER
#include "support/versions.h"
