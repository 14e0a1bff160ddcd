/* encode.c - encodes signals for another node as frames, and splits long messages into fragments. */
#include "cluster/conn/encode.h"

#include <engset/logger.h>
#include <engset/match.h>
#include <engset/memory.h>
#include <engset/process.h>
#include <string.h>
#include <sys/uio.h>
#include "base/assert.h"
#include "cluster/conn/atom_cache.h"
#include "cluster/conn/control.h"
#include "cluster/conn/handshake.h"
#include "term/encode.h"
#include "term/external.h"

ES_ATOM(nothing, "");

enum {
    FIRST_BYTES = 4096,
    KEPT_BYTES = 1 << 20, /* a larger buffer is freed after the write */
    LENGTH_BYTES = 4
};

/* A signal that waits for the end of a long message. */
struct esi_deferred {
    struct esi_deferred *next;
    es_term control, payload;
    int64_t weight;
    uint64_t arrival;
};

/* A message that goes in fragments. */
struct esi_long {
    struct esi_long *next;
    es_term control, payload;
    es_pid sender;
    struct esi_encoder encoder;
    uint64_t sequence, left; /* its sequence id; the fragments still to send */
    int64_t weight;
    uint64_t arrival; /* less than that of each signal in `deferred` */
    bool has_begun;
    struct esi_deferred *deferred, **deferred_end; /* of the same sender */
};

/* ---- bytes ---- */

void esi_outgoing_init(struct esi_outgoing *out, uint64_t flags, const struct esi_alias *alias)
{
    *out = (struct esi_outgoing){.has_atom_cache = flags & ESI_NODE_ATOM_CACHE,
                                 .has_fragments = flags & ESI_NODE_FRAGMENTS,
                                 .has_alternative = flags & ESI_NODE_ALTERNATIVE,
                                 .alias = alias};
    if (flags & (ESI_NODE_DEMANDED | ESI_NODE_ALL_OF_25)) { /* an isolated child has no handshake */
        out->lacks_sender = !(flags & ESI_NODE_SEND_SENDER);
        out->lacks_exit_payload = !(flags & ESI_NODE_EXIT_PAYLOAD);
    }
    out->longs_end = &out->longs;
    out->deferred_end = &out->deferred;
    out->capacity = FIRST_BYTES;
    out->bytes = es_alloc(FIRST_BYTES);
    if (out->has_atom_cache)
        out->cache = es_alloc(sizeof *out->cache);
}

static void buffer_grow(struct esi_outgoing *out, size_t size)
{
    out->capacity = out->used + size > 2 * out->capacity ? out->used + size : 2 * out->capacity;
    uint8_t *larger = es_alloc(out->capacity);
    memcpy(larger, out->bytes, out->used);
    es_free(out->bytes);
    out->bytes = larger;
}

static inline void buffer_reserve(struct esi_outgoing *out, size_t size)
{
    if (out->used + size > out->capacity)
        buffer_grow(out, size);
}

static void put_u8(struct esi_outgoing *out, uint8_t value)
{
    buffer_reserve(out, 1);
    out->bytes[out->used++] = value;
}

static void write_u32(uint8_t *to, size_t value)
{
    for (int i = 0; i < 4; i++)
        to[i] = (uint8_t)(value >> (24 - 8 * i));
}

static void put_u64(struct esi_outgoing *out, uint64_t value)
{
    buffer_reserve(out, 8);
    write_u32(out->bytes + out->used, value >> 32);
    write_u32(out->bytes + out->used + 4, (uint32_t)value);
    out->used += 8;
}

static void buffer_shrink(struct esi_outgoing *out)
{
    es_free(out->bytes);
    out->capacity = FIRST_BYTES;
    out->bytes = es_alloc(FIRST_BYTES);
}

void esi_outgoing_add_tick(struct esi_outgoing *out)
{
    if (out->used == 0 && out->capacity > FIRST_BYTES)
        buffer_shrink(out); /* the connection is idle */
    buffer_reserve(out, LENGTH_BYTES);
    memset(out->bytes + out->used, 0, LENGTH_BYTES);
    out->used += LENGTH_BYTES;
}

/* ---- terms ---- */

/* Writes at most `max` bytes of the term; returns true if the term is complete. */
static bool put_some(struct esi_outgoing *out, struct esi_encoder *encoder, size_t max)
{
    int64_t got;
    size_t capacity;
    do {
        buffer_reserve(out, ESI_ENCODE_HEAD_MAX);
        capacity = out->capacity - out->used < max ? out->capacity - out->used : max;
        got = esi_encode_some(encoder, out->bytes + out->used, capacity);
        if (got < 0) /* the other node would wait for the rest of the frame */
            es_exit(es_am_system_limit);
        out->used += (size_t)got;
        max -= (size_t)got;
    } while ((size_t)got == capacity && max > 0);
    return (size_t)got < capacity;
}

static bool put_term(struct esi_outgoing *out, es_term term, size_t max)
{
    struct esi_encoder encoder;
    esi_encode_start(&encoder, term);
    encoder.atoms = out->cache;
    encoder.alias = out->alias;
    bool is_whole = put_some(out, &encoder, max);
    esi_encode_end(&encoder);
    return is_whole;
}

static int64_t number_of(es_term control)
{
    int64_t number = 0;
    es_get_int64(es_tuple_get(control, 0), &number);
    return number;
}

/* The control message is the frame's first term, so its atoms have the same indexes as before. */
static void put_last_send(struct esi_outgoing *out)
{
    const struct esi_last_send *last = &out->last_send;
    for (uint32_t i = 0; i < last->atom_count; i++)
        (void)esi_atom_cache_place(out->cache, last->atoms[i]);
    buffer_reserve(out, sizeof last->bytes);
    memcpy(out->bytes + out->used, last->bytes, sizeof last->bytes);
    out->used += last->size;
}

/* Caches the bytes from `start` on as the control message for this sender and receiver. */
static void keep_last_send(struct esi_outgoing *out, size_t start, es_pid from, es_pid to)
{
    struct esi_last_send *last = &out->last_send;
    const size_t size = out->used - start;
    *last = (struct esi_last_send){.from = from, .to = to};
    if (size > sizeof last->bytes)
        return;
    last->size = (uint32_t)size;
    memcpy(last->bytes, out->bytes + start, size);
    last->atom_count = out->cache ? out->cache->count : 0;
    esi_check(last->atom_count <= sizeof last->atoms / sizeof *last->atoms);
    for (uint32_t i = 0; i < last->atom_count; i++)
        last->atoms[i] = out->cache->atoms[out->cache->used[i].slot] - 1;
}

static void put_control(struct esi_outgoing *out, es_term control)
{
    const struct esi_last_send *last = &out->last_send;
    const size_t start = out->used;
    es_pid from, to;
    if (number_of(control) != ESI_CONTROL_SEND_SENDER || !es_get_pid(es_tuple_get(control, 1), &from) ||
        !es_get_pid(es_tuple_get(control, 2), &to)) {
        put_term(out, control, SIZE_MAX);
    } else if (out->lacks_sender) { /* removed only here: sender_of() needs the sender */
        put_term(out, es_lend(ES_TUPLE(ESI_CONTROL_SEND, nothing, to)), SIZE_MAX);
    } else if (last->size > 0 && es_pid_equal(from, last->from) && es_pid_equal(to, last->to)) {
        put_last_send(out);
    } else {
        put_term(out, control, SIZE_MAX);
        keep_last_send(out, start, from, to);
    }
}

/* ---- frames ---- */

static bool has_header(const struct esi_outgoing *out)
{
    return out->has_atom_cache || out->has_fragments;
}

/* Begins a frame, and reserves as many bytes for its header as the last header had. */
static size_t frame_begin(struct esi_outgoing *out)
{
    size_t start = out->used;
    buffer_reserve(out, out->head_size);
    out->used += out->head_size;
    if (out->cache)
        esi_atom_cache_next(out->cache);
    return start;
}

/* Writes the head of the frame that began at `start`, and moves its terms behind the head. `kind` is
 * ESI_FRAME_...; that of a first fragment has its numbers. `lent` bytes of the frame are not in
 * out->bytes. */
static void frame_end(struct esi_outgoing *out, size_t start, uint8_t kind, uint64_t sequence, uint64_t left,
                      size_t lent)
{
    const size_t numbers = kind == ESI_FRAME_FIRST ? 16 : 0;
    const size_t list = out->cache ? esi_atom_list_size(out->cache) : 1;
    const size_t head = LENGTH_BYTES + 2 + numbers + list;
    const size_t terms = out->used - start - out->head_size;
    buffer_reserve(out, head);
    uint8_t *frame = out->bytes + start;
    if (head != out->head_size)
        memmove(frame + head, frame + out->head_size, terms);
    out->head_size = head;
    write_u32(frame, head - LENGTH_BYTES + terms + lent);
    frame[4] = ESI_EXTERNAL_VERSION;
    frame[5] = kind;
    if (numbers) {
        out->used = start + LENGTH_BYTES + 2;
        put_u64(out, sequence);
        put_u64(out, left);
    }
    if (out->cache)
        esi_atom_list_write(out->cache, out->bytes + start + head - list);
    else
        out->bytes[start + head - 1] = 0; /* no atoms */
    out->used = start + head + terms;
}

/* A frame for a node that knows neither the list of atoms nor fragments. */
static void put_plain(struct esi_outgoing *out, es_term control, es_term payload)
{
    size_t start = out->used;
    buffer_reserve(out, LENGTH_BYTES);
    out->used += LENGTH_BYTES;
    put_u8(out, ESI_PASS_THROUGH);
    put_u8(out, ESI_EXTERNAL_VERSION);
    put_control(out, control);
    if (!es_is_none(payload)) {
        put_u8(out, ESI_EXTERNAL_VERSION);
        put_term(out, payload, SIZE_MAX);
    }
    write_u32(out->bytes + start, out->used - start - LENGTH_BYTES);
}

/* False: the payload is longer than a fragment, and nothing was added. */
static bool put_frame(struct esi_outgoing *out, es_term control, es_term payload)
{
    if (!has_header(out)) {
        put_plain(out, control, payload);
        return true;
    }
    size_t start = frame_begin(out);
    put_control(out, control);
    if (!es_is_none(payload) && !put_term(out, payload, out->has_fragments ? ESI_FRAGMENT_BYTES : SIZE_MAX)) {
        out->used = start;
        if (out->cache)
            esi_atom_cache_undo(out->cache);
        return false;
    }
    frame_end(out, start, ESI_FRAME_WHOLE, 0, 0, 0);
    return true;
}

bool esi_outgoing_add_behind(struct esi_outgoing *out, const uint8_t *head, size_t head_size, es_term payload)
{
    size_t start = out->used;
    esi_check(!out->cache);
    buffer_reserve(out, head_size);
    memcpy(out->bytes + start, head, head_size);
    out->used += head_size;
    if (!put_term(out, payload, ESI_FRAGMENT_BYTES)) {
        out->used = start;
        return false;
    }
    write_u32(out->bytes + start, out->used - start - LENGTH_BYTES);
    return true;
}

/* Adds frames that another process has made. */
static void put_frames(struct esi_outgoing *out, es_term frames)
{
    es_bin bytes = {0};
    es_get_bin(frames, &bytes);
    buffer_reserve(out, bytes.size);
    memcpy(out->bytes + out->used, bytes.data, bytes.size);
    out->used += bytes.size;
}

/* ---- the order of signals ---- */

/* Returns the process whose signals must stay in order with this one; ES_NO_PID: unknown. It is always
 * unknown on the connection to an isolated child, where one batch has messages of several processes. */
static es_pid sender_of(const struct esi_outgoing *out, es_term control)
{
    if (out->alias)
        return ES_NO_PID;
    es_pid sender = ES_NO_PID;
    es_get_pid(es_tuple_get(control, esi_control_get(number_of(control))->sender), &sender);
    return sender;
}

/* Returns the end of the queue in which a new signal must wait; NULL: it need not wait. */
static struct esi_deferred ***deferred_queue_of(struct esi_outgoing *out, es_term control)
{
    if (!out->longs)
        return NULL;
    const es_pid sender = sender_of(out, control);
    if (es_pid_is_none(sender))
        return &out->deferred_end;
    for (struct esi_long *l = out->longs; l; l = l->next)
        if (es_pid_equal(l->sender, sender))
            return &l->deferred_end;
    return NULL;
}

/* Defers the signal if it must wait for a long message, and then returns true. */
static bool defer_if_needed(struct esi_outgoing *out, es_term control, es_term payload, int64_t weight)
{
    struct esi_deferred ***end = deferred_queue_of(out, control);
    if (!end)
        return false;
    struct esi_deferred *deferred = es_alloc(sizeof *deferred);
    deferred->control = es_keep(control);
    deferred->payload = es_is_none(payload) ? payload : es_keep(payload);
    deferred->weight = weight;
    deferred->arrival = ++out->arrivals;
    **end = deferred;
    *end = &deferred->next;
    return true;
}

/* ---- long messages ---- */

static void long_append(struct esi_outgoing *out, struct esi_long *l)
{
    l->next = NULL;
    *out->longs_end = l;
    out->longs_end = &l->next;
}

static struct esi_long *long_add(struct esi_outgoing *out, es_term control, es_term payload, int64_t weight)
{
    esi_assert(out->has_fragments);
    struct esi_long *l = es_alloc(sizeof *l);
    uint64_t size = (uint64_t)weight;
    const bool is_measured = weight > ESI_FRAGMENT_BYTES && !out->alias;
    l->control = es_keep(control);
    l->payload = es_keep(payload);
    l->sender = sender_of(out, control);
    l->weight = weight;
    l->sequence = ++out->sequences;
    l->deferred_end = &l->deferred;
    if (!is_measured && esi_encode_measure(l->payload, out->alias, &size) != ES_OK)
        es_exit(es_am_system_limit);
    l->left = (size + ESI_FRAGMENT_BYTES - 1) / ESI_FRAGMENT_BYTES;
    esi_encode_start(&l->encoder, l->payload);
    l->encoder.alias = out->alias;
    long_append(out, l);
    return l;
}

/* Encodes a signal that need not wait, and returns NULL. Or returns it as a new long message. */
static inline struct esi_long *put_signal(struct esi_outgoing *out, es_term control, es_term payload,
                                          int64_t weight)
{
    if (es_is_atom(control))
        put_frames(out, payload);
    else if (!put_frame(out, control, payload))
        return long_add(out, control, payload, weight);
    out->weight += weight;
    return NULL;
}

/* The same for the first signal of `*queue`, which is removed. */
static struct esi_long *put_deferred(struct esi_outgoing *out, struct esi_deferred **queue)
{
    struct esi_deferred *deferred = *queue;
    *queue = deferred->next;
    struct esi_long *l = put_signal(out, deferred->control, deferred->payload, deferred->weight);
    if (l)
        l->arrival = deferred->arrival;
    es_drop(deferred->control);
    es_drop(deferred->payload);
    es_free(deferred);
    return l;
}

/* Encodes the signals of unknown senders that are older than every long message. */
static void put_unblocked(struct esi_outgoing *out)
{
    uint64_t oldest = UINT64_MAX;
    for (const struct esi_long *l = out->longs; l; l = l->next)
        if (l->arrival < oldest)
            oldest = l->arrival;
    while (out->deferred && out->deferred->arrival < oldest) {
        const struct esi_long *l = put_deferred(out, &out->deferred);
        if (l)
            oldest = l->arrival;
    }
    if (!out->deferred)
        out->deferred_end = &out->deferred;
}

/* Encodes the sender's deferred signals, up to its next long message. The rest waits for that one. */
static void long_end(struct esi_outgoing *out, struct esi_long *l)
{
    esi_assert(l->left == 0);
    esi_encode_end(&l->encoder);
    es_drop(l->control);
    es_drop(l->payload);
    struct esi_long *next = NULL;
    while (l->deferred && !next)
        next = put_deferred(out, &l->deferred);
    if (l->deferred) {
        next->deferred = l->deferred;
        next->deferred_end = l->deferred_end;
    }
    es_free(l);
}

int64_t esi_outgoing_written(struct esi_outgoing *out)
{
    int64_t weight = out->weight;
    struct esi_long *ended = out->ended;
    out->weight = 0;
    out->used = out->lent_count = 0;
    out->ended = NULL;
    if (out->capacity > KEPT_BYTES)
        buffer_shrink(out);
    while (ended) {
        struct esi_long *next = ended->next;
        weight += ended->weight;
        long_end(out, ended);
        ended = next;
    }
    if (out->deferred)
        put_unblocked(out);
    esi_check(out->longs || !out->deferred);
    return weight;
}

size_t esi_outgoing_pieces(const struct esi_outgoing *out, struct iovec *pieces)
{
    size_t count = 0, done = 0;
    for (size_t i = 0; i < out->lent_count; i++) {
        if (out->lents[i].at > done)
            pieces[count++] = (struct iovec){out->bytes + done, out->lents[i].at - done};
        pieces[count++] = (struct iovec){(void *)(uintptr_t)out->lents[i].bytes, out->lents[i].size};
        done = out->lents[i].at;
    }
    if (out->used > done)
        pieces[count++] = (struct iovec){out->bytes + done, out->used - done};
    return count;
}

/* Adds the next fragment of a payload, behind the frame's head. Returns how many bytes of it are lent. */
static size_t put_fragment(struct esi_outgoing *out, struct esi_encoder *encoder)
{
    enum { STEP = 4096 }; /* what comes before a long binary is copied in steps */
    size_t left = ESI_FRAGMENT_BYTES, lent = 0, size;
    for (int i = 0; i < 2; i++) { /* a head, then bytes */
        const uint8_t *bytes = esi_encode_lend(encoder, left, &size);
        if (bytes) {
            esi_assert(out->lent_count < ESI_OUTGOING_LENTS);
            out->lents[out->lent_count].at = out->used;
            out->lents[out->lent_count].bytes = bytes;
            out->lents[out->lent_count++].size = size;
            left -= size;
            lent += size;
        } else if (i == 0) {
            if (put_some(out, encoder, STEP))
                return lent;
            left -= STEP;
        }
    }
    if (left > 0)
        put_some(out, encoder, left);
    return lent;
}

/* Adds the next fragment of the first long message, and moves that message to the end of the queue. */
static void long_continue(struct esi_outgoing *out, struct esi_long *l)
{
    esi_assert(l->left > 0);
    out->longs = l->next;
    if (!out->longs)
        out->longs_end = &out->longs;
    if (!l->has_begun) {
        size_t start = frame_begin(out), first = out->lent_count;
        put_control(out, l->control);
        size_t lent = put_fragment(out, &l->encoder), before = out->used;
        frame_end(out, start, ESI_FRAME_FIRST, l->sequence, l->left, lent);
        for (size_t i = first; i < out->lent_count; i++)
            out->lents[i].at += out->used - before; /* unsigned: also if the terms were moved to the front */
        l->has_begun = true;
    } else {
        size_t start = out->used;
        buffer_reserve(out, LENGTH_BYTES);
        out->used += LENGTH_BYTES;
        put_u8(out, ESI_EXTERNAL_VERSION);
        put_u8(out, ESI_FRAME_NEXT);
        put_u64(out, l->sequence);
        put_u64(out, l->left);
        size_t lent = put_fragment(out, &l->encoder);
        write_u32(out->bytes + start, out->used - start - LENGTH_BYTES + lent);
    }
    if (--l->left > 0) {
        long_append(out, l);
    } else { /* its lent bytes must stay until they are written */
        l->next = out->ended;
        out->ended = l;
    }
}

void esi_outgoing_continue(struct esi_outgoing *out)
{
    for (int i = 0; i < ESI_OUTGOING_FRAGMENTS && out->longs; i++)
        long_continue(out, out->longs);
}

static void outgoing_add(struct esi_outgoing *out, es_term control, es_term payload, int64_t weight)
{
    esi_check(out->lent_count == 0);
    esi_check(!out->ended);
    if (defer_if_needed(out, control, payload, weight))
        return;
    struct esi_long *l = put_signal(out, control, payload, weight);
    if (l)
        l->arrival = ++out->arrivals;
}

void esi_outgoing_add(struct esi_outgoing *out, es_term control, es_term payload, int64_t weight)
{
    const int64_t number = number_of(control);
    es_term a = es_tuple_get(control, 1), b = es_tuple_get(control, 2), c = es_tuple_get(control, 3);
    if (!out->has_alternative && number == ESI_CONTROL_ALTERNATIVE)
        outgoing_add(out, es_lend(ES_TUPLE(ESI_CONTROL_ALIAS_SEND, b, c)), payload, weight);
    else if (out->lacks_exit_payload && number == ESI_CONTROL_PAYLOAD_EXIT)
        outgoing_add(out, es_lend(ES_TUPLE(ESI_CONTROL_EXIT, a, b, payload)), es_none(), weight);
    else if (out->lacks_exit_payload && number == ESI_CONTROL_PAYLOAD_EXIT2)
        outgoing_add(out, es_lend(ES_TUPLE(ESI_CONTROL_EXIT2, a, b, payload)), es_none(), weight);
    else if (out->lacks_exit_payload && number == ESI_CONTROL_PAYLOAD_MONITOR_EXIT)
        outgoing_add(out, es_lend(ES_TUPLE(ESI_CONTROL_MONITOR_EXIT, a, b, c, payload)), es_none(), weight);
    else
        outgoing_add(out, control, payload, weight);
}
