/* reader.c - reads frames, each with its length in front, from another node. */
#include "cluster/conn/reader.h"

#include <engset/link.h>
#include <engset/logger.h>
#include <engset/match.h>
#include <engset/memory.h>
#include <engset/port.h>
#include <engset/process.h>
#include <engset/receive.h>
#include <engset/send.h>
#include <string.h>
#include <sys/socket.h>
#include "base/assert.h"
#include "behaviour/retry.h"
#include "cluster/conn/control.h"
#include "cluster/conn/connection_table.h"
#include "cluster/conn/dispatch.h"
#include "cluster/conn/read_coalescing.h"
#include "cluster/conn/handshake.h"
#include "cluster/conn/writer.h"
#include "cluster/conn/tick.h"
#include "cluster/node/address.h"
#include "cluster/node/identity.h"
#include "cluster/node/failure_history.h"
#include "cluster/security/atom_quota.h"
#include "platform/clock.h"
#include "platform/os.h"
#include "proc/mailbox/room.h"
#include "proc/schedule/schedule.h"

ES_ATOMS(connection, tick);

static const char closed[] = "the other node has closed it";

enum {
    FIRST_BYTES = 4096,
    IN_BYTES = 65536,
    MANY_BYTES = 4 * IN_BYTES,
    KEPT_BYTES = 1 << 20,
    TICK_BYTES = 4,
    FRAME_MAX = 256 << 20
};

static size_t length_at(const uint8_t *at)
{
    return (size_t)at[0] << 24 | (size_t)at[1] << 16 | (size_t)at[2] << 8 | at[3];
}

/* Charges the atoms that a frame has made to the peer's quota, which was `before` ahead of the frame. */
static void count_atoms(struct esi_peer *peer, uint32_t before)
{
    if (peer->new_atoms == before)
        return;
    esi_assert(peer->new_atoms < before);
    esi_atom_quota_use(peer->node, before - peer->new_atoms);
    peer->new_atoms = esi_atom_quota_left(peer->node);
}

/* Acts on the whole frames in `in`, and moves the rest to the front. Returns NULL, or an error text. */
static const char *take_frames(struct esi_peer *peer, uint8_t *in, size_t *used)
{
    size_t at = 0;
    while (*used - at >= 4 && *used - at - 4 >= length_at(in + at)) {
        size_t size = length_at(in + at);
        const char *fault = NULL;
        if (size) {
            uint32_t before = peer->new_atoms;
            fault = esi_dispatch_frame(peer, in + at + 4, size);
            count_atoms(peer, before);
        } else {
            (void)!esi_writer_notify(peer->conn, ES_T(tick));
        }
        if (fault)
            return fault;
        at += 4 + size;
    }
    *used -= at;
    memmove(in, in + at, *used);
    return *used >= 4 && length_at(in) > FRAME_MAX ? "a frame is longer than 256 MiB" : NULL;
}

static const char *read_failed(int64_t got)
{
    return got == ES_ETIMEOUT ? "it was silent for the tick time" : closed;
}

static int64_t read_some(int fd, const struct esi_peer *peer, uint8_t *to, size_t size)
{
    const int64_t got = es_read(fd, to, size, esi_tick_deadline_ns(es_now_ns()));
    if (got > 0 && !peer->child)
        esi_conn_table_add_traffic(peer->conn.id, got, 0);
    return got;
}

enum { HEAD = 4 + ESI_FRAGMENT_HEAD };

/* Returns true if `in` begins with an incomplete fragment that is large enough for a separate read. */
static bool is_in_fragment(const uint8_t *in, size_t used)
{
    enum { LENGTH_MIN = 16384, LENGTH_MAX = 2 * ESI_FRAGMENT_BYTES };
    return used >= HEAD && length_at(in) >= LENGTH_MIN && length_at(in) <= LENGTH_MAX &&
           (in[5] == ESI_FRAME_FIRST || in[5] == ESI_FRAME_NEXT);
}

/* If `in` begins with a part of a later fragment, reads the rest directly into the message, and acts on
 * it. */
static const char *read_fragment(int fd, struct esi_peer *peer, const uint8_t *in, size_t *used)
{
    if (!is_in_fragment(in, *used))
        return NULL;
    size_t size = 4 + length_at(in) - HEAD, done = *used - HEAD;
    uint8_t *destination = esi_dispatch_reserve(peer, in + 4, size);
    if (!destination)
        return NULL;
    esi_assert(done <= size);
    memcpy(destination, in + HEAD, done);
    while (done < size) {
        const int64_t got = read_some(fd, peer, destination + done, size - done);
        if (got <= 0)
            return read_failed(got);
        done += (size_t)got;
    }
    *used = 0;
    uint32_t before = peer->new_atoms;
    const char *fault = esi_dispatch_reserved(peer, in + 4, destination, size);
    count_atoms(peer, before);
    return fault;
}

/* Returns a buffer of another size with the same content. */
static uint8_t *resized(uint8_t *in, size_t used, size_t capacity)
{
    esi_assert(used <= capacity);
    uint8_t *other = es_alloc(capacity);
    memcpy(other, in, used);
    es_free(in);
    return other;
}

/* ---- a flood of small writes: read_coalescing.h ---- */

/* Waits until `end_ns`. Meanwhile the socket wakes no thread that sleeps in the poller. */
static void read_pause(int fd, int64_t end_ns)
{
    /* A socket that refuses the option only wakes the poller more often. */
    (void)esi_os_setsockopt(fd, SOL_SOCKET, SO_RCVLOWAT, &(int){IN_BYTES}, sizeof(int));
    esi_wait(esi_enter(), (uint64_t)end_ns);
    esi_leave();
    /* This reports the bytes that have come to the poller. */
    (void)esi_os_setsockopt(fd, SOL_SOCKET, SO_RCVLOWAT, &(int){1}, sizeof(int));
}

enum { BUFFER_LOCK = 72 }; /* SO_BUF_LOCK */

/* A small receive buffer makes the other node's kernel coalesce the writes of a pause. A network card's
 * driver does that by itself, and there a small window would cost throughput: so this is for loopback only.
 * Returns the size before; 0: the buffer stays as it is, also before Linux 5.14, where it could not grow
 * again. */
static int buffer_narrow(int fd)
{
    es_address peer = {.length = sizeof peer.storage};
    int before = 0;
    if (esi_os_getpeername(fd, (struct sockaddr *)&peer.storage, &peer.length) != 0 ||
        !esi_address_is_loopback(&peer) ||
        esi_os_setsockopt(fd, SOL_SOCKET, BUFFER_LOCK, &(int){0}, sizeof(int)) != 0 ||
        esi_os_getsockopt(fd, SOL_SOCKET, SO_RCVBUF, &before, &(socklen_t){sizeof before}) != 0 ||
        esi_os_setsockopt(fd, SOL_SOCKET, SO_RCVBUF, &(int){IN_BYTES}, sizeof(int)) != 0)
        return 0;
    return before;
}

/* Gives the buffer its size again, as far as net.core.rmem_max allows, and lets the system change it. */
static void buffer_widen(int fd, int size_bytes)
{
    /* The system doubles the value. A socket that refuses an option only stays slower. */
    (void)esi_os_setsockopt(fd, SOL_SOCKET, SO_RCVBUF, &(int){size_bytes / 2}, sizeof(int));
    (void)esi_os_setsockopt(fd, SOL_SOCKET, BUFFER_LOCK, &(int){0}, sizeof(int)); /* the same */
}

struct gathering {
    bool is_narrow;
    int wide_bytes; /* of buffer_narrow() */
    struct esi_coalescing flood;
    int64_t writer_reductions; /* they grow with each message that is written */
    int64_t got_bytes;         /* since the socket was last empty */
};

/* A connection process that waits although it has many messages waits for free space in the socket. relaxed:
 * a hint. */
static bool writer_is_behind(const struct esi_process *conn)
{
    return atomic_load_explicit(&conn->state, memory_order_relaxed) == ES_STATE_WAITING &&
           esi_room_count(atomic_load_explicit(&conn->queued, memory_order_relaxed)) >=
               ESI_WRITER_CAPACITY / 2;
}

/* A read has left no bytes in the socket. Returns when it is time for the next one. */
static void read_gather(struct gathering *g, int fd, const struct esi_peer *peer)
{
    const struct esi_process *conn = esi_process_slot(peer->conn.id);
    /* relaxed: a hint. */
    int64_t reductions = atomic_load_explicit(&conn->reductions, memory_order_relaxed);
    int64_t now_ns = es_now_ns();
    int64_t pause_ns = esi_coalescing_note(&g->flood, g->got_bytes, reductions - g->writer_reductions,
                                           writer_is_behind(conn), now_ns);
    g->writer_reductions = reductions;
    g->got_bytes = 0;
    const bool was_narrow = g->is_narrow;
    g->is_narrow = esi_coalescing_wants_small_buffer(&g->flood);
    if (g->is_narrow && !was_narrow)
        g->wide_bytes = buffer_narrow(fd);
    else if (!g->is_narrow && was_narrow && g->wide_bytes)
        buffer_widen(fd, g->wide_bytes);
    if (pause_ns)
        read_pause(fd, now_ns + pause_ns);
}

/* Reads until the connection ends, and returns the reason. The buffer grows only as bytes arrive. It shrinks
 * after a large frame, and when the connection is idle. */
static const char *read_all(int fd, struct esi_peer *peer)
{
    size_t capacity = FIRST_BYTES, used = 0;
    struct gathering gathering = {0};
    uint8_t *in = es_alloc(capacity);
    bool is_in_message = false; /* the next frame is probably another fragment: only its start is read here */
    for (;;) {
        size_t wanted = is_in_message ? HEAD : capacity - used;
        if (is_in_fragment(in, used) && 4 + length_at(in) + HEAD < capacity)
            wanted = 4 + length_at(in) + HEAD - used; /* the next fragments need not be copied from here */
        esi_check(used + wanted <= capacity);
        int64_t got = read_some(fd, peer, in + used, wanted);
        if (got <= 0)
            return read_failed(got);
        used += (size_t)got;
        gathering.got_bytes += got;
        bool is_full = used == capacity;
        const char *fault = take_frames(peer, in, &used);
        esi_dispatch_flush(peer);
        size_t before = used;
        if (!fault)
            fault = read_fragment(fd, peer, in, &used);
        if (fault)
            return fault;
        is_in_message = used < before;
        if (is_in_message) {
            gathering.got_bytes += ESI_FRAGMENT_BYTES; /* about */
            continue;
        }
        if ((size_t)got < wanted && !peer->child)
            read_gather(&gathering, fd, peer);
        if (is_full && capacity < IN_BYTES)
            in = resized(in, used, capacity = IN_BYTES);
        else if (used == capacity || (is_full && used > capacity / 4 && capacity < MANY_BYTES))
            in = resized(in, used,
                         capacity *= 2); /* otherwise each read would move the rest of a long frame */
        else if (capacity > KEPT_BYTES && used < IN_BYTES)
            in = resized(in, used, capacity = IN_BYTES);
        else if (got == TICK_BYTES && used == 0 && capacity > FIRST_BYTES)
            in = resized(in, used, capacity = FIRST_BYTES);
    }
}

void esi_read_frames(es_term about)
{
    struct esi_peer peer = {0};
    struct esi_alias alias = {0};
    int fd = 0;
    es_pid here;
    es_term names;
    if (!es_match(about, ES_TUPLE(&fd, &peer.node, &peer.creation, &peer.conn, &peer.flags, &names)))
        return;
    if (es_match(names, ES_TUPLE(&alias.node, &here, &alias.there)) && here.id) {
        alias.here = here.id;
        alias.maker = alias.there.node;
        peer.child = &alias;
    }
    peer.new_atoms = esi_atom_quota_left(peer.node);
    peer.parts = esi_reassembly_new();
    if (peer.flags & ESI_NODE_ATOM_CACHE)
        peer.list = es_alloc(sizeof *peer.list);
    const char *reason = read_all(fd, &peer);
    /* Each command is a hidden node that closes its connection. */
    if (!peer.child && (reason != closed || (peer.flags & ESI_NODE_PUBLISHED)))
        esi_failure_history_add(es_atom_text(peer.node), reason);
    if (reason != closed)
        es_log(ES_LOG_WARNING, "the connection to %s is closed: %s", es_atom_text(peer.node), reason);
    es_exit(ES_TUPLE(connection, reason));
}

void esi_read_end(es_pid reader)
{
    es_ref ref = es_monitor(reader);
    ESI_RETRY(es_send_exit(reader, es_am_kill));
    es_receive
        es_case(ES_TUPLE(es_am_DOWN, ref, ES_ANY, ES_ANY, ES_ANY)) {
        }
}
