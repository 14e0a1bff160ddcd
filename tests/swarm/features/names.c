/* tests/swarm/features/names.c - registered names, registries and groups. Workers compete for a few keys. */
#include "../swarm.h"

ES_ATOMS(red, green, registry, topics);

enum { KEYS = 4 };

static es_atom name_choose(void)
{
    return swarm_one_in(2) ? red : green;
}

/* Returns as soon as one of the ways to observe a process shows that it is dead. */
static void death_observe(es_pid pid)
{
    es_info info;
    es_term reason;
    switch (swarm_below(4)) {
    case 0:
        while (es_is_alive(pid))
            es_sleep(swarm_one_in(100));
        break;
    case 1:
        while (es_process_info(pid, &info))
            es_sleep(swarm_one_in(100));
        break;
    case 2:
        swarm_compute();
        CHECK_INT("GSV-12", es_try_call(pid, es_am_request, ES_INFINITY, &reason), ==, ES_ECLOSED);
        es_drop(reason);
        break;
    default:
        swarm_compute();
        const es_ref monitor = es_monitor(pid);
        es_receive {
            es_case(ES_TUPLE(es_am_DOWN, monitor, ES_ANY, ES_ANY, ES_ANY))
                break;
        }
    }
}

/* ------------------------ names */

static void names_step(void)
{
    const es_atom name = name_choose();
    const es_pid pid = es_spawn_link(swarm_idle);
    const es_err error = es_register(name, pid);
    swarm_jitter();
    const bool has_name = es_pid_equal(es_whereis(name), pid);
    CHECK_INT("REG-02 REG-10", error, ==, has_name ? ES_OK : ES_ETAKEN);

    const struct swarm_victim victim = swarm_terminate(pid);
    death_observe(pid);
    CHECK("MON-22 REG-12", !es_pid_equal(es_whereis(name), pid));
    CHECK_INT("REG-01", es_register(name, pid), !=, ES_OK);
    swarm_await_exit(victim);
}
SWARM_FEATURE(names);

/* ------------------------ name_reuse: a successor gets the names of a dead process immediately */

static void holder_main(es_term name)
{
    CHECK_OK("registry.h", es_registry_register(registry, name));
    swarm_notify_ready();
    swarm_idle();
}

static void name_reuse_step(void)
{
    char text[32];
    es_atom name;
    const int length = snprintf(text, sizeof text, "name_%d", swarm_unique());
    CHECK_OK("term.h", es_atom_make(text, length, &name));
    const es_pid pid = es_spawn_opt(ES_WITH(.link = true, .name = text), holder_main, name);
    swarm_await_ready(pid);

    const struct swarm_victim victim = swarm_terminate(pid);
    death_observe(pid);
    CHECK_OK("REG-09 REG-12", es_register(name, es_self()));
    CHECK_OK("REG-12", es_registry_register(registry, name));
    swarm_await_exit(victim);
    CHECK_OK("link.h", es_unregister(name));
    CHECK_OK("registry.h", es_registry_unregister(registry, name));
}
SWARM_FEATURE(name_reuse);

/* ------------------------ registries */

static void subscriber_main(es_term key)
{
    const es_pid parent = swarm_parent();
    const es_err error = es_registry_register(registry, key);
    CHECK_OK("registry.h", es_registry_join(topics, key, es_am_value));
    swarm_notify_ready();
    es_receive {
        es_case(ES_TUPLE(es_am_publish, parent))
            break;
    }
    const bool has_name = es_pid_equal(es_registry_whereis(registry, key), es_self());
    if (has_name)
        CHECK_OK("registry.h", error);
    swarm_notify_ready();
    swarm_idle();
}

static void registries_step(void)
{
    const int key = swarm_below(KEYS);
    const es_pid pid = es_spawn_link(subscriber_main, key);
    swarm_await_ready(pid);
    CHECK_INT("registry.h", es_registry_send(topics, key, ES_TUPLE(es_am_publish, es_self())), >=, 1);
    swarm_jitter();
    swarm_await_ready(pid);

    const struct swarm_victim victim = swarm_terminate(pid);
    death_observe(pid);
    CHECK("REG-12", !es_pid_equal(es_registry_whereis(registry, key), pid));
    es_term members, member;
    CHECK_OK("registry.h", es_registry_members(topics, key, &members));
    for (es_term rest = members; es_get_cons(rest, &member, &rest);)
        CHECK("REG-12", !es_match(member, ES_TUPLE(pid, ES_ANY)));
    es_drop(members);
    swarm_await_exit(victim);
}

static bool registries_are_empty(void)
{
    return es_registry_key_count(registry) == 0 && es_registry_key_count(topics) == 0;
}
SWARM_FEATURE(registries, .is_settled = registries_are_empty);
