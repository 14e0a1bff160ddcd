/* surroundings_node.c - a hidden node for surroundings.py, which calls the nodes that its input names.
 *
 *     surroundings_node NAME PORT [network [LISTEN_ADDRESS]]
 *
 * It prints `ready`, and for each line of its input `pong` or `pang`. The line `leave` makes it leave the
 * cluster, and go on. `discover WHAT` starts es_discover(), and `has NODE` asks whether NODE is connected.
 * PEER_PORT in the environment is .peer_port. */
#include <engset.h>
#include <poll.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

ES_ATOMS(erlang, node);

enum { CALL_MS = 20000 };

/* Each call makes a new connection. */
static bool is_reached(const char *name)
{
    es_atom peer;
    es_term answer = es_none();
    if (es_atom_make(name, strlen(name), &peer) != ES_OK || es_monitor_node(peer, true) != ES_OK)
        es_halt(1);
    const bool has_answered = es_rpc(peer, erlang, node, es_nil(), CALL_MS, &answer) == ES_OK;
    es_drop(answer);
    if (es_disconnect_node(peer) != ES_OK)
        es_halt(1);
    es_receive
        es_case(ES_TUPLE(es_am_nodedown, peer)) {
        }
    return has_answered;
}

static bool is_connected(const char *name)
{
    es_atom nodes[16];
    const size_t count = es_hidden_nodes(nodes, 16);
    for (size_t i = 0; i < count && i < 16; i++)
        if (strcmp(es_atom_text(nodes[i]), name) == 0)
            return true;
    return false;
}

static bool obey(const char *line)
{
    const char *argument = strchr(line, ' ');
    if (argument && line[0] == 'd')
        return es_discover(&(es_discovery){.dns = argument + 1, .interval_ms = 500}) == ES_OK;
    if (argument)
        return is_connected(argument + 1);
    return strcmp(line, "leave") == 0 ? es_node_leave(CALL_MS) == ES_OK : is_reached(line);
}

ES_MAIN(args)
{
    const char *peer_port = getenv("PEER_PORT");
    const es_join_options options = {.hidden = true,
                                     .peer_port = peer_port ? (int)strtol(peer_port, NULL, 10) : 0,
                                     .port = (int)strtol(args.values[2], NULL, 10),
                                     .insecure_cleartext = args.count > 3,
                                     .listen_address = args.count > 4 ? args.values[4] : NULL};
    char line[300];
    if (es_node_join(args.values[1], &options) != ES_OK) {
        (void)fprintf(stderr, "surroundings_node: %s\n", es_last_detail());
        es_halt(1);
    }
    es_log_flush(CALL_MS);
    (void)es_io_write("ready\n");
    /* The next line comes only after the answer. */
    for (ssize_t got; es_wait_fd(STDIN_FILENO, POLLIN, ES_INFINITY) >= 0 &&
                      (got = read(STDIN_FILENO, line, sizeof line)) > 0;) {
        line[got - 1] = '\0';
        (void)es_io_write(obey(line) ? "pong\n" : "pang\n");
    }
}
