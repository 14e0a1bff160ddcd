/* upgrade_retries.c - two new children fail at their first two starts: one before the switch, and one after it.
 *
 * Upgrade: succeeds */
#include "support/check.h"

ES_ATOMS(early, late, refused);

static es_answer flaky_init(int *self, es_term args)
{
    static int start_count;
    return ++start_count % 3 == 0 ? es_ok() : es_stop(ES_TUPLE(es_am_shutdown, refused));
}
ES_SERVER(flaky, int, .init = flaky_init);

static void check(void)
{
    AWAIT(!es_pid_is_none(es_whereis(early)) && !es_pid_is_none(es_whereis(late)));
}

#define INTENSITY    ES_NO_RESTARTS
#define ADDED_BEFORE {.id = "early", ES_START(flaky, .name = "early")},
#define ADDED_AFTER                                   \
    {                                                 \
        .id = "late", ES_START(flaky, .name = "late") \
    }
#include "support/versions.h"
