/* steps.h - runs the peer's side of a handshake step by step, in either direction. */
#ifndef TESTS_CLUSTER_CONN_STEPS_H
#define TESTS_CLUSTER_CONN_STEPS_H

#include "../signal_capture.h"

/* Returns the listener of a node of the test, which the port mapper knows. */
static inline int listen_as(const char *name)
{
    es_address address = local_at(0);
    uint32_t creation;
    const int fd = (int)es_listen(&address, NULL);
    EXPECT(es_local_address(fd, &address) == ES_OK);
    EXPECT(esi_epmd_register(name, esi_address_port(&address), false, &creation, in_ms(1000)) >= 0);
    return fd;
}

static inline bool take_step(int fd, struct esi_handshake *h)
{
    uint8_t head[2], bytes[ESI_HANDSHAKE_MAX];
    if (es_read_exactly(fd, head, 2, in_ms(1000)) != 2 ||
        es_read_exactly(fd, bytes, head[1], in_ms(1000)) != head[1])
        return false;
    esi_handshake_take(h, bytes, head[1]);
    return true;
}

/* Takes the call of the node, up to its name. */
static inline int take_call(int listener, es_atom as, struct esi_handshake *h)
{
    const int fd = (int)es_accept(listener, NULL, in_ms(1000));
    *h = (struct esi_handshake){
        .local_name = es_atom_text(as), .cookie = "secret", .local_flags = PLAIN_FLAGS, .local_creation = 77};
    esi_handshake_begin(h);
    EXPECT(take_step(fd, h) && h->state == ESI_HANDSHAKE_ASKS);
    return fd;
}

static inline void admit(int fd, struct esi_handshake *h, enum esi_handshake_status status)
{
    esi_handshake_admit(h, status);
    do
        es_write(fd, h->out, h->out_size, in_ms(1000));
    while (h->state < ESI_HANDSHAKE_DONE && take_step(fd, h));
}

/* Calls the node, and stops before the proof. */
static inline int begin_call_as(es_atom name, struct esi_handshake *h)
{
    const int fd = (int)call_node();
    *h = (struct esi_handshake){.local_name = es_atom_text(name),
                                .cookie = "secret",
                                .local_flags = PLAIN_FLAGS,
                                .local_creation = 77,
                                .wanted = "node@127.0.0.1"};
    esi_handshake_begin(h);
    for (int step = 0; step < 2; step++) {
        es_write(fd, h->out, h->out_size, in_ms(1000));
        EXPECT(take_step(fd, h));
    }
    return fd;
}

static inline int begin_call(struct esi_handshake *h)
{
    return begin_call_as(peer_name, h);
}

static inline void end_call(int fd, struct esi_handshake *h)
{
    es_write(fd, h->out, h->out_size, in_ms(1000));
    take_step(fd, h);
}

#endif
