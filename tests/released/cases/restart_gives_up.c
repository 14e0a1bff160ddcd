/* restart_gives_up.c - a supervisor waits 30 s for the destructors of a predecessor, and no longer.
 *
 * Logged: waits for the destructors of its predecessor */
#include "support/check.h"

ES_ATOMS(crash);

static bool has_crashed;

/* In a simulated world no library can be stuck. */
static void linger(void *unused)
{
    es_sleep(100000);
}

static void helper(void)
{
    es_must(es_own(&has_crashed, linger));
    es_sleep(ES_INFINITY);
}

static es_answer server_init(int *self, es_term args)
{
    if (has_crashed)
        return es_stop(es_am_shutdown);
    es_spawn_link(helper);
    return es_with_timeout(es_ok(), 1000);
}

static es_answer server_timeout(int *self)
{
    has_crashed = true;
    return es_stop(crash);
}
ES_SERVER(server, int, .init = server_init, .timeout = server_timeout);
ES_SUPERVISOR(root, .period_s = 1000, ES_CHILDREN({.id = "server", ES_START(server)}));

static void first(void *unused)
{
    const es_pid top = es_start(&root, 0);
    es_sleep(31000);
    CHECK(es_is_alive(top));
    es_sleep(3000);
    CHECK(!es_is_alive(top));
    es_sleep(100000);
    pass();
}

int main(void)
{
    return es_run_simulated(1, first, NULL, NULL, NULL);
}
