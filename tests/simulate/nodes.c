/* nodes.c - proves what the nodes of a cluster promise one another, over a network that fails. Each simulated
 * machine is a node. */
#include <engset.h>
#include <engset/cluster.h>
#include <engset/simulate.h>
#include <stdlib.h>
#include <string.h>
#include "case.h"
#include "cluster/epmd/client.h"
#include "cluster/conn/connection_table.h"
#include "joined.h"
#include "process_memory.h"
#include "quiet.h"
#include "rounds.h"

ES_ATOMS(ask, told, server, net_sup);

enum { MACHINES = 3, MACHINES_MAX = 5, PAIRS = 64 };

static int machines; /* of this run */

/* What the machines have in common. */
struct world {
    const char *wrong; /* a literal, which has the same address in all */
    int answers;
    struct {
        bool has_begun, is_linked, has_ended;
    } ends[PAIRS][2]; /* of a link */
    int pairs;
};

static bool nothing_is_wrong(void *shared)
{
    const struct world *w = shared;
    if (w->wrong)
        fprintf(stderr, "%s\n", w->wrong);
    return !w->wrong;
}

static int run_on(int count, void (*first)(void *), es_simulation how)
{
    machines = count;
    how.holds = nothing_is_wrong;
    return es_simulate_cluster(count, first, sizeof(struct world), &how);
}

static int run(void (*first)(void *), es_simulation how)
{
    return run_on(MACHINES, first, how);
}

/* ---- messages, calls and monitors ---- */

static void serves(es_term unused)
{
    es_term from;
    int64_t number;
    (void)unused;
    for (;;)
        es_receive
            es_case_call(from, ES_TUPLE(ask, &number))
                es_reply_to(from, number);
}

static void keeps_a_server(void)
{
    for (;;) {
        es_ref ref;
        if (es_pid_is_none(es_spawn_opt(ES_WITH(.name = "server", .monitor = &ref), serves, server))) {
            es_sleep(10);
            continue;
        }
        es_receive
            es_case(ES_TUPLE(es_am_DOWN, ref, ES_ANY, ES_ANY, ES_ANY)) {
            }
    }
}

/* Calls the servers of the other machines until each question has its answer. */
static void calls_each_server(void *shared)
{
    struct world *w = shared;
    join();
    if (es_simulated_machine() > 0)
        keeps_a_server();
    for (int i = 0; i < 100; i++) {
        int machine = 1 + i % (machines - 1);
        int64_t number;
        es_term answer = es_none();
        while (es_try_call(ES_AT(server, node_of(machine)), ES_TUPLE(ask, i), 2000, &answer) != ES_OK) {
            es_drop(answer);
            answer = es_none();
            es_sleep(100);
        }
        if (!es_get_int64(answer, &number) || number != i)
            w->wrong = "an answer belongs to another question";
        es_drop(answer);
        w->answers++;
    }
    es_receive {
        es_case(ES_ANY)
            w->wrong = "a late answer or DOWN is in the mailbox";
        es_after(5000) {
        }
    }
}

TEST(test_calls_reach_other_nodes)
{
    for (uint64_t seed = test_seed_or(1); seed <= test_seed_or((uint64_t)rounds(500)); seed++)
        assert_int_equal(run(calls_each_server, (es_simulation){.seed = seed, .faults = ES_FAULTS_ORDER}), 0);
}

TEST(test_calls_reach_other_nodes_over_a_network_that_fails)
{
    for (uint64_t seed = test_seed_or(1); seed <= test_seed_or((uint64_t)rounds(2000)); seed++)
        assert_int_equal(
            run_on(MACHINES_MAX, calls_each_server,
                   (es_simulation){.seed = seed,
                                   .faults = ES_FAULTS_ORDER | ES_FAULT_PARTITION | ES_FAULT_CUT |
                                             ES_FAULT_SHORT_IO | ES_FAULT_DELAY | ES_FAULT_REFUSE,
                                   .faults_from_ms = 100,
                                   .faults_ms = 60000}),
            0);
}

/* ---- two nodes that call each other ---- */

enum { MEETINGS = 20, MEETING_MS = 10000 };

/* Machines 0 and 1 send each other a message in the same millisecond, when they are not connected. */
static void meet_at_once(void *shared)
{
    struct world *w = shared;
    const int me = es_simulated_machine();
    int64_t number;
    es_atom node;
    join();
    if (me > 1 || es_register(server, es_self()) != ES_OK)
        return;
    for (int i = 1; i <= MEETINGS; i++) {
        const int64_t at_ms = (i + 1) * MEETING_MS; /* the clock begins at 1 s */
        es_sleep(at_ms - MEETING_MS / 2 - es_now_ns() / 1000000);
        es_disconnect_node(node_of(1 - me));
        es_sleep(at_ms - es_now_ns() / 1000000);
        es_send(ES_AT(server, node_of(1 - me)), ES_TUPLE(told, i));
        es_receive {
            es_case(ES_TUPLE(told, &number))
                w->answers += number == i;
            es_after(MEETING_MS / 3)
                w->wrong = "a message is lost when two nodes call each other";
        }
        if (es_nodes(&node, 1) != 1 || !es_is(es_from_atom(node), node_of(1 - me)))
            w->wrong = "two nodes that call each other have not one connection";
    }
    es_sleep(MEETING_MS); /* the other one may still look */
}

CASE(two_nodes_that_call_each_other_have_one_connection, 1000 / MEETINGS, "DST-23")
{
    for (uint64_t seed = test_seed_or(1); seed <= test_seed_or((uint64_t)rounds(1000 / MEETINGS)); seed++)
        assert_int_equal(run(meet_at_once, (es_simulation){.seed = seed, .faults = ES_FAULTS_ORDER}), 0);
}

/* ---- processes that are killed ---- */

/* Does the call succeed within some tries? */
static bool is_reached(int machine)
{
    for (int i = 0; i < 20; i++) {
        es_term answer = es_none();
        es_err error = es_try_call(ES_AT(server, node_of(machine)), ES_TUPLE(ask, i), 2000, &answer);
        es_drop(answer);
        if (error == ES_OK)
            return true;
        es_sleep(100);
    }
    return false;
}

static void kills_its_carrier(void *shared)
{
    struct world *w = shared;
    join();
    if (es_simulated_machine() > 0)
        keeps_a_server();
    for (int i = 0; i < 5; i++) {
        if (!is_reached(1))
            w->wrong = "the node cannot be reached again";
        es_ref ref = es_monitor(ES_AT(server, node_of(1)));
        es_send_exit(esi_conn_table_find(node_of(1)), es_am_kill);
        es_receive {
            es_case(
                ES_TUPLE(es_am_DOWN, ref, es_am_process, ES_TUPLE(server, node_of(1)), es_am_noconnection)) {
            }
            es_after(20000)
                w->wrong = "a monitor was not told `noconnection`";
        }
    }
}

/* Machine 1 loses the processes that answer, accept and register, one after the other. */
static void loses_its_helpers(void *shared)
{
    struct world *w = shared;
    join();
    es_pid pids[64];
    for (int i = 2; es_simulated_machine() == 1 && i < 10; i++) {
        es_sleep(1000);
        int64_t count = es_processes(pids, 64);
        for (int64_t j = 0; j < count; j++)
            if (!es_pid_equal(pids[j], es_self()) && !es_pid_equal(pids[j], es_whereis(net_sup)) &&
                j % 8 == i % 8)
                es_send_exit(pids[j], es_am_kill);
    }
    if (es_simulated_machine() > 0)
        keeps_a_server();
    es_sleep(15000);
    if (!is_reached(1))
        w->wrong = "the node cannot be reached after one of its processes was killed";
}

TEST(test_a_node_starts_its_processes_again)
{
    for (uint64_t seed = test_seed_or(1); seed <= test_seed_or((uint64_t)rounds(200)); seed++)
        assert_int_equal(run(loses_its_helpers, (es_simulation){.seed = seed, .faults = ES_FAULTS_ORDER}), 0);
}

TEST(test_a_node_is_reached_again_after_its_carrier_was_killed)
{
    for (uint64_t seed = test_seed_or(1); seed <= test_seed_or((uint64_t)rounds(200)); seed++)
        assert_int_equal(run(kills_its_carrier, (es_simulation){.seed = seed, .faults = ES_FAULTS_ORDER}), 0);
}

/* ---- links ---- */

static struct world *world;

static void ends(void *flag)
{
    *(bool *)flag = true;
}

/* One end of a link: waits for the other one, or for its time. */
static void one_end(int pair, int side, int64_t life_ms)
{
    if (es_own(&world->ends[pair][side].has_ended, ends) != ES_OK)
        es_exit(told);
    world->ends[pair][side].has_begun = true;
    es_sleep(life_ms);
    es_exit(told);
}

/* [Pair, LifeMs] */
static es_term other_end(es_term arguments)
{
    int64_t pair = 0, life_ms = 0;
    es_pid other;
    if (!es_match(arguments, ES_LIST(&pair, &life_ms)))
        return es_none();
    es_receive
        es_case(ES_TUPLE(ask, &other))
            es_send(other, told); /* so it knows that the link is there */
    one_end((int)pair, 1, life_ms);
    return es_none();
}
ES_EXPORT(test, other_end, 2, other_end);

static void links(es_term about)
{
    int64_t pair = 0;
    es_pid other;
    es_get_int64(about, &pair);
    int64_t life_ms = (int64_t)(es_random() % 20000), here_ms = pair % 4 < 2 ? life_ms : ES_INFINITY,
            there_ms = pair % 4 < 2 ? ES_INFINITY : life_ms; /* one of them ends by itself */
    es_atom test = {0}, function = {0};
    if (es_atom_make("test", 4, &test) != ES_OK || es_atom_make("other_end", 9, &function) != ES_OK)
        abort();
    if (es_spawn_at(node_of(1 + (int)pair % (machines - 1)), test, function, ES_LIST(pair, there_ms),
                    &other) != ES_OK ||
        es_link(other) != ES_OK)
        return;
    es_send(other, ES_TUPLE(ask, es_self()));
    es_receive {
        es_case(told)
            world->ends[pair][0].is_linked = true;
        es_after(10000)
            return;
    }
    one_end((int)pair, 0, here_ms);
}

/* Each process of a link has ended some time after the other one, or after the loss of the connection. */
static void links_to_other_nodes(void *shared)
{
    world = shared;
    join();
    if (es_simulated_machine() > 0)
        es_sleep(ES_INFINITY);
    for (int i = 0; i < PAIRS; i++) {
        es_spawn(links, i);
        es_sleep(100);
    }
    es_sleep(60000);
    for (int i = 0; i < PAIRS; i++) {
        world->pairs += world->ends[i][0].is_linked;
        for (int side = 0; side < 2; side++)
            if (world->ends[i][0].is_linked && world->ends[i][side].has_begun &&
                !world->ends[i][side].has_ended)
                world->wrong = "one end of a link has outlived the other one";
    }
    if (world->pairs == 0)
        world->wrong = "no link was made";
}

TEST(test_both_ends_of_a_link_end)
{
    for (uint64_t seed = test_seed_or(1); seed <= test_seed_or((uint64_t)rounds(2000)); seed++)
        assert_int_equal(run_on(MACHINES_MAX, links_to_other_nodes,
                                (es_simulation){.seed = seed,
                                                .faults = ES_FAULTS_ORDER | ES_FAULT_PARTITION | ES_FAULT_CUT,
                                                .faults_from_ms = 1000,
                                                .faults_ms = 20000}),
                         0);
}

/* The processes of both nodes crash, are killed and have no memory. */
TEST(test_both_ends_of_a_link_end_whatever_else_fails)
{
    for (uint64_t seed = test_seed_or(1); seed <= test_seed_or((uint64_t)rounds(4000)); seed++)
        assert_int_equal(
            run(links_to_other_nodes, (es_simulation){.seed = seed,
                                                      .faults = ES_FAULTS_ORDER | ES_FAULTS_PROCESSES |
                                                                ES_FAULT_PARTITION | ES_FAULT_CUT,
                                                      .faults_from_ms = 1000,
                                                      .faults_ms = 20000}),
            0);
}

/* ---- a connection on which nothing happens ---- */

static void has_a_quiet_connection(void *shared)
{
    enum { BYTES_MAX = 65536 };
    static char text[200000];
    struct world *w = shared;
    join();
    if (es_simulated_machine() > 1)
        return;
    if (es_simulated_machine() == 1)
        keeps_a_server();
    int64_t before = memory_of_processes();
    es_send(ES_AT(server, node_of(1)), es_bytes(text, sizeof text));
    es_sleep(20000); /* several ticks */
    if (es_nodes(NULL, 0) != 1 || memory_of_processes() - before > BYTES_MAX)
        w->wrong = "an idle connection has more than 64 KiB";
}

TEST(test_an_idle_connection_has_little_memory)
{
    assert_int_equal(run(has_a_quiet_connection, (es_simulation){.seed = 1}), 0);
}

/* ---- processes that are started and linked at once ---- */

static es_term ends_with(es_term arguments)
{
    es_term reason = es_none();
    es_match(arguments, ES_LIST(&reason));
    esi_exit(reason);
}
ES_EXPORT(test, ends_with, 1, ends_with);

/* Starts a process there, and returns whether it ended with `reason`. */
static bool is_told(es_atom node, es_atom reason)
{
    es_atom test = {0}, function = {0};
    es_pid pid;
    bool is_right = es_atom_make("test", 4, &test) == ES_OK &&
                    es_atom_make("ends_with", 9, &function) == ES_OK &&
                    es_spawn_link_at(node, test, function, ES_LIST(told), &pid) == ES_OK;
    if (is_right)
        es_receive {
            es_case(ES_TUPLE(es_am_EXIT, pid, reason)) {
            }
            es_after(20000)
                is_right = false;
        }
    return is_right;
}

static void starts_linked_processes(void *shared)
{
    struct world *w = shared;
    es_atom absent = {0};
    join();
    if (es_simulated_machine() > 0)
        es_sleep(ES_INFINITY);
    es_sleep(1000);
    es_trap_exit(true);
    if (!is_told(node_of(1), told))
        w->wrong = "a process of another node has not ended with its reason";
    if (es_atom_make("absent@10.0.0.2", 15, &absent) != ES_OK || !is_told(absent, es_am_noconnection))
        w->wrong = "a node that does not exist has not ended its process";
}

CASE(a_process_of_another_node_is_linked_from_its_beginning, 200, "DST-07")
{
    for (uint64_t seed = test_seed_or(1); seed <= test_seed_or((uint64_t)rounds(200)); seed++)
        assert_int_equal(
            run(starts_linked_processes, (es_simulation){.seed = seed, .faults = ES_FAULTS_ORDER}), 0);
}

/* ---- nodes that search for one another ---- */

static void searches(void *shared)
{
    static const char *const nodes[] = {"n0@10.0.0.1", "n1@10.0.0.2", "n2@10.0.0.3", "absent@10.0.0.3", NULL};
    struct world *w = shared;
    join();
    if (es_discover(&(es_discovery){.nodes = nodes, .pause_most_ms = 4000}) != ES_OK)
        w->wrong = "the search has not begun";
    es_sleep(100000);
    if (es_nodes(NULL, 0) != MACHINES - 1)
        w->wrong = "a node was not found again after the network had failed";
    es_sleep(1000); /* the others look, too */
}

TEST(test_nodes_that_search_for_one_another_are_connected_again)
{
    for (uint64_t seed = test_seed_or(1); seed <= test_seed_or((uint64_t)rounds(1000)); seed++)
        assert_int_equal(
            run(searches, (es_simulation){.seed = seed,
                                          .faults = ES_FAULTS_ORDER | ES_FAULT_PARTITION | ES_FAULT_CUT,
                                          .faults_from_ms = 1000,
                                          .faults_ms = 20000}),
            0);
}

typedef struct {
    int64_t number;
    char text[8];
} note;
ES_STRUCT(note, number, text);

static void gives_a_struct(void *shared)
{
    struct world *w = shared;
    es_pid taker;
    join();
    if (es_simulated_machine() == 1) {
        es_sleep(1000);
        es_send(ES_AT(server, node_of(0)), es_self());
        es_receive
            es_case_struct(note, got)
                w->answers = got->number == 42 && strcmp(got->text, "far") == 0;
    }
    if (es_simulated_machine() > 0 || es_register(server, es_self()) != ES_OK)
        es_sleep(ES_INFINITY);
    es_receive
        es_case(&taker) {
            note *given = es_new(note);
            *given = (note){42, "far"};
            es_give(taker, given);
        }
    es_sleep(1000);
    if (!w->answers)
        w->wrong = "the struct has not arrived";
}

TEST(test_a_struct_is_given_to_a_process_of_another_node)
{
    assert_int_equal(run(gives_a_struct, (es_simulation){.seed = 1}), 0);
}

/* ---- nodes that leave ---- */

static void sends_and_leaves(void *shared)
{
    struct world *w = shared;
    join();
    if (es_simulated_machine() == 1) {
        if (es_register(server, es_self()) != ES_OK)
            abort();
        es_receive
            es_case(told)
                w->answers++;
    }
    if (es_simulated_machine() > 0)
        es_sleep(ES_INFINITY);
    es_sleep(1000);
    es_send(ES_AT(server, node_of(1)), told); /* there is no connection yet */
    if (es_node_leave(5000) != ES_OK)
        w->wrong = "the node has not left in time";
    es_sleep(1000);
    if (!w->answers)
        w->wrong = "what was sent before the node left is lost";
}

TEST(test_what_was_sent_goes_before_the_node_leaves)
{
    for (uint64_t seed = test_seed_or(1); seed <= test_seed_or((uint64_t)rounds(500)); seed++)
        assert_int_equal(run(sends_and_leaves, (es_simulation){.seed = seed, .faults = ES_FAULTS_ORDER}), 0);
}

static void leaves_and_joins(void *shared)
{
    struct world *w = shared;
    join();
    if (es_simulated_machine() > 0)
        keeps_a_server();
    es_sleep(1000);
    for (int i = 0; i < 5; i++) {
        es_term answer = es_none();
        if (es_monitor_node(node_of(1), true) != ES_OK)
            abort();
        if (es_try_call(ES_AT(server, node_of(1)), ES_TUPLE(ask, i), 5000, &answer) != ES_OK)
            w->wrong = "no answer after a new start";
        es_drop(answer);
        if (es_node_leave(1000) != ES_OK || es_nodes(NULL, 0) != 0)
            w->wrong = "the node has not left";
        es_receive {
            es_case(ES_TUPLE(es_am_nodedown, ES_ANY)) {
            }
            es_after(1000)
                w->wrong = "the loss of the connection was not told";
        }
        if (es_try_call(ES_AT(server, node_of(1)), ES_TUPLE(ask, i), 1000, &answer) != ES_ECLOSED)
            w->wrong = "a call went through after the node had left";
        es_drop(answer);
        join();
    }
}

TEST(test_a_node_leaves_and_joins_again)
{
    for (uint64_t seed = test_seed_or(1); seed <= test_seed_or((uint64_t)rounds(500)); seed++)
        assert_int_equal(run(leaves_and_joins, (es_simulation){.seed = seed, .faults = ES_FAULTS_ORDER}), 0);
}

/* A monitor by name has the node's name at that time. It may end when the node has another one. */
static void monitors_and_leaves(void *shared)
{
    struct world *w = shared;
    join();
    if (es_simulated_machine() > 0)
        es_sleep(ES_INFINITY);
    es_pid pid = es_spawn_opt(ES_WITH(.name = "server"), serves, server);
    es_ref ref = es_monitor(server);
    if (es_node_leave(1000) != ES_OK)
        w->wrong = "the node has not left";
    es_demonitor(ref, ES_DEMONITOR_FLUSH);
    es_info info;
    if (!es_is_alive(pid) || !es_process_info(pid, &info) || info.messages != 0)
        w->wrong = "a local process got a signal for another node";
}

TEST(test_a_monitor_ends_after_its_node_has_left)
{
    assert_int_equal(run(monitors_and_leaves, (es_simulation){.seed = 1}), 0);
}

/* ---- the port mapper ---- */

/* Machine 0 asks the port mapper of machine 1 to register a node there. */
static void registers_elsewhere(void *shared)
{
    static const char request[] = "\0\x12\x78\x10\0\x4d\0\0\x06\0\x06\0\x05other\0\0";
    struct world *w = shared;
    es_address mapper;
    uint8_t answer[6];
    char text[32];
    join();
    es_sleep(1000);
    if (es_simulated_machine() > 0)
        es_sleep(ES_INFINITY);
    snprintf(text, sizeof text, "10.0.0.2:%d", esi_epmd_port());
    int64_t fd = es_address_parse(text, &mapper) == ES_OK ? es_connect(&mapper, ES_INFINITY) : ES_EINVAL;
    if (fd < 0 || es_write((int)fd, request, sizeof request - 1, ES_INFINITY) < 0)
        w->wrong = "the port mapper cannot be reached";
    else if (es_read((int)fd, answer, sizeof answer, ES_INFINITY) > 0)
        w->wrong = "a port mapper has registered a node of another machine";
    w->answers++;
}

TEST(test_a_port_mapper_registers_the_nodes_of_its_machine_alone)
{
    assert_int_equal(run(registers_elsewhere, (es_simulation){.seed = 1}), 0);
}

int main(void)
{
    be_quiet();
    return run_all_tests(NULL, NULL);
}
