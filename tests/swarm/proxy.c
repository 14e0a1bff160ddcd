/* tests/swarm/proxy.c - forwards the connections between the nodes, and cuts them as a network does.
 *
 * Unlike es_disconnect_node(), a cut truncates a frame, and one node learns of it before the other. The first
 * can therefore reconnect while the second still uses the old connection. */
#include "cluster.h"
#include "shared.h"

enum {
    CHUNK_BYTES = 16384,
    HANDSHAKE_CHUNKS = 4, /* are not cut: after a simultaneous attempt the peer would wait for seconds */
    CHUNKS_PER_CUT = 60,
    HALF_OPEN_MS_MAX = 10,
};

struct direction {
    int from, to;
};

static es_address proxy_address(int index, int port)
{
    char text[32];
    es_address address;
    snprintf(text, sizeof text, "127.0.0.%d:%d", index + 1, port);
    CHECK_OK("socket.h", es_address_parse(text, &address));
    return address;
}

static void proxy_forward(struct direction *direction)
{
    char chunk[CHUNK_BYTES];
    for (int count = 0;; count++) {
        const int size = (int)es_read(direction->from, chunk, sizeof chunk, ES_INFINITY);
        if (size <= 0)
            break;
        if (count >= HANDSHAKE_CHUNKS && shared->is_cutting && swarm_one_in(CHUNKS_PER_CUT)) {
            COUNT(cuts);
            es_shutdown(direction->from, SHUT_WR);
            es_write(direction->to, chunk, swarm_below(size), ES_INFINITY);
            es_sleep(swarm_below(HALF_OPEN_MS_MAX));
            break;
        }
        const int64_t written = es_write(direction->to, chunk, size, ES_INFINITY);
        if (written < 0)
            break;
    }
    es_exit(es_am_shutdown); /* also terminates the other direction */
}

/* Accepts one connection, starts the next acceptor, and serves the connection. */
static void proxy_accept(es_term arguments)
{
    int listener, index;
    CHECK_MATCH("spawn.h", arguments, ES_TUPLE(&listener, &index));
    const int client = es_accept(listener, NULL, ES_INFINITY);
    CHECK_OK("socket.h", client);
    es_spawn(proxy_accept, arguments);

    const es_address address = proxy_address(index, shared->node_port);
    const int server = es_connect(&address, ES_INFINITY);
    if (server < 0)
        return;
    struct direction upstream = {client, server}, downstream = {server, client};
    es_par {
        es_branch(proxy_forward, &upstream);
        es_branch(proxy_forward, &downstream);
    }
}

void proxy_main(void *unused)
{
    (void)unused;
    for (int i = 0; i < SWARM_NODES; i++) {
        const es_address address = proxy_address(i, shared->proxy_port);
        const int listener = es_listen(&address, NULL);
        CHECK_OK("socket.h", listener);
        es_spawn(proxy_accept, ES_TUPLE(listener, i));
    }
    es_sleep(ES_INFINITY);
}
