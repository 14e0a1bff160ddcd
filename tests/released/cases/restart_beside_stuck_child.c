/* restart_beside_stuck_child.c - a server has a lock file, and a linked child that is stuck in a library. Its
 * successor starts, also if a supervisor between them restarts. */
#include <fcntl.h>
#include <sys/file.h>
#include "support/check.h"

ES_ATOMS(store, sibling, crash);

static atomic_bool is_stuck, is_released;
static atomic_int failed_starts, starts;

static void helper(void)
{
    foreign_wait(&is_stuck, &is_released);
}

static es_answer store_init(int *self, es_term args)
{
    es_trap_exit(true);
    *self = open("lock", O_CREAT | O_RDWR, 0600);
    es_must(es_own_fd(*self));
    if (flock(*self, LOCK_EX | LOCK_NB) != 0) {
        failed_starts++;
        return es_stop(es_am_shutdown);
    }
    starts++;
    return es_ok();
}

static es_answer server_cast(int *self, es_term message)
{
    if (es_is(message, crash))
        es_exit(crash);
    es_spawn_link(helper);
    return es_ok();
}
ES_SERVER(store_server, int, .init = store_init, .cast = server_cast);
ES_SERVER(sibling_server, int, .cast = server_cast);
ES_SUPERVISOR(inner, ES_CHILDREN({.id = "store", ES_START(store_server, .name = "store")}));
ES_SUPERVISOR(root, .strategy = ES_ONE_FOR_ALL,
              ES_CHILDREN({.id = "inner", ES_START(inner), .type = ES_CHILD_SUPERVISOR},
                          {.id = "sibling", ES_START(sibling_server, .name = "sibling")}));

/* Each supervisor allows one restart. */
static void crash_beside_helper(es_pid top, es_atom victim)
{
    const int starts_before = starts;
    is_stuck = is_released = false;
    failed_starts = 0;
    es_cast(store, 0);
    AWAIT(is_stuck);
    es_cast(victim, crash);
    while (starts == starts_before) {
        CHECK(es_is_alive(top));
        is_released = failed_starts >= 3;
        es_sleep(5);
    }
    is_released = true;
}

ES_MAIN(args)
{
    const es_pid top = es_start(&root, 0);
    const es_pid first_sibling = es_whereis(sibling);
    crash_beside_helper(top, store);
    CHECK(es_pid_equal(es_whereis(sibling), first_sibling));
    crash_beside_helper(top, sibling);
    pass();
}
