/* active.c - active mode: received data is sent to the owner as messages. The worker thread that gets events
 * from the poller reads the data and sends the messages.
 *
 * Data is read under the descriptor's lock, and only if there is credit for its message. Data that the owner
 * did not ask for stays in the kernel, and the peer has to wait. One visit reads a bounded amount. If more
 * may be left, the poller is asked for another event. */
#include <engset/port.h>

#include <errno.h>
#include "base/log.h"
#include "platform/os.h"
#include "platform/poller.h"
#include "port/edge.h"
#include "port/stream.h"
#include "proc/mailbox/message.h"
#include "proc/mailbox/send.h"
#include "proc/process/own.h"
#include "proc/schedule/schedule.h"
#include "proc/schedule/worker.h"

ES_ATOMS(tcp, tcp_closed, tcp_error, tcp_passive, econnreset, epipe, etimedout, ehostunreach, enetunreach,
         ebadf, emsgsize, enomem, eio);

enum { READ_AT_ONCE = 16 << 10, READS_A_VISIT = 16 };

static es_atom active_reason_of(int code)
{
    switch (code) {
    case ECONNRESET:
        return econnreset;
    case EPIPE:
        return epipe;
    case ETIMEDOUT:
        return etimedout;
    case EHOSTUNREACH:
        return ehostunreach;
    case ENETUNREACH:
        return enetunreach;
    case EBADF:
        return ebadf;
    case EMSGSIZE:
        return emsgsize;
    case ENOMEM:
        return enomem;
    default:
        return eio;
    }
}

/* ---------------------------------------------------------------- messages; all under the lock */

/* Sends `message` to the owner. `is_counted`: the message counts against the owner's message limit. That is
 * so in unlimited active mode. Other messages are bounded by the credit or are sent once, and dropping one
 * would lose bytes or leave the owner waiting. False: no memory. */
static bool active_tell(struct esi_descriptor *d, es_term message, bool is_counted)
{
    struct esi_message *block;
    if (esi_message_copy(message, &block) != ES_OK)
        return false;
    uint64_t owner = atomic_load_explicit(&d->owner, memory_order_relaxed);
    if (is_counted)
        esi_send_block(NULL, owner, block);
    else
        esi_send_uncounted(owner, block);
    return true;
}

/* Sends a message that is not counted. If there is no memory for it, the owner may wait for ever, so this is
 * logged. */
static void tell_with_retry(struct esi_descriptor *d, es_term message)
{
    if (!active_tell(d, message, false))
        esi_log_limited(1, ESI_LOG_ERROR, "no memory to tell the owner of descriptor %d of its end", d->fd);
}

static void spend(struct esi_descriptor *d, struct esi_stream *s)
{
    if (s->credit == ES_INFINITY || --s->credit > 0)
        return;
    tell_with_retry(d, es_lend(ES_TUPLE(tcp_passive, d->fd)));
}

static void active_tell_end(struct esi_descriptor *d, struct esi_stream *s, int code)
{
    s->credit = 0;
    s->is_told = true;
    if (code)
        tell_with_retry(d, es_lend(ES_TUPLE(tcp_error, d->fd, active_reason_of(code))));
    tell_with_retry(d, es_lend(ES_TUPLE(tcp_closed, d->fd)));
}

/* The data is lost, even if memory becomes available later. So the connection is shut down, and the peer
 * notices. */
static void active_give_up(struct esi_descriptor *d, struct esi_stream *s, int code)
{
    (void)esi_os_shutdown(d->fd, SHUT_RDWR); /* fails if the peer has already closed the connection */
    active_tell_end(d, s, code);
}

static bool tell_data(struct esi_descriptor *d, struct esi_stream *s, const char *data, size_t size)
{
    if (!active_tell(d, es_lend(ES_TUPLE(tcp, d->fd, es_bytes(data, size))), s->credit == ES_INFINITY)) {
        active_give_up(d, s, ENOMEM);
        return false;
    }
    spend(d, s);
    return true;
}

/* ---------------------------------------------------------------- reading; all under the lock */

/* STEP_LATER: the visit has read its share, and there may be more. Data that is already in the buffer is
 * always delivered, since no event would announce it. */
enum step { STEP_MORE, STEP_DRY, STEP_LATER };

/* Handles a read that returned no data: the end, an error, or EAGAIN. */
static enum step no_data(struct esi_descriptor *d, struct esi_stream *s, ssize_t count)
{
    int code = *es_errno();
    if (count < 0 && (code == EAGAIN || code == EWOULDBLOCK))
        return STEP_DRY;
    size_t rest = s->end - s->start;
    if (count == 0 && rest && s->packet == ES_PACKET_LINE) {
        bool told = tell_data(d, s, s->bytes + s->start, rest);
        esi_packet_drop(s, rest);
        if (!told || !s->credit)
            return STEP_DRY; /* the end is reported when there is credit again */
    }
    active_tell_end(d, s, count < 0 ? code : 0);
    return STEP_DRY;
}

static enum step raw_step(struct esi_descriptor *d, struct esi_stream *s, int *reads)
{
    if (s->end > s->start) {
        size_t rest = s->end - s->start;
        bool told = tell_data(d, s, s->bytes + s->start, rest);
        esi_packet_drop(s, rest);
        return told ? STEP_MORE : STEP_DRY;
    }
    if ((*reads)-- == 0)
        return STEP_LATER;
    char *buffer = esi_block_alloc(READ_AT_ONCE);
    if (!buffer) {
        active_give_up(d, s, ENOMEM);
        return STEP_DRY;
    }
    ssize_t count = esi_stream_read_now(d, buffer, READ_AT_ONCE);
    enum step step = STEP_MORE;
    if (count <= 0)
        step = no_data(d, s, count);
    else if (!tell_data(d, s, buffer, (size_t)count) ||
             (count < READ_AT_ONCE && atomic_load_explicit(&d->kind, memory_order_relaxed) == ESI_FD_TCP &&
              !atomic_load_explicit(&d->is_ended, memory_order_relaxed)))
        step = STEP_DRY; /* all data was read: an event will announce more */
    esi_block_free(buffer, READ_AT_ONCE);
    return step;
}

static enum step packet_step(struct esi_descriptor *d, struct esi_stream *s, int *reads)
{
    struct esi_packet packet;
    size_t missing = 0;
    es_err state = esi_packet_find(s, &packet, &missing);
    if (state == ES_ERANGE) {
        active_give_up(d, s, EMSGSIZE);
        return STEP_DRY;
    }
    if (state == ES_OK) {
        bool told = tell_data(d, s, packet.data, packet.size);
        esi_packet_drop(s, packet.whole);
        return told ? STEP_MORE : STEP_DRY;
    }
    if ((*reads)-- == 0)
        return STEP_LATER;
    ssize_t count = esi_packet_read(d, s, missing);
    if (count > 0)
        return STEP_MORE;
    if (count < 0 && *es_errno() == ENOMEM) {
        active_give_up(d, s, ENOMEM);
        return STEP_DRY;
    }
    return no_data(d, s, count);
}

/* Registered as the stream's `receive`. */
static void pump(struct esi_descriptor *d, struct esi_stream *s)
{
    if (s->holder)
        return;
    int reads = READS_A_VISIT;
    enum step step = STEP_MORE;
    while (step == STEP_MORE && s->credit && !s->is_told)
        step = s->packet == ES_PACKET_RAW ? raw_step(d, s, &reads) : packet_step(d, s, &reads);
    /* The poller checks the descriptor again and reports an event if there is more data. If that fails, no
     * more data can be delivered, only the end. */
    if (step == STEP_LATER &&
        esi_poller_modify(esi_node.poller, d->fd, ESI_POLL_EDGE, esi_descriptor_tag(d)) != ES_OK)
        active_give_up(d, s, EIO);
}

/* ---------------------------------------------------------------- asking for data */

static void add_credit(struct esi_stream *s, int64_t count)
{
    if (count <= 0)
        s->credit = count; /* passive, or unlimited */
    else if (s->credit != ES_INFINITY && __builtin_add_overflow(s->credit, count, &s->credit))
        s->credit = INT64_MAX;
}

static es_err activate(struct esi_descriptor *d, int64_t count)
{
    pthread_mutex_lock(&d->lock);
    es_err error = ES_ENOMEM;
    struct esi_stream *s = esi_stream_of(d);
    if (s)
        error = esi_edge_watch_locked(d);
    if (error == ES_OK) {
        s->receive = pump;
        add_credit(s, count);
        if (s->is_told && s->credit)
            active_tell_end(d, s, 0);
        pump(d, s);
    }
    pthread_mutex_unlock(&d->lock);
    return error;
}

es_err es_active(int fd, int64_t count)
{
    struct esi_process *self;
    struct esi_descriptor *d;
    es_err error = esi_stream_enter("active", fd, &self, &d);
    if (error != ES_OK)
        return error;
    if (!esi_descriptor_is_of(d, self) && esi_owns_fd(self, fd))
        d->owner = self->id; /* adopting does not find the owner */
    if (count < 0 && count != ES_INFINITY)
        error = esi_fail(self, ES_EINVAL, "active: a negative count");
    else if (!esi_descriptor_is_of(d, self))
        error =
            esi_fail(self, ES_ENOTFOUND, "active: descriptor %d is not this process's: see es_own_fd()", fd);
    else if ((error = activate(d, count)) != ES_OK)
        esi_fail(self, error, "active: descriptor %d: %s", fd, es_strerror(error));
    esi_charge(self, 1);
    esi_leave();
    return error;
}
