/* tests/swarm/features/sockets.c - streams and listeners. Descriptor numbers are reused quickly here, so a
 * stale read, write or close anywhere in the node damages one of these streams. */
#include <unistd.h>
#include "../swarm.h"

enum { REQUEST_BYTES = 200 };

static void request_write(int fd, int key)
{
    char bytes[REQUEST_BYTES];
    swarm_fill(bytes, sizeof bytes, key);
    CHECK_OK("RES-06", es_write(fd, bytes, sizeof bytes, ES_INFINITY));
}

static void request_read(int fd, int key, int64_t deadline_ns)
{
    char bytes[REQUEST_BYTES];
    const int64_t result = es_read_exactly(fd, bytes, sizeof bytes, deadline_ns);
    if (result != REQUEST_BYTES)
        FAIL("RES-06", "bytes have vanished from descriptor %d: the read returned %ld", fd, result);
    CHECK("RES-06", swarm_is_filled(bytes, sizeof bytes, key));
}

/* ------------------------ streams: bytes stay in a private stream until its owner reads them */

static void streams_step(void)
{
    const int key = swarm_unique();
    int fds[2];
    CHECK_OK("stream.h", es_stream_pair(fds));
    request_write(fds[0], key);
    request_write(fds[1], key);
    es_sleep(swarm_below(3));
    swarm_jitter();
    request_read(fds[0], key, 0);
    request_read(fds[1], key, 0);
    CHECK_OK("memory.h", es_close(fds[0]));
    CHECK_OK("memory.h", es_close(fds[1]));
}
SWARM_FEATURE(streams);

/* ------------------------ private_streams: the same, just when a lost connection has freed its descriptor */

static void bystander_main(void)
{
    CHECK_OK("cluster.h", es_monitor_nodes(true));
    swarm_notify_ready();
    for (;;) {
        es_receive {
            es_case(ES_TUPLE(es_am_nodedown, ES_ANY))
                es_spawn_link(streams_step);
            es_case(ES_TUPLE(es_am_nodeup, ES_ANY))
                break;
        }
    }
}

static void private_streams_start(void)
{
    swarm_await_ready(es_spawn_link(bystander_main));
}

static void private_streams_step(void)
{
    es_send(ES_AT(es_am_none, swarm_random_peer()), es_am_connect);
    streams_step();
}
SWARM_FEATURE(private_streams, .start = private_streams_start, .needs_cluster = true);

/* ------------------------ sockets: the exit of a process closes its connection and frees its address */

/* A Unix address, because another program could take a free TCP port. */
static es_address address_of(int key)
{
    char text[64];
    es_address address;
    snprintf(text, sizeof text, "unix:@engset-swarm-%d-%d", (int)getpid(), key);
    CHECK_OK("socket.h", es_address_parse(text, &address));
    return address;
}

static void acceptor_main(es_term argument)
{
    int key;
    CHECK_MATCH("spawn.h", argument, &key);
    const es_address address = address_of(key);
    const int listener = es_listen(&address, NULL);
    CHECK_OK("socket.h", listener);
    swarm_notify_ready();
    const int fd = es_accept(listener, NULL, ES_INFINITY);
    CHECK_OK("socket.h", fd);
    CHECK_OK("stream.h", es_active(fd, ES_INFINITY));
    for (;;) {
        es_bin bytes;
        es_term message;
        es_receive {
            es_case(ES_TUPLE(es_am_tcp, fd, &bytes))
                es_write(fd, bytes.data, bytes.size, ES_INFINITY);
            es_case(&message)
                swarm_crash_if_requested(message);
        }
    }
}

static void sockets_step(void)
{
    const int key = swarm_unique();
    const es_address address = address_of(key);
    const es_pid acceptor = es_spawn_link(acceptor_main, key);
    swarm_await_ready(acceptor);
    const int fd = es_connect(&address, ES_INFINITY);
    CHECK_OK("socket.h", fd);
    request_write(fd, key);
    swarm_jitter();
    request_read(fd, key, ES_INFINITY);

    const struct swarm_victim victim = swarm_terminate(acceptor);
    swarm_await_exit(victim);
    if (!swarm_is_overdue(victim)) {
        const int listener = es_listen(&address, NULL);
        CHECK_OK("PRC-25", listener);
        CHECK_OK("memory.h", es_close(listener));
    }
    char byte;
    CHECK_INT("PRC-25", es_read(fd, &byte, 1, ES_INFINITY), ==, 0);
    CHECK_OK("memory.h", es_close(fd));
}
SWARM_FEATURE(sockets);

/* ------------------------ listeners: each client gets its own bytes back, while others vanish (RES-12) */

typedef struct {
    char unused;
} echo;

static es_answer echo_packet(echo *self, es_bin bytes)
{
    (void)self;
    swarm_jitter();
    es_connection_write(bytes);
    return es_ok();
}
ES_SERVER(echo_server, echo, .packet = echo_packet);
ES_LISTENER(echo_listener, .server = &echo_server, .address = "127.0.0.1:0");

static es_address echo_address;

static void listeners_start(void)
{
    const es_pid listener = es_start_link(&echo_listener, es_nil());
    CHECK_OK("listener.h", es_listener_address(listener, &echo_address));
}

static void listeners_step(void)
{
    const int fd = es_connect(&echo_address, ES_INFINITY);
    CHECK_OK("listener.h", fd);
    /* A reset leaves no port in TIME_WAIT. A long run would use them all up. */
    const struct linger reset = {.l_onoff = true};
    CHECK_INT("stream.h", setsockopt(fd, SOL_SOCKET, SO_LINGER, &reset, sizeof reset), ==, 0);
    for (int left = swarm_below(4); left > 0; left--) {
        const int key = swarm_unique();
        request_write(fd, key);
        swarm_jitter();
        request_read(fd, key, ES_INFINITY);
    }
    CHECK_OK("memory.h", es_close(fd));
}
SWARM_FEATURE(listeners, .start = listeners_start);
