/* tests/swarm/features/remote_order.c - the order of messages, nodedown and nodeup across reconnects.
 *
 * A step sends a numbered sequence to the receiver of another node. A cut may lose messages. But none arrives
 * after a later one, none arrives between nodedown and nodeup, and there is no gap within one connection. */
#include "../swarm.h"

ES_ATOMS(order_receiver);

enum {
    SEQUENCES = 256,
    BURSTS = 3,
    BURST_MAX = 300,
    BALLAST_MAX = 100,
    SMALL_BYTES = 200,
    LARGE_BYTES = 200000
};

struct peer {
    bool is_up;
    int connection; /* counts nodeup messages */
    struct sequence {
        int id, number, connection; /* of the latest message */
    } sequences[SEQUENCES];         /* by id; a collision only skips a check */
};

static struct peer *peer_find(es_atom node)
{
    static struct peer peers[SWARM_NODES];
    for (int i = 0; i < SWARM_NODES; i++)
        if (es_atom_equal(node, swarm_node_name(i)))
            return &peers[i];
    FAIL("DST-01", "unknown node %s", es_atom_text(node));
}

static void peer_on_nodeup(struct peer *peer)
{
    CHECK("DST-10 DST-23", !peer->is_up);
    peer->is_up = true;
    peer->connection++;
}

static void peer_on_nodedown(struct peer *peer)
{
    CHECK("DST-10", peer->is_up);
    peer->is_up = false;
}

static void peer_on_message(struct peer *peer, int id, int number)
{
    struct sequence *last = &peer->sequences[id % SEQUENCES];
    if (!peer->is_up)
        FAIL("cluster.h", "message %d arrived between nodedown and nodeup", number);
    if (last->id == id) {
        CHECK_INT("DST-14", number, >, last->number);
        if (last->connection == peer->connection)
            CHECK_INT("DST-14", number, ==, last->number + 1);
    }
    *last = (struct sequence){id, number, peer->connection};
}

static void receiver_main(void)
{
    CHECK_OK("cluster.h", es_monitor_nodes(true));
    swarm_notify_ready();
    for (;;) {
        es_atom node;
        es_term from;
        es_bin payload;
        int id, number;
        es_receive {
            es_case(ES_TUPLE(&node, &id, &number, &payload, ES_ANY)) {
                peer_on_message(peer_find(node), id, number);
                CHECK("DST-14 DST-17", swarm_is_filled(payload.data, payload.size, id));
            }
            es_case(ES_TUPLE(es_am_nodeup, &node))
                peer_on_nodeup(peer_find(node));
            es_case(ES_TUPLE(es_am_nodedown, &node))
                peer_on_nodedown(peer_find(node));
            es_case_call(from, es_am_flush)
                es_reply_to(from, es_am_ok);
        }
    }
}

static void remote_order_start(void)
{
    swarm_await_ready(es_spawn_opt(ES_WITH(.link = true, .name = "order_receiver"), receiver_main));
}

/* Returns when the receiver has handled the caller's messages, or the connection is lost. */
static void receiver_flush(es_name receiver)
{
    es_term reply = es_none();
    const es_err error = es_try_call(receiver, es_am_flush, ES_INFINITY, &reply);
    if (error != ES_ECLOSED || !swarm_is_cut(reply))
        CHECK_MATCH("GRP-11", reply, es_am_ok);
    es_drop(reply);
}

/* Returns a term that takes long to decode, so that the peer falls behind. */
static es_term ballast_new(void)
{
    es_builder *builder = es_builder_new();
    es_build_list(builder);
    for (int left = swarm_below(BALLAST_MAX); left > 0; left--)
        es_build(builder, ES_TUPLE(es_am_data, left));
    es_build_end(builder);
    return es_builder_finish(builder);
}

static void remote_order_step(void)
{
    const es_name receiver = ES_AT(order_receiver, swarm_random_peer());
    const int id = swarm_unique();
    char *payload = es_alloc(LARGE_BYTES);
    swarm_fill(payload, LARGE_BYTES, id);
    const es_term ballast = ballast_new();
    int number = 0;
    for (int burst = 0; burst < BURSTS; burst++) {
        for (int left = swarm_below(swarm_one_in(4) ? BURST_MAX : 4); left >= 0; left--) {
            const size_t size = swarm_below(swarm_one_in(BURST_MAX) ? LARGE_BYTES : SMALL_BYTES);
            number++;
            CHECK_OK("DST-08", es_send(receiver, ES_TUPLE(es_node_name(), id, number, es_bytes(payload, size),
                                                          ballast)));
        }
        /* The next burst then reconnects while the peer still reads this one. */
        swarm_maybe_disconnect(receiver.node);
        if (swarm_one_in(2))
            receiver_flush(receiver);
        swarm_jitter();
    }
    es_drop(ballast);
    es_free(payload);
    receiver_flush(receiver);
}
SWARM_FEATURE(remote_order, .start = remote_order_start, .needs_cluster = true);
