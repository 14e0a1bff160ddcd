/* writer.c - the loop of a connection process: encodes the signals in its mailbox, and writes them in
 * batches. */
#include "cluster/conn/writer.h"

#include <engset/call.h>
#include <engset/link.h>
#include <engset/logger.h>
#include <engset/match.h>
#include <engset/memory.h>
#include <engset/port.h>
#include <engset/process.h>
#include <engset/receive.h>
#include <string.h>
#include <sys/socket.h>
#include "base/assert.h"
#include "base/probe.h"
#include "behaviour/retry.h"
#include "cluster/conn/connection_table.h"
#include "cluster/conn/control.h"
#include "cluster/conn/encode.h"
#include "cluster/conn/tick.h"
#include "cluster/node/failure_history.h"
#include "cluster/node/identity.h"
#include "cluster/signal/link_table.h"
#include "cluster/signal/monitor_table.h"
#include "cluster/signal/peer_capabilities.h"
#include "link/remote.h"
#include "platform/clock.h"
#include "port/stream.h"
#include "proc/mailbox/block.h"
#include "proc/mailbox/room.h"
#include "proc/mailbox/send.h"
#include "proc/mailbox/send_wait.h"
#include "proc/node/outside.h"
#include "proc/process/process.h"
#include "proc/schedule/schedule.h"
#include "term/build.h"

ES_ATOMS(signal_, watched, forgotten, refused, fired, tick, busy, connection);
ES_ATOM(nothing, "");

enum {
    OUT_BYTES = 65536,     /* a batch of this size is written */
    BATCH_MESSAGES = 4096, /* so is a batch of so many messages, which may have added no bytes */
    SIGNALS_MAX = 1000000, /* the connection ends when so many are queued */
    CHECK_MS = 100,        /* how often a blocked write checks the queue */
};

#define LOG_AGAIN_NS INT64_C(60000000000)

/* A process that has sent a long message, and waits until fewer bytes wait for the connection. */
struct waiter {
    struct waiter *next;
    es_term from;
};

struct writer {
    int fd;
    es_atom node;
    int64_t logged_ns;  /* when the busy connection was last logged */
    int64_t written_ns; /* when the last write began */
    int64_t expire_ns;  /* the next call of esi_link_table_expire_unlinks() */
    uint64_t lacks;     /* esi_peer_capabilities_lacks() */
    struct esi_monitor_table monitors;
    struct esi_outgoing out;
    int batch_messages; /* received since the last write */
    struct waiter *waiters;
    int64_t awaited_bytes; /* queued when the oldest waiter came, less those written since */
    bool has_written;      /* since the last tick of the other node */
    bool is_cut;           /* a write failed, perhaps within a frame: nothing may follow */
    bool is_lost;          /* the reader has ended the connection */
};

/* Queues and counts the message even if the mailbox is full. Senders that can wait then get back-pressure. */
static void writer_push(es_pid conn, struct esi_message *message)
{
    struct esi_process *p = esi_process_slot(conn.id);
    message->is_counted = p && esi_room_overdraw(p, conn.id) == ESI_ROOM_TAKEN;
    if (message->is_counted && esi_room_count(p->queued) == SIGNALS_MAX)
        esi_conn_table_fail(conn.id);
    esi_send_uncounted(conn.id, message);
}

es_err esi_writer_queue(es_pid conn, es_literal message, int64_t weight)
{
    struct esi_message *block;
    struct esi_process *self = esi_enter();
    if (!self && !esi_outside_enter())
        return ES_ECLOSED;
    es_err error = esi_message_copy(es_lend(message), &block);
    if (error == ES_OK && weight)
        esi_conn_table_add_bytes(conn.id, weight);
    if (error == ES_OK)
        writer_push(conn, block);
    if (self)
        esi_leave();
    else
        esi_outside_leave();
    return error;
}

es_err esi_writer_queue_wait(es_pid conn, es_literal message, int64_t weight, int64_t timeout_ms)
{
    struct esi_process *self = esi_enter();
    const es_err error = esi_send_wait_local(self, esi_from_local_pid(conn.id), es_lend(message), timeout_ms);
    if (error == ES_OK && weight)
        esi_conn_table_add_bytes(conn.id, weight);
    esi_charge(self, ESI_REDUCTIONS_A_SEND_WAIT);
    esi_leave();
    return error;
}

es_err esi_writer_notify(es_pid conn, es_literal message)
{
    return esi_writer_queue(conn, message, 0);
}

es_err esi_writer_send(es_pid conn, es_atom name, es_literal message)
{
    return esi_writer_notify(
        conn, ES_TUPLE(signal_, ES_TUPLE(ESI_CONTROL_REG_SEND, es_self(), nothing, name), message));
}

bool esi_writer_is_busy(es_pid conn)
{
    struct esi_process *p = esi_process_slot(conn.id);
    return p && (!esi_room_has_any(p) || esi_conn_table_add_bytes(conn.id, 0) > esi_busy_bytes());
}

es_err esi_writer_request_progress(es_pid conn, es_literal tag)
{
    return esi_writer_notify(conn, ES_TUPLE(es_am_gen_call, ES_TUPLE(es_self(), tag), busy));
}

enum { TRIPLE = 3, AROUND_WORDS = 2 * (1 + TRIPLE) + ESI_PID_WORDS };

/* Makes the block's term {signal, {SEND_SENDER, From, To}, Term}, in its first AROUND_WORDS words. */
static void writer_wrap(struct esi_message *block, uint64_t from, es_pid to)
{
    uint64_t *free = block->words, *signal, *control;
    const es_term message = block->term;
    block->term = esi_put_tuple(&free, TRIPLE, &signal);
    signal[0] = signal_.w;
    signal[1] = esi_put_tuple(&free, TRIPLE, &control).w;
    signal[2] = message.w;
    control[0] = esi_word_of_small(ESI_CONTROL_SEND_SENDER);
    control[1] = esi_from_local_pid(from).w;
    control[2] = esi_put_pid(&free, to).w;
    esi_check(free <= block->words + AROUND_WORDS);
    block->tag = esi_tuple_tag(TRIPLE, signal_);
}

bool esi_writer_try_send(es_pid conn, es_pid to, es_term message)
{
    enum { REDUCTIONS = 4 };
    struct esi_process *p = esi_process_slot(conn.id), *self = esi_enter_here();
    struct esi_message *block;
    if (!self)
        return false;
    bool is_sent = p && esi_room_has_any(p) &&
                   esi_message_copy_behind_here(AROUND_WORDS * sizeof(uint64_t), message, &block) == ES_OK;
    if (is_sent) {
        writer_wrap(block, self->id, to);
        is_sent = esi_room_take(p, conn.id) == ESI_ROOM_TAKEN;
        block->is_counted = is_sent;
        esi_probe(POST, self->id, is_sent ? conn.id : 0, (uintptr_t)block);
        if (!is_sent || !esi_signal_push_at(p, conn.id, block))
            esi_message_free(block);
        esi_charge(self, REDUCTIONS);
    }
    esi_leave_here();
    return is_sent;
}

/* ---- monitors ---- */

/* Notifies the watcher that `object` has ended, and drops `object`. */
static void put_down(struct writer *w, es_pid watcher, es_ref there, es_term object, es_term reason)
{
    esi_outgoing_add(&w->out, es_lend(ES_TUPLE(ESI_CONTROL_PAYLOAD_MONITOR_EXIT, object, watcher, there)),
                     reason, 0);
    es_drop(object);
}

static void down(struct writer *w, es_ref here, es_term reason)
{
    es_pid watcher;
    es_ref there;
    es_term object;
    if (esi_monitor_table_take(&w->monitors, here, &watcher, &there, &object))
        put_down(w, watcher, there, object, reason);
}

static void forget(struct writer *w, es_ref there)
{
    es_ref here = esi_monitor_table_remove(&w->monitors, there);
    if (here.id)
        es_demonitor(here, ES_DEMONITOR_FLUSH);
}

static void refuse(struct writer *w, es_ref there, es_term reason)
{
    es_ref here = esi_monitor_table_find(&w->monitors, there);
    if (!here.id)
        return;
    es_demonitor(here, ES_DEMONITOR_FLUSH);
    down(w, here, reason);
}

static void fire(es_ref ref, es_term reason)
{
    struct esi_process *self = esi_enter();
    esi_monitor_fire(self, ref.id, reason);
    esi_leave();
}

/* ---- processes that wait ---- */

static void waiters_release(struct writer *w)
{
    while (w->waiters) {
        struct waiter *waiter = w->waiters;
        w->waiters = waiter->next;
        ESI_RETRY(es_reply_to(waiter->from, es_am_ok));
        es_drop(waiter->from);
        es_free(waiter);
    }
}

static void log_if_busy(struct writer *w)
{
    const int64_t bytes = esi_conn_table_add_bytes(es_self().id, 0),
                  messages = (int64_t)esi_room_count(esi_process_slot(es_self().id)->queued);
    const bool has_bytes = bytes > esi_busy_bytes();
    if ((!has_bytes && messages < ESI_WRITER_CAPACITY) || es_now_ns() - w->logged_ns < LOG_AGAIN_NS)
        return;
    w->logged_ns = es_now_ns();
    es_log(ES_LOG_WARNING, "%lld %s wait for the connection to %s, and processes that send to it are blocked",
           (long long)(has_bytes ? bytes : messages), has_bytes ? "bytes" : "messages",
           es_atom_text(w->node));
}

static void waiter_add(struct writer *w, es_term from)
{
    struct waiter *waiter = es_alloc(sizeof *waiter);
    *waiter = (struct waiter){w->waiters, es_keep(from)};
    const int64_t queued_bytes = esi_conn_table_add_bytes(es_self().id, 0);
    if (!w->waiters)
        w->awaited_bytes = queued_bytes;
    w->waiters = waiter;
    if (queued_bytes <= esi_busy_bytes())
        waiters_release(w);
    else
        log_if_busy(w);
}

/* Replies never wait, and may keep the connection busy for ever. So the waiters also continue when as many bytes
 * have been written as were ahead of them. */
static void written(struct writer *w, int64_t weight)
{
    if (!weight)
        return;
    const int64_t queued_bytes = esi_conn_table_add_bytes(es_self().id, -weight);
    w->awaited_bytes -= weight;
    if (queued_bytes <= esi_busy_bytes() || w->awaited_bytes <= 0)
        waiters_release(w);
}

/* The process receives no message while a write blocks, so this function checks the queue at intervals. */
static bool write_pieces(struct writer *w, const struct iovec *pieces, size_t count)
{
    size_t done = 0;
    int64_t now_ns = es_now_ns();
    const int64_t deadline_ns = esi_tick_deadline_ns(now_ns);
    esi_assert(!w->is_cut);
    w->written_ns = now_ns;
    for (;;) {
        const size_t done_before = done;
        es_err error =
            esi_stream_write_pieces(w->fd, pieces, count, &done, now_ns + CHECK_MS * ESI_NS_PER_MS);
        esi_conn_table_add_traffic(es_self().id, 0, (int64_t)(done - done_before));
        if (error != ES_ETIMEOUT)
            return error == ES_OK;
        now_ns = es_now_ns();
        if (now_ns >= deadline_ns || esi_conn_table_has_failed(es_self().id))
            return false;
        log_if_busy(w);
    }
}

/* Writes what is ready. A long message adds its next fragment to it. */
static bool write_out(struct writer *w)
{
    if (w->is_cut || esi_conn_table_has_failed(es_self().id))
        return false;
    esi_outgoing_continue(&w->out);
    struct iovec pieces[ESI_OUTGOING_PIECES];
    _Static_assert((int)ESI_OUTGOING_PIECES <= (int)ESI_PIECES_MOST, "one write takes all pieces");
    size_t count = esi_outgoing_pieces(&w->out, pieces);
    w->has_written |= count > 0;
    w->is_cut = count > 0 && !write_pieces(w, pieces, count);
    w->batch_messages = 0;
    written(w, esi_outgoing_written(&w->out));
    return !w->is_cut;
}

/* A frame without content shows the other node that this one lives. */
static bool write_tick(struct writer *w)
{
    esi_outgoing_add_tick(&w->out);
    return write_out(w);
}

/* The time until a tick is due. It counts from the last write: not each message leads to one. */
static int64_t tick_left_ms(const struct writer *w)
{
    return esi_tick_left_ms(es_now_ns() - w->written_ns);
}

/* Expires unlinks and writes a tick, if they are due. False: the connection ends. */
static bool write_if_due(struct writer *w)
{
    if (w->written_ns >= w->expire_ns) {
        esi_link_table_expire_unlinks();
        w->expire_ns = esi_tick_deadline_ns(w->written_ns);
    }
    return tick_left_ms(w) > 0 || write_tick(w);
}

/* The peer may expect ticks more often than this node sends them. So its tick gets a reply if nothing was
 * written since its previous tick. The reply counts as a write, so two nodes do not reply to one another for
 * ever. */
static bool answer_tick(struct writer *w)
{
    if (!w->has_written && !w->out.used)
        return write_tick(w);
    w->has_written = false;
    return true;
}

/* ---- the connection process's loop ---- */

/* The process that encrypts (engset/tls.h) closes the connection when it has sent all. Then the process that
 * reads here ends. */
static void wait_until_encrypted(void)
{
    es_receive {
        es_case(ES_TUPLE(es_am_EXIT, ES_ANY, ES_ANY)) {
        }
        es_after(esi_tick_ms()) {
        }
    }
}

static inline void write_signal(struct writer *w, es_term control, es_term payload, int64_t weight)
{
    if (!w->lacks || !esi_peer_capabilities_replace(w->lacks, control, &w->out))
        esi_outgoing_add(&w->out, control, payload, weight);
    else
        written(w, weight);
}

/* Acts on one of the rarer messages of writer.h. False: the connection ends. */
static __attribute__((noinline)) bool write_take_other(struct writer *w, es_term message)
{
    es_term control, payload, object, from;
    es_pid watcher;
    es_ref here, there;
    int64_t weight;
    if (es_match(message, ES_TUPLE(signal_, &control, &payload, &weight)))
        write_signal(w, control, payload, weight);
    else if (es_match(message, ES_TUPLE(signal_, &control)))
        write_signal(w, control, es_none(), 0);
    else if (es_match(message, ES_TUPLE(fired, &here, &payload)))
        fire(here, payload);
    else if (es_is(message, tick))
        return answer_tick(w);
    else if (es_match(message, ES_TUPLE(watched, &here, &watcher, &there, &object)))
        esi_monitor_table_add(&w->monitors, here, watcher, there, object);
    else if (es_match(message, ES_TUPLE(forgotten, &there)))
        forget(w, there);
    else if (es_match(message, ES_TUPLE(refused, &there, &payload)))
        refuse(w, there, payload);
    else if (es_match(message, ES_TUPLE(es_am_DOWN, &here, ES_ANY, ES_ANY, &payload)))
        down(w, here, payload);
    else if (es_match(message, ES_TUPLE(es_am_gen_call, &from, busy)))
        waiter_add(w, from);
    else if (es_match(message, ES_TUPLE(es_am_EXIT, ES_ANY, &payload))) {
        w->is_lost = es_match(payload, ES_TUPLE(connection, ES_ANY)); /* reader.h */
        return false;
    }
    return true;
}

static void write_report_end(const struct writer *w, uint64_t flags)
{
    static const char overloaded[] = "there is no memory, or 1,000,000 signals wait for it";
    const char *node = es_atom_text(w->node);
    if (esi_conn_table_has_failed(es_self().id)) {
        es_log(ES_LOG_WARNING, "the connection to %s is closed: %s", node, overloaded);
        esi_failure_history_add(node, overloaded);
    } else if (!w->is_lost && (flags & ESI_NODE_PUBLISHED)) {
        esi_failure_history_add(node, w->is_cut ? "the other node has closed it, or does not read"
                                                : "this node has closed it");
    }
}

bool esi_write_signals(int fd, es_atom node, uint64_t flags, const struct esi_alias *alias)
{
    const int64_t now_ns = es_now_ns();
    struct writer w = {.fd = fd,
                       .node = node,
                       .logged_ns = now_ns - LOG_AGAIN_NS,
                       .written_ns = now_ns,
                       .lacks = esi_peer_capabilities_lacks(flags)};
    bool is_up = true;
    esi_outgoing_init(&w.out, flags, alias);
    while (is_up) {
        es_term control, payload, message;
        es_receive {
            es_case(ES_TUPLE(signal_, &control, &payload))
                write_signal(&w, control, payload, 0);
            es_case(&message)
                is_up = write_take_other(&w, message) && write_if_due(&w);
            es_after(w.out.used || w.out.longs ? 0 : tick_left_ms(&w))
                is_up = w.out.used || w.out.longs ? write_out(&w) : write_if_due(&w);
        }
        w.batch_messages++;
        if (w.out.used >= OUT_BYTES || w.batch_messages >= BATCH_MESSAGES)
            is_up = write_out(&w) && is_up;
    }
    do /* the last signals, if this node ends the connection */
        is_up = write_out(&w);
    while (is_up && (w.out.used || w.out.longs));
    write_report_end(&w, flags);
    if (is_up && !w.is_lost && esi_self()->encrypt && es_shutdown(fd, SHUT_WR) == ES_OK)
        wait_until_encrypted();
    return !w.is_cut;
}
