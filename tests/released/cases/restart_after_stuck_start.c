/* restart_after_stuck_start.c - an init takes a lock file, and gives up on a linked child that is stuck in a library.
 * The starts that then find the file locked do not count. */
#include <fcntl.h>
#include <sys/file.h>
#include "support/check.h"

ES_ATOMS(store, crash);

static atomic_bool is_stuck, is_released;
static atomic_int lock_count, busy_count;

static void helper(void)
{
    foreign_wait(&is_stuck, &is_released);
}

static es_answer store_init(int *self, es_term args)
{
    *self = open("lock", O_CREAT | O_RDWR, 0600);
    es_must(es_own_fd(*self));
    if (flock(*self, LOCK_EX | LOCK_NB) != 0) {
        busy_count++;
        return es_stop(es_am_shutdown);
    }
    if (++lock_count != 2)
        return es_ok();
    es_spawn_link(helper);
    AWAIT(is_stuck);
    return es_stop(es_am_timeout);
}

static es_answer store_cast(int *self, es_term message)
{
    return es_stop(crash);
}
ES_SERVER(store_server, int, .init = store_init, .cast = store_cast);

/* It allows for the crash, and for the start that gives up. */
ES_SUPERVISOR(root, .intensity = 2, .period_s = 1000,
              ES_CHILDREN({.id = "store", ES_START(store_server, .name = "store")}));

ES_MAIN(args)
{
    const es_pid top = es_start(&root, 0);
    es_cast(store, crash);
    while (lock_count < 3) {
        CHECK(es_is_alive(top));
        is_released = busy_count >= 2;
        es_sleep(5);
    }
    is_released = true;
    pass();
}
