/* stream.c - reads and writes streams. Each call tries at once, and waits only if it must.
 *
 * A read that returns less than the buffer holds has taken all data. The next read then waits without a
 * system call first, since an event will come. So a request and its answer cost one system call each. This
 * holds only for TCP, and only until the poller has reported the peer's end or urgent data, since a read
 * stops before those. */
#include <sys/param.h>
#include "base/touch.h"
#include "port/stream.h"

#include <errno.h>
#include <fcntl.h>
#include <signal.h>
#include <stdio.h>
#include <string.h>
#include <sys/uio.h>
#include <unistd.h>
#include "base/alloc.h"
#include "platform/os.h"
#include "platform/poller.h"
#include "port/address.h"
#include "port/adopt.h"
#include "port/nonblocking.h"
#include "port/terminal.h"
#include "proc/process/own.h"
#include "proc/schedule/schedule.h"
#include "proc/schedule/worker.h"

void esi_stream_give_up(struct esi_process *self, int fd)
{
    esi_disown_fd(self, fd);
    esi_close_fd(fd);
}

/* ---------------------------------------------------------------- entering, and failing */

es_err esi_stream_enter(const char *call, int fd, struct esi_process **out, struct esi_descriptor **found)
{
    struct esi_process *self;
    es_err error = esi_fd_enter(call, &self);
    if (error != ES_OK)
        return error;
    struct esi_descriptor *d = esi_descriptor_find(fd);
    const bool is_known = d && atomic_load_explicit(&d->tracking, memory_order_relaxed) == ESI_TRACKED &&
                          esi_kind_is_stream(atomic_load_explicit(&d->kind, memory_order_relaxed));
    *found = d;
    error = is_known ? ES_OK : esi_adopt_stream(self, call, fd, found);
    if (error != ES_OK) {
        esi_leave();
        return error;
    }
    *out = self;
    return ES_OK;
}

es_err esi_stream_refused(struct esi_process *self, const char *call, struct esi_descriptor *d,
                          const char *said, int code)
{
    es_address peer = {.length = sizeof peer.storage};
    char where[ESI_ADDRESS_TEXT], why[128];
    bool is_gone = code == EPIPE || code == ECONNRESET || code == EBADF || code == ENOTCONN;
    if (esi_os_getpeername(d->fd, (struct sockaddr *)&peer.storage, &peer.length) == 0)
        esi_address_text(&peer, where);
    else
        snprintf(where, sizeof where, "descriptor %d", d->fd);
    es_err error = esi_fail(self, is_gone ? ES_ECLOSED : ES_EOS, "%s: %s: %s%s", call, where, said,
                            strerror_r(code, why, sizeof why));
    *es_errno() = code;
    return error;
}

/* ---------------------------------------------------------------- reading */

#define DRAINED_AT(edges) (UINT64_C(1) << 32 | (edges))

/* relaxed in both functions: a note that is missed costs one system call. A note names the value of `edges`
 * for which it was true, and any later event changes `edges`. `edges` wraps, so each read replaces the note:
 * otherwise a reader that always fills its buffer would meet an old one after 2^32 events. */
static bool is_drained(struct esi_descriptor *d, struct esi_edge edge)
{
    return atomic_load_explicit(&d->drained, memory_order_relaxed) == DRAINED_AT(edge.seen);
}

static void note_drained(struct esi_descriptor *d, struct esi_edge edge, size_t count, size_t size)
{
    const bool is_empty = count < size &&
                          atomic_load_explicit(&d->kind, memory_order_relaxed) == ESI_FD_TCP &&
                          !atomic_load_explicit(&d->is_ended, memory_order_relaxed);
    atomic_store_explicit(&d->drained, is_empty ? DRAINED_AT(edge.seen) : 0, memory_order_relaxed);
}

/* Tries to read once. Returns a count, or ES_EEXIST if there is no data yet. */
static int64_t try_to_read(struct esi_process *self, struct esi_descriptor *d, void *buffer, size_t size,
                           struct esi_edge edge)
{
    ssize_t count = esi_stream_read_now(d, buffer, size);
    if (count > 0)
        note_drained(d, edge, (size_t)count, size);
    if (count >= 0)
        return count;
    int code = *es_errno();
    if (code == EAGAIN || code == EWOULDBLOCK)
        return ES_EEXIST;
    return esi_stream_refused(self, "read", d, "", code);
}

bool esi_stream_is_drained(struct esi_descriptor *d)
{
    return is_drained(d, esi_edge_look(d, ESI_IN));
}

int64_t esi_stream_try_read(struct esi_process *self, struct esi_descriptor *d, void *buffer, size_t size)
{
    const struct esi_edge edge = esi_edge_look(d, ESI_IN);
    const int64_t count = is_drained(d, edge) ? ES_EEXIST : try_to_read(self, d, buffer, size, edge);
    if (count == ES_EEXIST) /* relaxed: as in note_drained() */
        atomic_store_explicit(&d->drained, DRAINED_AT(edge.seen), memory_order_relaxed);
    return count;
}

static int64_t stream_read_some(struct esi_process *self, struct esi_descriptor *d, void *buffer, size_t size,
                                int64_t deadline_ns)
{
    for (;;) {
        struct esi_edge edge = esi_edge_look(d, ESI_IN);
        bool was_tried = !is_drained(d, edge);
        int64_t result = was_tried ? try_to_read(self, d, buffer, size, edge) : ES_EEXIST;
        if (result != ES_EEXIST)
            return result;
        es_err error = esi_edge_wait(self, d, ESI_IN, edge, deadline_ns);
        /* Data may have arrived just before the deadline, without an event yet. */
        if (error == ES_ETIMEOUT && !was_tried &&
            (result = try_to_read(self, d, buffer, size, edge)) != ES_EEXIST)
            return result;
        if (error != ES_OK)
            return esi_fd_wait_failed(self, "read", d->fd, error);
    }
}

/* Returns data that was read ahead for packets. 0: there is none. ES_EINVAL: the descriptor is in active
 * mode. */
static int64_t read_ahead(struct esi_process *self, struct esi_descriptor *d, void *buffer, size_t size)
{
    int64_t result = 0;
    pthread_mutex_lock(&d->lock);
    struct esi_stream *s = atomic_load_explicit(&d->stream, memory_order_relaxed);
    if (s && s->credit) {
        result = ES_EINVAL;
    } else if (s && s->end > s->start) {
        size_t there = s->end - s->start;
        result = (int64_t)(there < size ? there : size);
        memcpy(buffer, s->bytes + s->start, (size_t)result);
        esi_packet_drop(s, (size_t)result);
    }
    pthread_mutex_unlock(&d->lock);
    if (result < 0)
        esi_fail(self, ES_EINVAL, "read: descriptor %d is active: its data comes as messages", d->fd);
    return result;
}

/* One read returns no more of that data, so es_read() need not touch the rest of a large buffer. */
enum { AHEAD_BYTES_MAX = 64 << 10 };

static int64_t read_once(struct esi_process *self, struct esi_descriptor *d, void *buffer, size_t size,
                         int64_t deadline_ns)
{
    int64_t result = 0;
    if (size == 0)
        return esi_fail(self, ES_EINVAL, "read: no room for even one byte");
    /* relaxed: read_ahead() takes the lock before it uses the data. */
    if (atomic_load_explicit(&d->stream, memory_order_relaxed))
        result = read_ahead(self, d, buffer, MIN(size, (size_t)AHEAD_BYTES_MAX));
    return result ? result : stream_read_some(self, d, buffer, size, deadline_ns);
}

enum { BYTES_A_REDUCTION = 1024 };

static void charge_bytes(struct esi_process *self, int64_t count)
{
    esi_charge(self, 1 + (count > 0 ? (int)(count / BYTES_A_REDUCTION) : 0));
}

/* If data was read ahead, the runtime itself writes to the buffer. */
static void touch_if_read_ahead(int fd, void *buffer, size_t size)
{
    struct esi_descriptor *d = esi_descriptor_find(fd);
    if (d && atomic_load_explicit(&d->stream, memory_order_relaxed))
        esi_touch_buffer(buffer, size);
}

int64_t es_read(int fd, void *buffer, size_t size, int64_t deadline_ns)
{
    struct esi_process *self;
    struct esi_descriptor *d;
    touch_if_read_ahead(fd, buffer, MIN(size, (size_t)AHEAD_BYTES_MAX));
    es_err error = esi_stream_enter("read", fd, &self, &d);
    if (error != ES_OK)
        return error;
    int64_t result = read_once(self, d, buffer, size, deadline_ns);
    charge_bytes(self, result);
    esi_leave();
    return result;
}

/* "12 of 100 bytes were read". */
static es_err stream_cut_off(struct esi_process *self, const char *call, struct esi_descriptor *d,
                             size_t done, size_t size, const char *what, es_err error)
{
    int code = *es_errno();
    esi_fail(self, error, "%s: descriptor %d: %zu of %zu bytes were %s: %s", call, d->fd, done, size, what,
             error == ES_ECLOSED && code == 0 ? "the other side sends no more" : es_strerror(error));
    *es_errno() = code;
    return error;
}

int64_t es_read_exactly(int fd, void *buffer, size_t size, int64_t deadline_ns)
{
    struct esi_process *self;
    struct esi_descriptor *d;
    size_t done = 0;
    touch_if_read_ahead(fd, buffer, size);
    es_err error = esi_stream_enter("read_exactly", fd, &self, &d);
    if (error != ES_OK)
        return error;
    while (done < size) {
        int64_t count = read_once(self, d, (char *)buffer + done, size - done, deadline_ns);
        if (count <= 0) {
            if (count == 0)
                *es_errno() = 0;
            if (count == 0 && done == 0)
                break;
            error = count == 0 ? ES_ECLOSED : (es_err)count;
            if (error == ES_ETIMEOUT || (error == ES_ECLOSED && done > 0))
                stream_cut_off(self, "read_exactly", d, done, size, "read", error);
            break;
        }
        done += (size_t)count;
        charge_bytes(self, count);
    }
    esi_leave();
    return error != ES_OK ? error : (int64_t)done;
}

/* ---------------------------------------------------------------- writing */

/* Pieces to write, of which `done` bytes are already written. */
struct pieces {
    const struct iovec *of;
    size_t count, done, size;
    bool is_packet;
};

/* For this file, a terminal is one more kind of pipe: send(2) works on neither. */
static ssize_t write_pipe_now(struct esi_descriptor *d, const struct iovec *pieces, size_t count)
{
    switch (atomic_load_explicit(&d->kind, memory_order_relaxed)) {
    case ESI_FD_PIPE:
        return esi_os_writev(d->fd, pieces, (int)count);
    case ESI_FD_ADOPTED_TERMINAL:
        return esi_terminal_write(d->fd, pieces, (int)count);
    default:
        return esi_nonblocking_transfer(d->fd, true, pieces, (int)count);
    }
}

/* A node with its own threads is not affected by SIGPIPE. A driven node runs on a thread of the program, and
 * writing to a pipe has no MSG_NOSIGNAL. So the signal is blocked and removed here. */
static ssize_t write_pipe(struct esi_descriptor *d, const struct iovec *pieces, size_t count)
{
    sigset_t only, before, pending;
    if (!esi_node.is_driven)
        return write_pipe_now(d, pieces, count);
    sigemptyset(&only);
    sigaddset(&only, SIGPIPE);
    sigpending(&pending);
    pthread_sigmask(SIG_BLOCK, &only, &before);
    ssize_t written = write_pipe_now(d, pieces, count);
    int code = *es_errno();
    if (written < 0 && code == EPIPE && !sigismember(&pending, SIGPIPE))
        (void)sigtimedwait(&only, NULL, &(struct timespec){0}); /* this write caused a SIGPIPE */
    pthread_sigmask(SIG_SETMASK, &before, NULL);
    *es_errno() = code;
    return written;
}

static ssize_t write_now(struct esi_descriptor *d, const struct pieces *p)
{
    struct iovec start[ESI_PIECES_MOST];
    size_t first = 0, done = p->done;
    while (done >= p->of[first].iov_len)
        done -= p->of[first++].iov_len;
    const size_t count = p->count - first;
    memcpy(start, p->of + first, count * sizeof *start);
    start->iov_base = (char *)start->iov_base + done;
    start->iov_len -= done;
    const uint8_t kind = atomic_load_explicit(&d->kind, memory_order_relaxed);
    const bool is_pipe =
        kind == ESI_FD_PIPE || kind == ESI_FD_ADOPTED_PIPE || kind == ESI_FD_ADOPTED_TERMINAL;
    ssize_t written;
    do
        written = is_pipe ? write_pipe(d, start, count)
                  : count == 1
                      ? esi_os_send(d->fd, start->iov_base, start->iov_len, MSG_DONTWAIT | MSG_NOSIGNAL)
                      : esi_os_sendmsg(d->fd, &(struct msghdr){.msg_iov = start, .msg_iovlen = count},
                                       MSG_DONTWAIT | MSG_NOSIGNAL);
    while (written < 0 && *es_errno() == EINTR);
    return written;
}

/* As write_now(), but fails with EBUSY instead of beginning a packet inside another. The lock makes the write
 * and its note one step, so writers of whole packets never hinder each other. */
static ssize_t write_packet_now(struct esi_descriptor *d, const struct pieces *p)
{
    ssize_t written = -1;
    int code = EBUSY;
    pthread_mutex_lock(&d->lock);
    struct esi_stream *s = atomic_load_explicit(&d->stream, memory_order_relaxed); /* NULL: it was closed */
    if (!s || !s->has_partial_packet || p->done > 0) {
        written = write_now(d, p);
        code = *es_errno();
    }
    if (s && written > 0)
        s->has_partial_packet = p->done + (size_t)written < p->size;
    pthread_mutex_unlock(&d->lock);
    *es_errno() = code;
    return written;
}

static int64_t write_refused(struct esi_process *self, struct esi_descriptor *d, const struct pieces *p,
                             int code)
{
    char said[80] = "";
    if (p->is_packet && code == EBUSY)
        return esi_fail(self, ES_EBUSY,
                        "write_packet: another packet is half written: let one process write, and close the "
                        "stream after an error");
    if (p->done > 0)
        snprintf(said, sizeof said, "%zu of %zu bytes were written: ", p->done, p->size);
    return esi_stream_refused(self, "write", d, said, code);
}

static es_err stream_write_all(struct esi_process *self, struct esi_descriptor *d, struct pieces *p,
                               int64_t deadline_ns)
{
    while (p->done < p->size) {
        struct esi_edge edge = esi_edge_look(d, ESI_OUT);
        ssize_t count = p->is_packet ? write_packet_now(d, p) : write_now(d, p);
        if (count >= 0) {
            p->done += (size_t)count;
            charge_bytes(self, count);
            continue;
        }
        int code = *es_errno();
        if (code != EAGAIN && code != EWOULDBLOCK)
            return (es_err)write_refused(self, d, p, code);
        es_err error = esi_edge_wait(self, d, ESI_OUT, edge, deadline_ns);
        if (error != ES_OK)
            return stream_cut_off(self, "write", d, p->done, p->size, "written", error);
    }
    return ES_OK;
}

int64_t esi_stream_write(struct esi_process *self, struct esi_descriptor *d, es_packet_type type,
                         const void *data, size_t size, int64_t deadline_ns)
{
    uint8_t header[4];
    const size_t header_size = esi_packet_header_size(type);
    for (size_t i = 0; i < header_size; i++)
        header[i] = (uint8_t)(size >> 8 * (header_size - 1 - i));
    const struct iovec of[2] = {{header, header_size}, {(void *)(uintptr_t)data, size}};
    struct pieces pieces = {of, 2, 0, header_size + size, type != ES_PACKET_RAW};
    es_err error = stream_write_all(self, d, &pieces, deadline_ns);
    return error == ES_OK ? (int64_t)size : error;
}

int64_t es_write(int fd, const void *data, size_t size, int64_t deadline_ns)
{
    struct esi_process *self;
    struct esi_descriptor *d;
    es_err error = esi_stream_enter("write", fd, &self, &d);
    if (error != ES_OK)
        return error;
    int64_t result = esi_stream_write(self, d, ES_PACKET_RAW, data, size, deadline_ns);
    esi_leave();
    return result;
}

es_err esi_stream_write_pieces(int fd, const struct iovec *of, size_t count, size_t *done,
                               int64_t deadline_ns)
{
    struct esi_process *self;
    struct esi_descriptor *d;
    struct pieces pieces = {of, count, *done, 0, false};
    for (size_t i = 0; i < count; i++)
        pieces.size += of[i].iov_len;
    es_err error = esi_stream_enter("write", fd, &self, &d);
    if (error != ES_OK)
        return error;
    error = stream_write_all(self, d, &pieces, deadline_ns);
    esi_leave();
    *done = pieces.done;
    return error;
}

/* ---------------------------------------------------------------- other calls */

es_err es_shutdown(int fd, int how)
{
    struct esi_process *self;
    struct esi_descriptor *d;
    es_err error = esi_stream_enter("shutdown", fd, &self, &d);
    if (error != ES_OK)
        return error;
    if (esi_os_shutdown(fd, how) != 0)
        error = esi_stream_refused(self, "shutdown", d, "", *es_errno());
    esi_leave();
    return error;
}

/* Makes `self` the owner of both ends. */
static es_err stream_own_both(struct esi_process *self, const int ends[2], int fds[2],
                              enum esi_descriptor_kind kind, const char *call)
{
    es_err error = esi_descriptor_open(self, ends[0], kind, call);
    if (error != ES_OK) {
        esi_os_close(ends[1]);
        return error;
    }
    error = esi_descriptor_open(self, ends[1], kind, call);
    if (error != ES_OK) {
        esi_stream_give_up(self, ends[0]);
        return error;
    }
    memcpy(fds, ends, 2 * sizeof *ends);
    return ES_OK;
}

es_err es_pipe(int fds[2])
{
    struct esi_process *self;
    int ends[2];
    es_err error = esi_fd_enter("pipe", &self);
    if (error != ES_OK)
        return error;
    error = esi_os_pipe2(ends, O_CLOEXEC | O_NONBLOCK) == 0
                ? stream_own_both(self, ends, ends, ESI_FD_PIPE, "pipe")
                : esi_fd_refused(self, "pipe", *es_errno());
    esi_leave();
    if (error == ES_OK)
        memcpy(fds, ends, sizeof ends);
    return error;
}

es_err es_stream_pair(int fds[2])
{
    struct esi_process *self;
    int ends[2];
    es_err error = esi_fd_enter("stream_pair", &self);
    if (error != ES_OK)
        return error;
    error = esi_os_socketpair(AF_UNIX, SOCK_STREAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0, ends) == 0
                ? stream_own_both(self, ends, ends, ESI_FD_UNIX, "stream_pair")
                : esi_fd_refused(self, "stream_pair", *es_errno());
    esi_leave();
    if (error == ES_OK)
        memcpy(fds, ends, sizeof ends);
    return error;
}

es_err es_local_address(int fd, es_address *out)
{
    es_address address = {.length = sizeof address.storage};
    if (esi_os_getsockname(fd, (struct sockaddr *)&address.storage, &address.length) != 0)
        return ES_EOS;
    *out = address;
    return ES_OK;
}

es_err es_peer_address(int fd, es_address *out)
{
    es_address address = {.length = sizeof address.storage};
    if (esi_os_getpeername(fd, (struct sockaddr *)&address.storage, &address.length) != 0)
        return *es_errno() == ENOTCONN ? ES_ECLOSED : ES_EOS;
    *out = address;
    return ES_OK;
}
