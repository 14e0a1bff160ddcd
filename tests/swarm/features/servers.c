/* tests/swarm/features/servers.c - calls, supervisors, pools and tasks. */
#include "../swarm.h"

ES_ATOMS(shared_server, shared_supervisor, shared_pool, first, second);

/* ------------------------ a server that replies with the request and the number of casts so far */

typedef struct {
    int cast_count;
} counter;

static es_answer counter_call(counter *self, es_term request, es_from from)
{
    (void)from;
    swarm_jitter();
    return es_reply(ES_TUPLE(request, self->cast_count));
}

static es_answer counter_cast(counter *self, es_term message)
{
    CHECK_MATCH("GSV-20", message, self->cast_count);
    self->cast_count++;
    return es_noreply();
}

static es_answer counter_info(counter *self, es_term message)
{
    (void)self;
    swarm_crash_if_requested(message);
    FAIL("server.h", "a server received %s", TEXT(message));
}
ES_SERVER(counter_server, counter, .call = counter_call, .cast = counter_cast, .info = counter_info);

/* Terminates a server, and returns when a call to it has failed. */
static struct swarm_victim counter_terminate(es_pid server)
{
    es_term reason;
    const struct swarm_victim victim = swarm_terminate(server);
    CHECK_INT("LNK-32 GSV-12", es_try_call(server, 0, ES_INFINITY, &reason), ==, ES_ECLOSED);
    if (!es_is(reason, es_am_noproc))
        CHECK_REASON("GSV-12", victim, reason);
    es_drop(reason);
    return victim;
}

/* ------------------------ servers */

static void servers_step(void)
{
    const es_pid server = es_start_link(&counter_server, es_nil());
    const int cast_count = swarm_below(10);
    for (int i = 0; i < cast_count; i++)
        es_cast(server, i);
    CHECK_OK("GSV-20", es_try_ask(server, 0, ES_INFINITY, ES_TUPLE(0, cast_count)));
    swarm_jitter();
    swarm_await_exit(counter_terminate(server));
}
SWARM_FEATURE(servers);

/* ------------------------ calls: the callers of one server time out and are killed */

static void calls_start(void)
{
    es_start_opt(ES_WITH(.link = true, .name = "shared_server"), &counter_server, es_nil());
}

static void calls_step(void)
{
    const int hasty = swarm_unique();
    const es_err error = es_try_ask(shared_server, hasty, swarm_below(2), ES_TUPLE(hasty, 0));
    if (error != ES_ETIMEOUT)
        CHECK_OK("GSV-37", error);
    const int patient = swarm_unique();
    CHECK_OK("GSV-10 GSV-11", es_try_ask(shared_server, patient, ES_INFINITY, ES_TUPLE(patient, 0)));
}
SWARM_FEATURE(calls, .start = calls_start);

/* ------------------------ supervisors */

static es_answer pair_init(es_supervisor_spec *spec, es_term argument)
{
    int strategy;
    CHECK_MATCH("supervisor.h", argument, &strategy);
    spec->strategy = strategy;
    return es_ok();
}
ES_SUPERVISOR(pair_supervisor, .init = pair_init,
              ES_CHILDREN({.id = "first", ES_START(counter_server)},
                          {.id = "second", ES_START(counter_server)}));

static void pair_list(es_pid supervisor, es_pid pids[2])
{
    es_term children;
    CHECK_OK("SUP-24", es_which_children(supervisor, &children));
    CHECK_MATCH(
        "SUP-24", children,
        ES_LIST(ES_TUPLE(second, &pids[1], ES_ANY, ES_ANY), ES_TUPLE(first, &pids[0], ES_ANY, ES_ANY)));
    es_drop(children);
}

static void supervisors_step(void)
{
    const int strategy = swarm_below(ES_REST_FOR_ONE + 1);
    const int failed = swarm_below(2);
    const int other = 1 - failed;
    es_pid before[2], after[2];
    const es_pid supervisor = es_start_link(&pair_supervisor, strategy);
    pair_list(supervisor, before);
    counter_terminate(before[failed]);
    do {
        swarm_jitter();
        pair_list(supervisor, after);
    } while (es_pid_equal(after[failed], before[failed]));

    const bool restarts_other = strategy == ES_ONE_FOR_ALL || (strategy == ES_REST_FOR_ONE && other > failed);
    CHECK_INT("SUP-33 SUP-34 SUP-35", es_is_alive(before[other]), ==, !restarts_other);
    CHECK("SUP-26", es_is_alive(after[failed]));

    es_term reason;
    es_send_exit(supervisor, es_am_shutdown);
    es_receive {
        es_case(ES_TUPLE(es_am_EXIT, supervisor, &reason))
            CHECK_MATCH("SUP-50", reason, es_am_shutdown);
    }
    CHECK("SUP-50", !es_is_alive(after[0]));
    CHECK("SUP-50", !es_is_alive(after[1]));
}
SWARM_FEATURE(supervisors);

/* ------------------------ restarts: named children get their names again (REG-09) */

ES_SUPERVISOR(named_supervisor, .strategy = ES_REST_FOR_ONE, .intensity = 100000, .period_s = 1,
              ES_CHILDREN({.id = "first", ES_START(counter_server, .name = "first")},
                          {.id = "second", ES_START(counter_server, .name = "second")}));

static void restarts_start(void)
{
    es_start_opt(ES_WITH(.link = true, .name = "shared_supervisor"), &named_supervisor, es_nil());
}

static void restarts_step(void)
{
    const es_atom name = swarm_one_in(2) ? first : second;
    const es_pid pid = es_whereis(name);
    if (!es_pid_is_none(pid))
        swarm_terminate(pid);
    es_err error;
    do {
        swarm_jitter();
        error = es_try_ask(name, 0, ES_INFINITY, ES_TUPLE(0, 0));
    } while (error == ES_ECLOSED);
    CHECK_OK("SUP-26", error);
}

static bool restarts_are_complete(void)
{
    es_child_counts counts;
    CHECK_OK("SUP-25", es_count_children(shared_supervisor, &counts));
    return counts.active == 2;
}
SWARM_FEATURE(restarts, .start = restarts_start, .is_settled = restarts_are_complete);

/* ------------------------ pools: a worker that is lost to the pool makes later callers hang */

ES_POOL(counter_pool, .worker = &counter_server, .size = 2, .most = 3, .queue_limit = 1000);

static void pools_start(void)
{
    es_start_opt(ES_WITH(.link = true, .name = "shared_pool"), &counter_pool, es_nil());
}

static void pools_step(void)
{
    if (swarm_one_in(3)) {
        es_pid worker;
        CHECK_OK("pool.h", es_pool_take(shared_pool, ES_INFINITY, &worker));
        swarm_jitter();
        if (swarm_one_in(2))
            swarm_terminate(worker);
        CHECK_OK("pool.h", es_pool_give(shared_pool, worker));
    }
    const int request = swarm_unique();
    es_term reply = es_none();
    const es_err error = es_pool_call(shared_pool, request, swarm_one_in(4) ? 1 : ES_INFINITY, &reply);
    if (error != ES_ETIMEOUT && error != ES_ECLOSED) {
        CHECK_OK("pool.h", error);
        CHECK_MATCH("GSV-37", reply, ES_TUPLE(request, 0));
    }
    es_drop(reply);
}
SWARM_FEATURE(pools, .start = pools_start);

/* ------------------------ tasks */

static es_term task_echo(es_term argument)
{
    swarm_jitter();
    return argument;
}

static void tasks_step(void)
{
    const es_term results = es_task_each(ES_LIST(1, 2, 3), task_echo, ES_TASKS(.timeout_ms = ES_INFINITY));
    CHECK_MATCH("task.h", results,
                ES_LIST(ES_TUPLE(es_am_ok, 1), ES_TUPLE(es_am_ok, 2), ES_TUPLE(es_am_ok, 3)));
    es_drop(results);
}
SWARM_FEATURE(tasks);
