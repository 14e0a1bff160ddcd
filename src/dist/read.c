/* read.c - reads frames, each with its length in front, from another node. */
#include "dist/read.h"

#include <engset/link.h>
#include <engset/logger.h>
#include <engset/match.h>
#include <engset/memory.h>
#include <engset/port.h>
#include <engset/process.h>
#include <engset/receive.h>
#include <engset/send.h>
#include <string.h>
#include "dist/handshake.h"
#include "dist/protocol.h"
#include "dist/quota.h"
#include "dist/receive.h"
#include "dist/self.h"
#include "dist/write.h"
#include "proc/schedule/schedule.h"

ES_ATOMS(connection, tick);

static const char closed[] = "the other node has closed it";

enum {
    FIRST_BYTES = 4096,
    IN_BYTES = 65536,
    MANY_BYTES = 4 * IN_BYTES,
    KEPT_BYTES = 1 << 20,
    TICK_BYTES = 4,
    FRAME_MOST = 256 << 20,
    NS_PER_MS = 1000000
};

static size_t length_at(const uint8_t *at)
{
    return (size_t)at[0] << 24 | (size_t)at[1] << 16 | (size_t)at[2] << 8 | at[3];
}

/* `peer` has acted on a frame, before which it might make `before` new atoms. */
static void count_atoms(struct esi_peer *peer, uint32_t before)
{
    if (peer->new_atoms == before)
        return;
    esi_quota_use(peer->node, before - peer->new_atoms);
    peer->new_atoms = esi_quota_left(peer->node);
}

/* Acts on the whole frames in `in`, and moves the rest to the front. Returns NULL, or what is wrong. */
static const char *take_frames(struct esi_peer *peer, uint8_t *in, size_t *used)
{
    size_t at = 0;
    while (*used - at >= 4 && *used - at - 4 >= length_at(in + at)) {
        size_t size = length_at(in + at);
        const char *fault = NULL;
        if (size) {
            uint32_t before = peer->new_atoms;
            fault = esi_receive_frame(peer, in + at + 4, size);
            count_atoms(peer, before);
        } else {
            (void)!esi_carrier_tell(peer->carrier, ES_T(tick));
        }
        if (fault)
            return fault;
        at += 4 + size;
    }
    *used -= at;
    memmove(in, in + at, *used);
    return *used >= 4 && length_at(in) > FRAME_MOST ? "a frame is longer than 256 MiB" : NULL;
}

static const char *read_failed(int64_t got)
{
    return got == ES_ETIMEOUT ? "it was silent for the tick time" : closed;
}

static int64_t read_some(int fd, uint8_t *to, size_t size)
{
    return es_read(fd, to, size, es_now_ns() + esi_tick_ms() * NS_PER_MS);
}

/* If `in` begins with a fragment of a long message of which much is missing, reads that to its place in the
 * message, and acts on it. */
static const char *read_fragment(int fd, struct esi_peer *peer, const uint8_t *in, size_t *used)
{
    enum { HEAD = 4 + ESI_FRAGMENT_HEAD, MISSING_LEAST = 16384, MOST = 2 * ESI_FRAGMENT_BYTES };
    if (*used < HEAD || length_at(in) > MOST || 4 + length_at(in) < *used + MISSING_LEAST)
        return NULL;
    size_t size = 4 + length_at(in) - HEAD, done = *used - HEAD;
    uint8_t *place = esi_receive_place(peer, in + 4, size);
    if (!place)
        return NULL;
    memcpy(place, in + HEAD, done);
    for (int64_t got; done < size; done += (size_t)got)
        if ((got = read_some(fd, place + done, size - done)) <= 0)
            return read_failed(got);
    *used = 0;
    uint32_t before = peer->new_atoms;
    const char *fault = esi_receive_placed(peer, in + 4, place, size);
    count_atoms(peer, before);
    return fault;
}

/* Returns a buffer of another size with the same content. */
static uint8_t *resized(uint8_t *in, size_t used, size_t room)
{
    uint8_t *other = es_alloc(room);
    memcpy(other, in, used);
    es_free(in);
    return other;
}

/* ---- a flood of small writes ----
 *
 * An Erlang node writes each message by itself. If this reader sleeps in the poller between two of them, each
 * write has to wake it, which halves what the other node can send. So the reader lets bytes gather when many
 * short reads follow each other closely, and this node has sent nothing in between for which the other one
 * might wait. */

enum { FLOOD_READS = 32, FLOOD_GAP_NS = 50000, FLOOD_BYTES = 1024, GATHER_NS = 200000 };

struct flood {
    int reads; /* in a row that belong to it */
    int64_t last_ns, carrier_reductions;
};

/* Grows when the carrier has run. relaxed: a hint. */
static int64_t flood_carrier_reductions(const struct esi_peer *peer)
{
    return atomic_load_explicit(&esi_process_slot(peer->carrier.id)->reductions, memory_order_relaxed);
}

/* A read has brought `got` bytes, and left none in the socket. Returns when it is time for the next one. */
static void flood_note(struct flood *flood, const struct esi_peer *peer, int64_t got)
{
    int64_t now_ns = es_now_ns(), reductions = flood_carrier_reductions(peer);
    bool goes_on = flood->reads < FLOOD_READS ? got < FLOOD_BYTES && now_ns - flood->last_ns < FLOOD_GAP_NS
                                              : got >= FLOOD_BYTES;
    if (!goes_on || reductions != flood->carrier_reductions)
        flood->reads = 0;
    else if (flood->reads < FLOOD_READS)
        flood->reads++;
    flood->last_ns = now_ns;
    flood->carrier_reductions = reductions;
    if (flood->reads == FLOOD_READS) {
        esi_wait(esi_enter(), (uint64_t)now_ns + GATHER_NS);
        esi_leave();
    }
}

/* Reads until the connection ends, and returns why. The buffer grows only with what has come, and a large one
 * goes with its frame. A connection that only ticks has a small one. */
static const char *read_all(int fd, struct esi_peer *peer)
{
    size_t room = FIRST_BYTES, used = 0;
    struct flood flood = {0};
    uint8_t *in = es_alloc(room);
    bool is_in_message = false; /* the next frame is probably another fragment: only its start is read here */
    for (;;) {
        size_t wanted = is_in_message ? FIRST_BYTES : room - used;
        int64_t got = read_some(fd, in + used, wanted);
        if (got <= 0)
            return read_failed(got);
        used += (size_t)got;
        bool is_full = used == room;
        const char *fault = take_frames(peer, in, &used);
        size_t before = used;
        if (!fault)
            fault = read_fragment(fd, peer, in, &used);
        if (fault)
            return fault;
        is_in_message = used < before;
        if (is_in_message)
            continue;
        if ((size_t)got < wanted && !peer->child)
            flood_note(&flood, peer, got);
        if (is_full && room < IN_BYTES)
            in = resized(in, used, room = IN_BYTES);
        else if (used == room || (is_full && used > room / 4 && room < MANY_BYTES))
            in = resized(in, used, room *= 2); /* otherwise each read would move the rest of a long frame */
        else if (room > KEPT_BYTES && used < IN_BYTES)
            in = resized(in, used, room = IN_BYTES);
        else if (got == TICK_BYTES && used == 0 && room > FIRST_BYTES)
            in = resized(in, used, room = FIRST_BYTES);
    }
}

void esi_read_frames(es_term about)
{
    struct esi_peer peer = {0};
    struct esi_alias alias = {0};
    int fd = 0;
    es_pid here;
    es_term names;
    if (!es_match(about, ES_TUPLE(&fd, &peer.node, &peer.creation, &peer.carrier, &peer.flags, &names)))
        return;
    if (es_match(names, ES_TUPLE(&alias.node, &here, &alias.there)) && here.id) {
        alias.here = here.id;
        alias.maker = alias.there.node;
        peer.child = &alias;
    }
    peer.new_atoms = esi_quota_left(peer.node);
    peer.parts = esi_parts_new();
    if (peer.flags & ESI_NODE_ATOM_CACHE)
        peer.list = es_alloc(sizeof *peer.list);
    const char *why = read_all(fd, &peer);
    if (why != closed)
        es_log(ES_LOG_WARNING, "the connection to %s ends: %s", es_atom_text(peer.node), why);
    es_exit(ES_TUPLE(connection, why));
}

void esi_read_end(es_pid reader)
{
    es_ref ref = es_monitor(reader);
    es_send_exit(reader, es_am_kill);
    es_receive
        es_case(ES_TUPLE(es_am_DOWN, ref, ES_ANY, ES_ANY, ES_ANY)) {
        }
}
