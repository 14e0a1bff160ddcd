/* tests/swarm/features/remote_signals.c - rpc, links and monitors between nodes. Each completes, or reports a
 * cut. */
#include "../swarm.h"

ES_ATOMS(swarm, echo, greeter, greeting, nobody);

enum { SMALL_BYTES = 100, LARGE_BYTES = 1500000 }; /* more than a connection queues before it is busy */

/* ------------------------ rpc, and large_messages: fragments survive kills of their senders */

static es_term echo_run(es_term arguments)
{
    swarm_jitter();
    return arguments;
}
ES_EXPORT(swarm, echo, 1, echo_run);

static void echo_check(const char *rule, size_t size)
{
    char *payload = es_alloc(size);
    swarm_fill(payload, size, swarm_unique());
    const es_bin bytes = es_bytes(payload, size);
    const int64_t timeout_ms = swarm_one_in(8) ? 1 : ES_INFINITY;
    es_term result = es_none();
    const es_err error = es_rpc(swarm_random_peer(), swarm, echo, ES_LIST(bytes), timeout_ms, &result);
    if (error != ES_ETIMEOUT && !swarm_is_cut(result))
        CHECK_MATCH(rule, result, ES_LIST(bytes));
    es_drop(result);
    es_free(payload);
}

static void rpc_step(void)
{
    echo_check("GRP-08 GRP-10", 1 + swarm_below(SMALL_BYTES));
}
SWARM_FEATURE(rpc, .needs_cluster = true);

static void large_messages_step(void)
{
    echo_check("DST-16 DST-17 DST-18", LARGE_BYTES >> swarm_below(8));
}
SWARM_FEATURE(large_messages, .needs_cluster = true);

/* ------------------------ remote_links: a link and a monitor each fire once */

static es_term greeter_run(es_term arguments)
{
    es_ref alias;
    CHECK_MATCH("cluster.h", arguments, ES_LIST(&alias));
    es_send(alias, greeting);
    swarm_idle();
}
ES_EXPORT(swarm, greeter, 1, greeter_run);

static void remote_links_step(void)
{
    es_pid pid;
    es_term reason;
    const es_ref alias =
        es_alias(ES_ALIAS_EXPLICIT_UNALIAS); /* a greeting may come through a later connection */
    CHECK_OK("DST-07", es_spawn_link_at(swarm_random_peer(), swarm, greeter, ES_LIST(alias), &pid));
    const es_ref monitor = es_monitor(pid);
    swarm_jitter();
    const struct swarm_victim victim = swarm_terminate(pid);

    bool was_cut = false;
    es_receive {
        es_case(ES_TUPLE(es_am_EXIT, pid, &reason)) {
            was_cut = swarm_is_cut(reason);
            if (!was_cut)
                CHECK_REASON("DST-03", victim, reason);
        }
    }
    es_unalias(alias);
    const bool has_crashed_itself = !was_cut && victim.fault >= SWARM_EXIT;
    es_receive {
        es_case(greeting)
            break;
        es_after(0)
            CHECK("DST-15", !has_crashed_itself);
    }
    es_receive {
        es_case(ES_TUPLE(es_am_DOWN, monitor, ES_ANY, pid, &reason)) {
            if (!was_cut && !swarm_is_cut(reason))
                CHECK_REASON("MON-17 DST-10", victim, reason);
        }
    }
}
SWARM_FEATURE(remote_links, .needs_cluster = true);

/* ------------------------ remote_monitors: of a free name, and of a process that lives on (MON-19) */

static void remote_monitors_start(void)
{
    es_spawn_opt(ES_WITH(.link = true, .name = "idle"), swarm_idle);
}

static void remote_monitors_step(void)
{
    const es_atom node = swarm_random_peer();
    const es_ref living = es_monitor(ES_AT(es_am_idle, node));
    const es_ref missing = es_monitor(ES_AT(nobody, node));
    es_term reason;
    swarm_jitter();
    es_receive {
        es_case(ES_TUPLE(es_am_DOWN, missing, ES_ANY, ES_TUPLE(nobody, node), &reason)) {
            if (!swarm_is_cut(reason))
                CHECK_MATCH("DST-05", reason, es_am_noproc);
        }
    }
    const bool was_active = es_demonitor(living, ES_DEMONITOR_INFO);
    es_receive {
        es_case(ES_TUPLE(es_am_DOWN, living, ES_ANY, ES_ANY, &reason))
            CHECK("DST-10", swarm_is_cut(reason));
        es_after(0)
            CHECK("MON-21", was_active);
    }
}
SWARM_FEATURE(remote_monitors, .start = remote_monitors_start, .needs_cluster = true);
