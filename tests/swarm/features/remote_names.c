/* tests/swarm/features/remote_names.c - global and pg. Each node has one permanent entry, and steps add
 * temporary ones. After the cuts, each node must know all permanent entries and no others (GRP-02, GRP-03,
 * GRP-06). */
#include "../swarm.h"

enum { KEYS = 3, REGISTER_MS = 20 };

/* ------------------------ global */

static void global_start(void)
{
    const es_pid pid = es_spawn_link(swarm_idle);
    CHECK_OK("GRP-06", es_global_register(es_node_name(), pid, NULL));
}

static void global_step(void)
{
    /* Nodes that compete for the lock back off for long, so a registration may give up. */
    const es_global_options options = {.timeout_ms = REGISTER_MS};
    const int key = swarm_below(KEYS);
    const es_pid pid = es_spawn_link(swarm_idle);
    const es_err error = es_global_register(key, pid, &options);
    if (error != ES_ETAKEN && error != ES_ETIMEOUT) {
        CHECK_OK("GRP-06", error);
        swarm_jitter();
        if (!swarm_has_cuts())
            CHECK("GRP-06", es_pid_equal(es_global_whereis(key), pid));
    }
    /* A conflict after a partition has the same exit reason (GRP-07). */
    swarm_await_exit(swarm_kill(pid));
    CHECK("GRP-06 REG-12", !es_pid_equal(es_global_whereis(key), pid));
}

static bool global_has_converged(void)
{
    for (int i = 0; i < SWARM_NODES; i++)
        if (es_pid_is_none(es_global_whereis(swarm_node_name(i))))
            return false;
    for (int key = 0; key < KEYS; key++)
        if (!es_pid_is_none(es_global_whereis(key)))
            return false;
    return true;
}
SWARM_FEATURE(global, .start = global_start, .is_settled = global_has_converged, .needs_cluster = true);

/* ------------------------ pg */

static void member_main(void)
{
    for (;;) {
        es_term message;
        es_receive {
            es_case(&message)
                swarm_crash_if_requested(message);
        }
    }
}

static void pg_start(void)
{
    const es_pid pid = es_spawn_link(member_main);
    for (int key = 0; key < KEYS; key++)
        CHECK_OK("GRP-01", es_pg_join(es_am_pg, key, pid));
}

static int pg_count(int key, es_literal pattern)
{
    const es_term members = es_pg_members(es_am_pg, key);
    int count = 0;
    for (es_term member, rest = members; es_get_cons(rest, &member, &rest);)
        if (es_match(member, pattern))
            count++;
    es_drop(members);
    return count;
}

static void pg_step(void)
{
    const int key = swarm_below(KEYS);
    const es_pid pid = es_spawn_link(member_main);
    CHECK_OK("GRP-01", es_pg_join(es_am_pg, key, pid));
    CHECK_OK("GRP-01", es_pg_join(es_am_pg, key, pid));
    CHECK_INT("global.h", es_pg_send(es_am_pg, key, es_am_publish, ES_INFINITY), >=, 2);
    swarm_jitter();
    CHECK_OK("GRP-01", es_pg_leave(es_am_pg, key, pid));
    CHECK_INT("GRP-01", pg_count(key, ES_T(pid)), ==, 1);
    swarm_await_exit(swarm_terminate(pid));
    CHECK_INT("GRP-02 REG-12", pg_count(key, ES_T(pid)), ==, 0);
}

static bool pg_has_converged(void)
{
    for (int key = 0; key < KEYS; key++)
        if (pg_count(key, ES_ANY) != SWARM_NODES)
            return false;
    return true;
}
SWARM_FEATURE(pg, .start = pg_start, .is_settled = pg_has_converged, .needs_cluster = true);
