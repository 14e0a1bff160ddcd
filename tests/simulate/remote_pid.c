/* remote_pid.c - timers and es_is_alive() with the pid of a process on another node. */
#include "joined.h"
#include "case.h"
#include "quiet.h"
#include "rounds.h"

ES_ATOMS(mirror, who, ring, erlang, is_process_alive);

enum { PATIENCE_MS = 60000 };

/* A failure ends the machine, and with it the run. */
#define REQUIRE(condition) require((condition), #condition, __LINE__)
static void require(bool holds, const char *what, int line)
{
    if (holds)
        return;
    fprintf(stderr, "line %d: %s\n", line, what);
    _Exit(1);
}

static void (*scenario)(es_pid remote);

/* Sends each message back to the process that has asked for its pid. */
static void mirror_main(void)
{
    es_term from, message;
    es_pid client = ES_NO_PID;
    for (;;)
        es_receive {
            es_case_call(from, ES_TUPLE(who, &client))
                es_reply_to(from, es_self());
            es_case(&message)
                es_send(client, message);
        }
}

static void machine_main(void *shared)
{
    es_pid remote;
    (void)shared;
    join();
    if (es_simulated_machine() == 1) {
        es_spawn_opt(ES_WITH(.name = "mirror"), mirror_main);
        es_sleep(ES_INFINITY);
    }
    while (es_try_ask(ES_AT(mirror, node_of(1)), ES_TUPLE(who, es_self()), PATIENCE_MS, &remote) != ES_OK)
        es_sleep(100);
    scenario(remote);
}

static bool next_is(es_literal pattern)
{
    es_term message;
    es_receive {
        es_case(&message)
            return es_match(message, pattern);
        es_after(PATIENCE_MS) {
        }
    }
    return false;
}

#define SCENARIO(name, ids)                                                      \
    static void name(es_pid remote);                                             \
    CASE(test_##name, 1, ids)                                                    \
    {                                                                            \
        scenario = name;                                                         \
        for (uint64_t seed = test_seed_or(1); seed <= test_seed_or(3); seed++) { \
            const es_simulation how = {.seed = seed, .settle_ms = ES_INFINITY};  \
            assert_int_equal(es_simulate_cluster(2, machine_main, 0, &how), 0);  \
        }                                                                        \
    }                                                                            \
    static void name(es_pid remote)

static void starts_a_timer(es_term to)
{
    es_send_after(30000, to, ES_TUPLE(ring, "last"));
}

SCENARIO(a_timer_sends_to_another_node_unless_it_is_cancelled, "TMR-17")
{
    const int64_t start_ns = es_now_ns();
    es_spawn(starts_a_timer, remote);
    const es_ref cancelled = es_send_after(15000, remote, ring);
    const es_ref timer = es_start_timer(20000, remote, ring);
    es_send_after(10000, remote, ES_TUPLE(ring, 1));
    REQUIRE(es_read_timer(timer) > 0);
    REQUIRE(es_cancel_timer(cancelled) > 0);
    REQUIRE(next_is(ES_TUPLE(ring, 1)));
    REQUIRE(es_now_ns() - start_ns >= INT64_C(10000000000));
    REQUIRE(next_is(ES_TUPLE(es_am_timeout, timer, ring)));
    REQUIRE(next_is(ES_TUPLE(ring, "last")));
    REQUIRE(es_cancel_timer(timer) == ES_ENOTFOUND);
}

SCENARIO(a_timer_connects_again_and_is_dropped_outside_a_cluster, "TMR-17")
{
    es_send_after(10000, remote, 1);
    es_disconnect_node(node_of(1));
    REQUIRE(next_is(ES_T(1)));
    const es_ref timer = es_send_after(10000, remote, 2);
    REQUIRE(es_node_leave(1000) == ES_OK);
    REQUIRE(!next_is(ES_ANY));
    REQUIRE(es_cancel_timer(timer) == ES_ENOTFOUND);
}

static void asks_whether_alive(es_term term)
{
    es_pid pid = ES_NO_PID;
    es_get_pid(term, &pid);
    es_exit(es_is_alive(pid));
}

static bool asker_exits_with(es_pid pid, es_literal reason)
{
    es_ref monitor;
    es_spawn_monitor(&monitor, asks_whether_alive, pid);
    return next_is(ES_TUPLE(es_am_DOWN, monitor, ES_ANY, ES_ANY, reason));
}

SCENARIO(only_its_own_node_knows_whether_a_process_is_alive, "")
{
    es_term answer = es_none();
    REQUIRE(asker_exits_with(remote, ES_TUPLE(es_am_badarg, ES_ANY)));
    const es_pid of_an_earlier_run = {remote.id, (uint32_t)(node_of(0).w >> 3), 1};
    REQUIRE(asker_exits_with(of_an_earlier_run, ES_T(false)));
    REQUIRE(es_rpc(node_of(1), erlang, is_process_alive, ES_LIST(es_self()), PATIENCE_MS, &answer) ==
            ES_ECLOSED);
    REQUIRE(es_match(answer, ES_TUPLE(ES_ANY, es_am_badarg)));
}

ES_SERVER(idle_server, int, .call = NULL);
ES_SUPERVISOR(pool, .strategy = ES_SIMPLE_ONE_FOR_ONE, ES_CHILDREN({.id = "idle", ES_START(idle_server)}));

SCENARIO(a_supervisor_survives_a_request_about_a_remote_child, "")
{
    const es_pid supervisor = es_start_link(&pool, 0);
    REQUIRE(es_terminate_child(supervisor, remote) == ES_ENOTFOUND);
}

int main(void)
{
    if (!test_seed_or(0))
        be_quiet();
    return run_all_tests(NULL, NULL);
}
