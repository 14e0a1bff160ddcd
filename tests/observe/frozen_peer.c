/* frozen_peer.c - proves that a frozen node with full connections holds up only the calls that need it.
 *
 * Three simulated machines: this one runs the tests, the second is healthy, and the third freezes. The file is
 * here since the queries of a watcher belong to the highest layer. */
#include "../simulate/joined.h"
#include "case.h"
#include "cluster/conn/connection_table.h"
#include "observe/queries.h"
#include "platform/clock.h"
#include "platform/sim.h"
#include "quiet.h"
#include "rounds.h"

ES_ATOMS(agent, freeze, flood, count, hello, all, red, green, second, absent, rex, user, io_request,
         put_chars, features_request, sbcast, test, prints, erlang, node, nodes, processes, memory,
         observer_backend, sys_info, engset, services, topics, nothing);

enum { HERE, HEALTHY, FROZEN, MACHINES };
enum { LEASE_MS = 2000, TICK_MS = 200000, THAW_MS = 150000, VISITORS = 1500, KEYS = 12 };

/* Much less than THAW_MS. A simulated world may move its clock to the next timer while a process can run. */
enum { AT_ONCE_MS = 4000 };

#define NODES ES_NODES("n1@10.0.0.2", "n0@10.0.0.1", "n2@10.0.0.3")

/* A failure ends the machine, and with it the run. */
#define REQUIRE(got, expected) require((got), (expected), #got, __LINE__)
static void require(long long got, long long expected, const char *what, int line)
{
    if (got == expected)
        return;
    fprintf(stderr, "machine %d, line %d: %s is %lld, expected %lld\n", es_simulated_machine(), line, what,
            got, expected);
    _Exit(1);
}

/* ---- each machine ---- */

static es_answer echo_call(int *self, es_term request, es_from from)
{
    (void)self, (void)from;
    return es_reply(request);
}
ES_SERVER(echo_server, int, .call = echo_call);
ES_SERVICE(shop, ES_START(echo_server), .lease_ms = LEASE_MS, .nodes = NODES);
ES_ENTITIES(carts, .server = &echo_server, .shards = 6, .lease_ms = LEASE_MS, .nodes = NODES);
ES_SUPERVISOR(root, ES_CHILDREN({.id = "shop", ES_START(shop)}, {.id = "carts", ES_START(carts)}));

static es_term print_nothing(es_term arguments)
{
    (void)arguments;
    REQUIRE(es_io_write(""), ES_OK);
    return es_none();
}
ES_EXPORT(test, prints, 0, print_nothing);

static es_pid tree, agents[MACHINES];
static void (*scenario)(void);

static int64_t length_of(es_term list)
{
    const int64_t length = es_list_length(list);
    es_drop(list);
    return length;
}

static void entities_call(void)
{
    for (int key = 0; key < KEYS; key++)
        REQUIRE(es_try_ask(ES_ENTITY("carts", key), hello, TICK_MS, hello), ES_OK);
}

static void connection_fill(void)
{
    const char text[] = "a message that is short, so that their number counts";
    while (es_send_wait(ES_AT(absent, node_of(FROZEN)), text, 1000) == ES_OK) {
    }
    REQUIRE(es_send_wait(ES_AT(absent, node_of(FROZEN)), hello, 0), ES_EBUSY);
}

/* As SIGSTOP: the clock and the other machines go on. */
static void machine_freeze(int64_t time_ms)
{
    const uint64_t until_ns = esi_clock_now_ns() + (uint64_t)(time_ms * ESI_NS_PER_MS);
    while (esi_clock_now_ns() < until_ns)
        esi_sim_clock_advance_to(esi_sim_turn(until_ns));
}

static void agent_main(void)
{
    es_term from, group;
    es_pid sender;
    int64_t time_ms;
    REQUIRE(es_pg_join(es_am_pg, all, es_self()), ES_OK);
    REQUIRE(es_global_register(es_simulated_machine(), es_self(), NULL), ES_OK);
    entities_call(); /* so that each host knows this node as a caller */
    for (;;)
        es_receive {
            es_case(ES_TUPLE(freeze, &time_ms))
                machine_freeze(time_ms);
            es_case(flood)
                connection_fill();
            es_case_call(from, ES_TUPLE(count, &group))
                es_reply_to(from, length_of(es_pg_members(es_am_pg, group)));
            es_case_call(from, hello)
                es_reply_to(from, hello);
            es_case(ES_TUPLE(hello, &sender))
                es_send(sender, es_simulated_machine());
            es_case(ES_ANY) {
            }
        }
}

static void machine_main(void *shared)
{
    const int me = es_simulated_machine();
    const es_join_options options = {.cookie = "secret", .insecure_cleartext = true, .ticktime_ms = TICK_MS};
    (void)shared;
    REQUIRE(es_node_join(name_of(me), &options), ES_OK);
    tree = es_start(&root, 0);
    es_sleep(10 * LEASE_MS);
    es_spawn_opt(ES_WITH(.name = "agent"), agent_main);
    es_sleep(me == HERE ? 10 * LEASE_MS : ES_INFINITY);
    for (int i = 0; i < MACHINES; i++)
        agents[i] = es_global_whereis(i);
    REQUIRE(length_of(es_pg_members(es_am_pg, all)), MACHINES);
    scenario();
}

/* ---- helpers of the first machine ---- */

static void peer_freeze(int64_t time_ms)
{
    es_send(agents[FROZEN], ES_TUPLE(freeze, time_ms));
    es_sleep(10);
    es_send(agents[HEALTHY], flood);
    connection_fill();
    es_sleep(5 * LEASE_MS); /* its shards move */
}

static int64_t members_at(int machine, es_atom group)
{
    int64_t members = -1;
    REQUIRE(es_try_ask(agents[machine], ES_TUPLE(count, group), TICK_MS, &members), ES_OK);
    return members;
}

static void idles(void)
{
    es_sleep(ES_INFINITY);
}

static int64_t ms_since(int64_t start_ns)
{
    return (es_now_ns() - start_ns) / ESI_NS_PER_MS;
}

static void rpc_succeeds(es_atom module, es_atom function)
{
    es_term result = es_none();
    REQUIRE(es_rpc(node_of(HEALTHY), module, function, ES_NIL, ES_INFINITY, &result), ES_OK);
    es_drop(result);
}

/* Takes the answers to {hello, Self}, and returns a bit for each machine. */
static int answers_take(void)
{
    for (int machines = 0, machine;;)
        es_receive {
            es_case(&machine)
                machines |= 1 << machine;
            es_after(AT_ONCE_MS / 4)
                return machines;
        }
}

/* ---- the calls that do not need the frozen node ---- */

static void calls_of_pg(void)
{
    REQUIRE(es_pg_start(second), ES_OK);
    REQUIRE(es_pg_join(second, red, es_self()), ES_OK);
    REQUIRE(es_pg_join(es_am_pg, red, es_self()), ES_OK);
    REQUIRE(length_of(es_pg_local_members(es_am_pg, red)), 1);
    REQUIRE(es_pg_send(es_am_pg, red, hello, ES_INFINITY), 1);
    REQUIRE(es_pg_leave(es_am_pg, red, es_self()), ES_OK);
    REQUIRE(length_of(es_pg_members(es_am_pg, all)), MACHINES);
}

static void calls_of_a_group_with_a_frozen_member(void)
{
    REQUIRE(es_pg_send(es_am_pg, all, ES_TUPLE(hello, es_self()), 0), ES_ETIMEOUT);
    REQUIRE(strstr(es_last_detail(), name_of(FROZEN)) != NULL, true);
    REQUIRE(answers_take(), 1 << HERE | 1 << HEALTHY);
}

/* A registration needs all nodes. While it waits, the names can be read. */
static void calls_of_global(void)
{
    REQUIRE(es_global_register(red, es_self(), &(es_global_options){.timeout_ms = 100}), ES_ETIMEOUT);
    for (int i = 0; i < MACHINES; i++)
        REQUIRE(es_pid_equal(es_global_whereis(i), agents[i]), true);
    REQUIRE(es_global_sync(ES_INFINITY), ES_OK);
}

static void calls_of_nodes(void)
{
    const char *const names[] = {"n1@10.0.0.2", "n2@10.0.0.3", NULL};
    REQUIRE(es_atom_equal(es_node_name(), node_of(HERE)), true);
    REQUIRE((long long)es_nodes(NULL, 0), MACHINES - 1);
    REQUIRE((long long)es_hidden_nodes(NULL, 0), 0);
    REQUIRE(es_node_join(name_of(HERE), &(es_join_options){.cookie = "secret"}), ES_EEXIST);
    REQUIRE(es_discover(&(es_discovery){.nodes = names}), ES_OK);
    REQUIRE(es_global_sync(ES_INFINITY), ES_OK);
    REQUIRE(es_discover(NULL), ES_OK);
    REQUIRE(es_ready(true), ES_OK);
    es_admit_node(node_of(FROZEN));
}

/* None of these waits even for the frozen node. */
static void calls_of_monitors(void)
{
    REQUIRE(es_monitor_nodes(true), ES_OK);
    for (int i = HEALTHY; i <= FROZEN; i++) {
        REQUIRE(es_monitor_node(node_of(i), true), ES_OK);
        REQUIRE(es_monitor_node(node_of(i), false), ES_OK);
        es_demonitor(es_monitor(agents[i]), ES_DEMONITOR_FLUSH);
        es_demonitor(es_monitor(ES_AT(agent, node_of(i))), ES_DEMONITOR_FLUSH);
        REQUIRE(es_link(agents[i]), ES_OK);
        es_unlink(agents[i]);
        REQUIRE(es_send_exit(agents[i], es_am_normal), ES_OK);
        REQUIRE(es_reply_to(es_lend(ES_TUPLE(agents[i], hello)), hello), ES_OK);
    }
    REQUIRE(es_monitor_nodes(false), ES_OK);
}

static void calls_of_messages(void)
{
    es_term answer = es_none();
    REQUIRE(es_send(agents[HEALTHY], ES_TUPLE(hello, es_self())), ES_OK);
    REQUIRE(es_send_wait(ES_AT(agent, node_of(HEALTHY)), nothing, ES_INFINITY), ES_OK);
    REQUIRE(answers_take(), 1 << HEALTHY);
    REQUIRE(es_try_ask(agents[HEALTHY], hello, ES_INFINITY, hello), ES_OK);
    REQUIRE(es_receive_response(es_send_request(agents[HEALTHY], hello), ES_INFINITY, &answer), ES_OK);
    answer = es_multi_call(ES_LIST(node_of(HERE), node_of(HEALTHY)), agent, hello, ES_INFINITY);
    REQUIRE(es_list_length(es_tuple_get(answer, 0)), 2);
}

static void calls_of_several_nodes_with_a_timeout(void)
{
    const es_term both =
        es_multi_call(ES_LIST(node_of(FROZEN), node_of(HEALTHY)), agent, hello, AT_ONCE_MS / 2);
    REQUIRE(es_match(both, ES_TUPLE(ES_LIST(ES_TUPLE(node_of(HEALTHY), hello)), ES_LIST(node_of(FROZEN)))),
            true);
}

/* The server first gets requests that the frozen node has made. */
static void calls_of_rpc(void)
{
    const es_name server = ES_AT(rex, node_of(HEALTHY));
    es_pid pid;
    es_send(server, ES_TUPLE(agents[FROZEN], features_request));
    es_send(server, ES_TUPLE(agents[FROZEN], ES_TUPLE(sbcast, agent, nothing)));
    es_send(server, ES_TUPLE(agents[FROZEN], ES_TUPLE(sbcast, absent, nothing)));
    rpc_succeeds(erlang, node);
    REQUIRE(es_spawn_at(node_of(HEALTHY), erlang, node, ES_NIL, &pid), ES_OK);
    es_trap_exit(true);
    REQUIRE(es_spawn_link_at(node_of(HEALTHY), erlang, node, ES_NIL, &pid), ES_OK);
}

static void calls_of_io(void)
{
    es_send(user, ES_TUPLE(io_request, agents[FROZEN], hello, ES_TUPLE(put_chars, "")));
    rpc_succeeds(test, prints);
}

static void calls_of_services(void)
{
    REQUIRE(es_atom_equal(es_service_node("shop"), node_of(HEALTHY)), true);
    REQUIRE(es_pid_is_none(es_service_whereis("shop")), false);
    REQUIRE(es_service_number("shop"), ES_ECLOSED);
    REQUIRE(es_service_is_moving("shop"), false);
    REQUIRE(es_try_ask(ES_SERVICE_NAME("shop"), hello, ES_INFINITY, hello), ES_OK);
    REQUIRE(es_cast(ES_SERVICE_NAME("shop"), nothing), ES_OK);
}

static void calls_of_entities(void)
{
    entities_call();
    for (int key = 0; key < KEYS; key++)
        REQUIRE(es_cast(ES_ENTITY("carts", key), nothing), ES_OK);
}

static void calls_of_registries(void)
{
    REQUIRE(es_registry_register(topics, red), ES_OK);
    REQUIRE(es_pid_equal(es_registry_whereis(topics, red), es_self()), true);
    REQUIRE(es_registry_join(topics, green, nothing), ES_OK);
    REQUIRE(es_registry_send(topics, green, hello), 1);
}

static void calls_of_observer(void)
{
    rpc_succeeds(erlang, nodes);
    rpc_succeeds(erlang, processes);
    rpc_succeeds(erlang, memory);
    rpc_succeeds(observer_backend, sys_info);
    rpc_succeeds(engset, services);
}

/* The other queries wait on a thread of their own, which a simulated world lacks. */
static void calls_of_queries(void)
{
    static struct esi_watcher watcher;
    const char *const names[] = {"nodes", "tables", "sockets", "crashes", "log"};
    for (size_t i = 0; i < sizeof names / sizeof *names; i++) {
        struct esi_etf_writer request = {0};
        esi_etf_write(&request, NULL, (struct esi_etf_item){.kind = ESI_ETF_MAP});
        esi_etf_write(&request, "query",
                      (struct esi_etf_item){ESI_ETF_TEXT, (int64_t)strlen(names[i]), names[i]});
        esi_etf_write_end(&request);
        const struct esi_etf_packet reply = esi_query_run(&watcher, request.packet, esi_queries_dispatch);
        REQUIRE(memchr(reply.bytes, 't', 2) != NULL, true); /* the tag of a map; an error is a binary */
        free(reply.bytes);
        free(request.packet.bytes);
    }
}

static void calls_of_leaving(void)
{
    REQUIRE(es_disconnect_node(node_of(FROZEN)), ES_OK);
    REQUIRE(es_node_leave(AT_ONCE_MS / 2), ES_ETIMEOUT);
    REQUIRE(es_pid_is_none(es_global_whereis(HERE)), true);
}

#define CALLS(name)            \
    {                          \
#name, calls_of_##name \
    }
static const struct {
    const char *name;
    void (*run)(void);
} calls[] = {
    CALLS(pg),
    CALLS(a_group_with_a_frozen_member),
    CALLS(nodes),
    CALLS(global),
    CALLS(monitors),
    CALLS(messages),
    CALLS(several_nodes_with_a_timeout),
    CALLS(services),
    CALLS(entities),
    CALLS(registries),
    CALLS(observer),
    CALLS(queries),
    CALLS(io),
    CALLS(rpc),
    CALLS(leaving),
};

static void calls_run(es_term index)
{
    int64_t i = 0;
    es_get_int64(index, &i);
    calls[i].run();
}

/* ---- the tests ---- */

#define SCENARIO(name)                                                                 \
    static void name(void);                                                            \
    TEST(test_##name)                                                                  \
    {                                                                                  \
        scenario = name;                                                               \
        for (uint64_t seed = test_seed_or(1); seed <= test_seed_or(2); seed++) {       \
            const es_simulation how = {.seed = seed, .settle_ms = ES_INFINITY};        \
            assert_int_equal(es_simulate_cluster(MACHINES, machine_main, 0, &how), 0); \
        }                                                                              \
    }                                                                                  \
    static void name(void)

SCENARIO(calls_that_do_not_need_the_frozen_node_answer_at_once)
{
    int failures = 0;
    peer_freeze(THAW_MS);
    for (size_t i = 0; i < sizeof calls / sizeof *calls; i++) {
        es_ref monitor;
        bool has_returned = false;
        es_spawn_opt(ES_WITH(.monitor = &monitor), calls_run, i);
        es_receive {
            es_case(ES_TUPLE(es_am_DOWN, monitor, ES_ANY, ES_ANY, es_am_normal))
                has_returned = true;
            es_after(AT_ONCE_MS) {
            }
        }
        if (!has_returned)
            fprintf(stderr, "the calls of %s have not returned\n", calls[i].name);
        failures += !has_returned;
    }
    REQUIRE(failures, 0);
}

/* The host waits for a second for the nodes that have called it. If it takes three, it is killed. */
SCENARIO(entities_stop_in_order_beside_a_frozen_caller)
{
    peer_freeze(THAW_MS);
    const int64_t start_ns = es_now_ns();
    REQUIRE(es_stop_process(tree, es_am_shutdown, TICK_MS), ES_OK);
    REQUIRE(ms_since(start_ns) < 3000, true);
}

SCENARIO(a_thawed_node_gets_the_net_changes_of_groups)
{
    es_info scope, connection, scope_before, connection_before;
    const es_pid leaves = es_spawn(idles), stays = es_spawn(idles);
    REQUIRE(es_pg_join(es_am_pg, red, leaves), ES_OK);
    REQUIRE(es_pg_join(es_am_pg, all, stays), ES_OK);
    peer_freeze(THAW_MS);
    es_send_exit(leaves, es_am_kill);
    REQUIRE(es_pg_leave(es_am_pg, all, stays), ES_OK);
    REQUIRE(es_pg_join(es_am_pg, all, stays), ES_OK);
    REQUIRE(es_pg_join(es_am_pg, green, stays), ES_OK);
    REQUIRE(es_pg_join(es_am_pg, green, stays), ES_OK);
    es_process_info(es_whereis(es_am_pg), &scope_before);
    es_process_info(esi_conn_table_find(node_of(FROZEN)), &connection_before);
    for (int i = 0; i < VISITORS; i++) {
        REQUIRE(es_pg_join(es_am_pg, i, stays), ES_OK);
        REQUIRE(es_pg_leave(es_am_pg, i, stays), ES_OK);
    }
    es_process_info(es_whereis(es_am_pg), &scope);
    es_process_info(esi_conn_table_find(node_of(FROZEN)), &connection);
    REQUIRE(scope.memory_bytes <= scope_before.memory_bytes + VISITORS, true);
    REQUIRE(connection.messages < connection_before.messages + VISITORS / 10, true);
    es_sleep(THAW_MS);
    REQUIRE(es_pg_join(es_am_pg, green, stays), ES_OK);
    es_sleep(AT_ONCE_MS);
    for (int i = 0; i < MACHINES; i++) {
        REQUIRE(members_at(i, red), 0);
        REQUIRE(members_at(i, green), 3);
        REQUIRE(members_at(i, all), MACHINES + 1);
    }
}

SCENARIO(a_node_that_is_lost_and_returns_gets_all_members)
{
    peer_freeze(2 * TICK_MS);
    REQUIRE(es_pg_join(es_am_pg, red, es_self()), ES_OK);
    es_sleep(3 * TICK_MS / 2);
    REQUIRE(length_of(es_pg_members(es_am_pg, all)), MACHINES - 1);
    REQUIRE(es_pid_is_none(es_global_whereis(FROZEN)), true);
    es_sleep(TICK_MS);
    for (int i = 0; i < MACHINES; i++) {
        REQUIRE(members_at(i, red), 1);
        REQUIRE(members_at(i, all), MACHINES);
    }
}

static void sends_to_all(es_term receiver)
{
    REQUIRE(es_pg_send(es_am_pg, all, ES_TUPLE(hello, receiver), ES_INFINITY), MACHINES);
}

SCENARIO(a_send_to_a_group_reaches_the_others_while_it_waits_for_one_node)
{
    peer_freeze(THAW_MS);
    const int64_t start_ns = es_now_ns();
    REQUIRE(es_pg_send(es_am_pg, all, nothing, 1000), ES_ETIMEOUT);
    REQUIRE(ms_since(start_ns) / 1000, 1);
    es_spawn(sends_to_all, es_self());
    REQUIRE(answers_take(), 1 << HERE | 1 << HEALTHY);
    es_sleep(THAW_MS);
    REQUIRE(answers_take(), 1 << FROZEN);
}

int main(void)
{
    if (!test_seed_or(0))
        be_quiet();
    return run_all_tests(NULL, NULL);
}
