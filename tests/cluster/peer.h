/* peer.h - a node, and another one that is a process of the test and writes the protocol's bytes itself. */
#ifndef TESTS_CLUSTER_PEER_H
#define TESTS_CLUSTER_PEER_H

#include <engset/cluster.h>
#include <engset/external.h>
#include <engset/port.h>
#include <netinet/in.h>
#include <stdlib.h>
#include <string.h>
#include "cluster/node/address.h"
#include "cluster/epmd/client.h"
#include "cluster/conn/handshake.h"
#include "mapper_port.h"
#include "quiet.h"
#include "story.h"
#include "term/atom.h"

ES_ATOMS(echo, stop, hello);

/* A close that a test waits for comes within CLOSE_MS: a later one may be that of a silent peer. */
enum { TICKTIME_MS = 4000, CLOSE_MS = TICKTIME_MS * 5 / 8 };

static inline int64_t in_ms(int64_t time_ms)
{
    return es_now_ns() + time_ms * 1000000;
}

/* ---- the node ---- */

static inline void echoes(es_term unused)
{
    es_pid from;
    es_term term;
    (void)unused;
    for (;;)
        es_receive {
            es_case(ES_TUPLE(&from, &term))
                es_send(from, term);
            es_case(stop)
                return;
        }
}

static inline void begin(void)
{
    const es_join_options options = {.cookie = "secret", .ticktime_ms = TICKTIME_MS};
    EXPECT(es_node_join("node@127.0.0.1", &options) == ES_OK);
    EXPECT(!es_pid_is_none(es_spawn_opt(ES_WITH(.name = "echo"), echoes, hello)));
}

static inline bool is_up(void)
{
    es_send(echo, ES_TUPLE(es_self(), hello));
    return got(ES_T(hello));
}

static inline void finish(void)
{
    EXPECT(is_up());
    es_send(echo, stop);
    EXPECT(es_node_leave(STORY_PATIENCE_MS) == ES_OK);
}

/* ---- the peer ---- */

static inline int64_t call_node(void)
{
    es_address address;
    EXPECT(es_address_parse("127.0.0.1:0", &address) == ES_OK);
    int64_t port = esi_epmd_find(address, "node", in_ms(5000));
    EXPECT(port > 0);
    esi_address_set_port(&address, (uint16_t)port);
    return es_connect(&address, in_ms(5000));
}

/* Returns the connection after the handshake; -1: the node has refused it. `flags` are those of the peer. */
static inline int meet_with(const char *name, const char *cookie, uint64_t flags)
{
    struct esi_handshake h = {.local_name = name,
                              .cookie = cookie,
                              .local_flags = flags,
                              .local_creation = 77,
                              .local_challenge = 1234567,
                              .wanted = "node@127.0.0.1"};
    int fd = (int)call_node();
    esi_handshake_begin(&h);
    while (h.state < ESI_HANDSHAKE_DONE) {
        uint8_t head[2], message[ESI_HANDSHAKE_MAX];
        if ((h.out_size && es_write(fd, h.out, h.out_size, in_ms(5000)) < 0) ||
            es_read_exactly(fd, head, 2, in_ms(9000)) != 2)
            break;
        size_t size = (size_t)head[0] << 8 | head[1];
        es_read_exactly(fd, message, size, in_ms(5000));
        esi_handshake_take(&h, message, size);
    }
    if (h.state == ESI_HANDSHAKE_DONE)
        return fd;
    es_close(fd);
    return -1;
}

/* A peer whose frames are plain. */
static inline int meet(const char *name, const char *cookie)
{
    return meet_with(name, cookie, ESI_NODE_OURS & ~(ESI_NODE_ATOM_CACHE | ESI_NODE_FRAGMENTS));
}

static inline void write_frame(int fd, const void *bytes, size_t size)
{
    uint8_t head[4] = {(uint8_t)(size >> 24), (uint8_t)(size >> 16), (uint8_t)(size >> 8), (uint8_t)size};
    es_write(fd, head, 4, in_ms(5000));
    es_write(fd, bytes, size, in_ms(5000));
}

/* Writes a control message, and a payload if there is one. */
static inline void write_control(int fd, es_literal control, es_literal payload)
{
    static uint8_t frame[1 << 16];
    size_t size = 1;
    es_term terms[] = {es_lend(control), es_lend(payload)};
    frame[0] = 112;
    for (int i = 0; i < 2 && !es_is_none(terms[i]); i++) {
        es_bin bytes = {0};
        es_term binary = es_term_to_binary(terms[i], 0);
        EXPECT(es_get_bin(binary, &bytes));
        memcpy(frame + size, bytes.data, bytes.size);
        size += bytes.size;
        es_drop(binary);
    }
    write_frame(fd, frame, size);
}

/* Returns the next control message that is no tick; the caller drops it. */
static inline es_term read_control(int fd)
{
    static uint8_t frame[1 << 16];
    size_t size = 0;
    while (size == 0) {
        uint8_t head[4];
        if (es_read_exactly(fd, head, 4, in_ms(5000)) != 4)
            return es_none();
        size = (size_t)head[2] << 8 | head[3];
    }
    es_term control = es_none();
    if (es_read_exactly(fd, frame, size, in_ms(5000)) == (int64_t)size)
        EXPECT(es_binary_to_term(frame + 1, size - 1, 0, &control) > 0);
    return control;
}

/* Returns the next control message that is followed by another term, and writes that to `*message`. The
 * caller drops both. For a peer whose frames are plain. */
static inline es_term read_signal(int fd, es_term *message)
{
    static uint8_t frame[1 << 16];
    for (;;) {
        uint8_t head[4];
        es_term control = es_none();
        if (es_read_exactly(fd, head, 4, in_ms(STORY_PATIENCE_MS)) != 4)
            return es_none();
        size_t size = (size_t)head[2] << 8 | head[3];
        if (es_read_exactly(fd, frame, size, in_ms(5000)) != (int64_t)size)
            return es_none();
        int64_t used = size > 0 ? es_binary_to_term(frame + 1, size - 1, 0, &control) : 0;
        if (used > 0 && (size_t)used < size - 1 &&
            es_binary_to_term(frame + 1 + used, size - 1 - (size_t)used, 0, message) > 0)
            return control;
        es_drop(control);
    }
}

/* A process of the peer. */
static inline es_pid pid_there(void)
{
    es_atom peer = {0};
    EXPECT(es_atom_make("peer@127.0.0.1", 14, &peer) == ES_OK);
    return (es_pid){5, esi_atom_index(peer), 77};
}

/* Answers a call. */
static inline void answer_call(int fd, es_ref alias, es_literal answer)
{
    write_control(fd, ES_TUPLE(33, pid_there(), alias), ES_TUPLE(ES_CONS(es_am_alias, alias), answer));
}

/* Does the node close the connection within `time_ms`? What it writes meanwhile does not count. */
static inline bool is_closed_within(int fd, int64_t time_ms)
{
    uint8_t rest[256];
    int64_t deadline_ns = in_ms(time_ms), got_bytes;
    while ((got_bytes = es_read(fd, rest, sizeof rest, deadline_ns)) > 0) {
    }
    return got_bytes != ES_ETIMEOUT;
}

#endif
