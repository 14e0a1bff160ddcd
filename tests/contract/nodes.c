/* nodes.c - proves what can happen to a conversation only between two nodes. Each simulated machine is a
 * node. */
#include <engset.h>
#include <engset/cluster.h>
#include <engset/simulate.h>
#include "../simulate/joined.h"
#include "case.h"
#include "rounds.h"
#include "desk.h"
#include "quiet.h"

ES_ATOMS(clerk, desk, Fill);
ES_ATOM(converse, "$converse");

/* What the machines have in common. */
struct world {
    char client[200], server[200]; /* how each side has ended */
};

static void (*client_does)(void), (*server_does)(void);
static struct {
    const char *client, *server;
} expected;

static desk_server_Open *accepts(void)
{
    es_term from, request;
    desk_server_Open *s = NULL;
    es_receive
        es_case_call(from, &request)
            s = desk_accept(from, request);
    return s;
}

/* Ends with the number of the form, or with the reason of its client. */
static void serves(void)
{
    desk_server_Open *s = accepts();
    desk_server_Open_RECV(s, m)
        ES_ON(Fill)
            es_exit(m.Fill.filled->number);
        ES_ON(Take)
            es_exit(es_am_error);
        ES_ON(Plain)
            es_exit(es_am_error);
        ES_ON(PEER_GONE)
            es_exit(es_peer_reason());
    ES_ON_END
}

static desk_client_Open *connects(void)
{
    return desk_connect(es_lend(ES_TUPLE(clerk, node_of(1))), 5000);
}

static void runs_a_side(void *shared)
{
    struct world *w = shared;
    bool is_client = es_simulated_machine() == 0;
    es_term reason;
    es_ref ref;
    join();
    es_sleep(is_client ? 1000 : 0); /* simulated time: the server is there then */
    es_spawn_opt(ES_WITH(.name = "clerk", .monitor = &ref), is_client ? client_does : server_does);
    es_receive
        es_case(ES_TUPLE(es_am_DOWN, ref, ES_ANY, ES_ANY, &reason))
            es_print(is_client ? w->client : w->server, sizeof w->client, reason);
    es_sleep(is_client ? 1000 : ES_INFINITY);
    if (strcmp(w->client, expected.client) != 0 || strcmp(w->server, expected.server) != 0) {
        fprintf(stderr, "the client has ended with %s, and the server with %s\n", w->client, w->server);
        es_exit(es_am_error);
    }
}

static void assert_both_end(void (*client_side)(void), void (*server_side)(void), const char *client,
                            const char *server)
{
    client_does = client_side;
    server_does = server_side;
    expected.client = client;
    expected.server = server;
    for (es_simulation how = {.seed = test_seed_or(1)}; how.seed <= test_seed_or(3); how.seed++)
        assert_int_equal(es_simulate_cluster(2, runs_a_side, sizeof(struct world), &how), 0);
}

static void assert_ends(void (*does)(void), const char *client, const char *server)
{
    assert_both_end(does, serves, client, server);
}

/* Ends with the number of monitors that its relay has. */
static void accepts_and_counts(void)
{
    es_pid all[200];
    es_info info;
    desk_server_Open *s = accepts();
    int64_t monitors = -1;
    for (int64_t i = es_processes(all, 200); i-- > 0;)
        if (es_process_info(all[i], &info) && es_pid_equal(info.parent, es_self()))
            monitors = info.monitors;
    desk_server_Open_close(s);
    es_exit(monitors);
}

static void closes_later(void)
{
    desk_client_Open *s = connects();
    es_sleep(100);
    desk_client_Open_close(s);
}

/* A client may end as soon as it has the answer. A monitor that is made later gets `noproc`. */
CASE(the_client_is_monitored_when_the_server_has_answered, 1, "")
{
    assert_both_end(closes_later, accepts_and_counts, "normal", "1");
}

static void sends_an_endpoint(void)
{
    tcp_client_Ready *line;
    tcp_server_Ready *other;
    tcp_new(&line, &other);
    desk_client_Open_send_Take(connects(), line);
    tcp_server_Ready_close(other);
}

CASE(an_endpoint_is_refused_and_both_sides_get_the_reason, 1, "")
{
    const char *reason = "{protocol,desk,'Open',['Take','Fill','Plain'],endpoint_to_another_node}";
    assert_ends(sends_an_endpoint, reason, reason);
}

/* Begins as an Erlang process does, and then sends a name that the contract has in another spelling. */
static void sends_an_unknown_message(void)
{
    const struct es_contract_level *level = &desk_contract_.levels[0];
    es_ref conversation = es_make_ref();
    es_pid server = ES_NO_PID;
    es_term reason;
    es_ask(ES_AT(clerk, node_of(1)),
           ES_TUPLE(converse, es_self(), conversation, "desk",
                    ES_LIST(ES_TUPLE("desk", level->version, level->hash))),
           5000, ES_TUPLE(es_am_ok, 1, &server));
    es_ref ref = es_monitor(server);
    es_send(server, ES_TUPLE(desk, conversation, Fill));
    es_receive
        es_case(ES_TUPLE(es_am_DOWN, ref, ES_ANY, ES_ANY, &reason))
            es_exit(reason);
}

CASE(an_unknown_message_is_named_to_both_sides, 1, "")
{
    const char *reason = "{protocol,desk,'Open',['Take','Fill','Plain'],'Fill'}";
    assert_ends(sends_an_unknown_message, reason, reason);
}

static void loses_the_connection(void)
{
    desk_client_Open *s = connects();
    es_disconnect_node(node_of(1));
    es_sleep(100);
    desk_client_Open_close(s);
}

CASE(a_lost_connection_is_a_peer_that_is_gone, 1, "")
{
    assert_ends(loses_the_connection, "normal", "noconnection");
}

int main(void)
{
    be_quiet();
    return run_all_tests(NULL, NULL);
}
