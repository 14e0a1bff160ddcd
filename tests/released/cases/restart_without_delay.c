/* restart_without_delay.c - a successor that needs nothing of its predecessor starts while a linked child is stuck,
 * and a supervisor still gives up on another child. */
#include "support/check.h"

ES_ATOMS(first, second, crash);

static atomic_bool is_stuck, is_released, is_broken;
static atomic_int starts, failed_starts;

static void helper(void)
{
    foreign_wait(&is_stuck, &is_released);
}

static es_answer server_init(int *self, es_term args)
{
    if (is_broken) {
        failed_starts++;
        return es_stop(crash);
    }
    starts++;
    return es_ok();
}

static es_answer server_cast(int *self, es_term has_helper)
{
    if (es_is(has_helper, es_am_true)) {
        es_spawn_link(helper);
        AWAIT(is_stuck);
    }
    return es_stop(crash);
}
ES_SERVER(server, int, .init = server_init, .cast = server_cast);
ES_SUPERVISOR(root, .intensity = 3, .period_s = 1000,
              ES_CHILDREN({.id = "first", ES_START(server, .name = "first")},
                          {.id = "second", ES_START(server, .name = "second")}));

ES_MAIN(args)
{
    const es_pid top = es_start(&root, 0);
    es_cast(first, es_am_true);
    AWAIT(starts == 3);
    is_broken = true;
    es_cast(second, es_am_false);
    AWAIT(!es_is_alive(top));
    CHECK(failed_starts == 2);
    is_released = true;
    pass();
}
