/* socket_transfer.c - a blocking sendmsg(2) or recvmsg(2), made of calls with MSG_DONTWAIT.
 *
 * A new call does not always do what the blocked one would. The differences are named where they are made up for;
 * tests/differential compares the results with the kernel's. */
#include <sys/ioctl.h>
#include "port/cooperate/transfer.h"

struct socket_transfer {
    struct esi_transfer *t;
    size_t control_bytes; /* of the caller's buffer */
    bool has_waited;
    bool blocks; /* the rest is left to the kernel */
};

static bool socket_is_unix(int fd)
{
    return esi_cooperate_option(fd, SO_DOMAIN) == AF_UNIX;
}

/* ---- one try ---- */

enum { WHOLE_PARTS_MAX = 16 };

/* A passed descriptor ends a read. So the rest of a short vector goes to the kernel at once. */
static bool socket_tries_one_part(const struct esi_transfer *t)
{
    return t->offset > 0 && t->message->msg_iovlen - t->index > WHOLE_PARTS_MAX;
}

/* The address goes with the first bytes only. So do the control data of a write, and its SIGPIPE. */
static __attribute__((noinline)) ssize_t socket_try(const struct socket_transfer *s)
{
    const struct esi_transfer *t = s->t;
    const int fd = t->waiting.one.fd;
    const int flags = s->blocks ? t->flags : t->flags | MSG_DONTWAIT;
    if (!t->done_bytes && esi_transfer_is_write(t))
        return esi_libc.sendmsg(fd, t->message, flags);
    if (!t->done_bytes)
        return esi_libc.recvmsg(fd, t->message, flags);

    struct iovec parts[WHOLE_PARTS_MAX];
    struct msghdr rest = esi_transfer_rest(t, parts);
    if (t->offset > 0 && !socket_tries_one_part(t)) {
        for (size_t i = t->index + 1; i < t->message->msg_iovlen; i++)
            parts[rest.msg_iovlen++] = t->message->msg_iov[i];
    }
    if (esi_transfer_is_write(t))
        return esi_libc.sendmsg(fd, &rest, (flags & ~MSG_FASTOPEN) | MSG_NOSIGNAL);
    rest.msg_control = t->message->msg_control;
    rest.msg_controllen = s->control_bytes;
    const ssize_t count = esi_libc.recvmsg(fd, &rest, flags);
    if (count > 0) {
        t->message->msg_controllen = rest.msg_controllen;
        t->message->msg_flags |= rest.msg_flags;
    }
    return count;
}

/* ---- before a further try; 0: make it, EAGAIN: wait, or the error that ends the call ---- */

/* A blocked write to a Unix stream takes the socket's error, where a new one would report EPIPE. One to TCP that
 * has sent some bytes leaves the error for the next call. */
static int socket_check_write(const struct esi_transfer *t)
{
    const int fd = t->waiting.one.fd;
    const int reset = POLLERR | POLLHUP;
    if ((esi_cooperate_events(fd, 0) & reset) != reset)
        return 0;
    if (socket_is_unix(fd))
        return esi_cooperate_option(fd, SO_ERROR);
    return t->done_bytes ? EPIPE : 0;
}

/* A read that has some bytes ends at urgent data. From TCP it also leaves an error for the next call, so it may go
 * on only if there are bytes. The events are read first: bytes come before the end. */
static int socket_check_read(const struct esi_transfer *t)
{
    const int fd = t->waiting.one.fd;
    const int events = esi_cooperate_events(fd, POLLRDHUP | POLLPRI);
    int bytes = 0;
    if ((events & POLLPRI) && sockatmark(fd) == 1)
        return EPIPE;
    const bool is_known = ioctl(fd, FIONREAD, &bytes) == 0;
    if (!is_known || bytes > 0 || socket_is_unix(fd))
        return 0;
    return events & POLLRDHUP ? EPIPE : EAGAIN;
}

static int socket_check(const struct socket_transfer *s)
{
    if (s->blocks)
        return 0;
    if (esi_transfer_is_write(s->t))
        return s->has_waited || s->t->done_bytes ? socket_check_write(s->t) : 0;
    return s->t->done_bytes ? socket_check_read(s->t) : 0;
}

/* ---- after a try that has not filled the vector ---- */

/* Credentials that do not fit set MSG_CTRUNC too. */
static bool socket_has_passed_descriptors(int fd, struct msghdr *message)
{
    for (struct cmsghdr *part = CMSG_FIRSTHDR(message); part; part = CMSG_NXTHDR(message, part)) {
        if (part->cmsg_level == SOL_SOCKET && part->cmsg_type == SCM_RIGHTS)
            return true;
    }
    return (message->msg_flags & MSG_CTRUNC) && socket_is_unix(fd) &&
           esi_cooperate_option(fd, SO_PASSCRED) == 0;
}

static bool socket_wants_more(const struct socket_transfer *s)
{
    const struct esi_transfer *t = s->t;
    const int fd = t->waiting.one.fd;
    if (esi_transfer_is_write(t))
        return s->has_waited || esi_cooperate_is_blocking(fd);
    if (!(t->flags & MSG_WAITALL) && (ssize_t)t->done_bytes >= esi_cooperate_option(fd, SO_RCVLOWAT))
        return false;
    if (esi_cooperate_option(fd, SO_TYPE) != SOCK_STREAM || socket_has_passed_descriptors(fd, t->message))
        return false;
    return s->has_waited || esi_cooperate_is_blocking(fd);
}

/* ---- the whole call ---- */

/* Returns 0 to try again, or the error. */
static int socket_wait(struct socket_transfer *s)
{
    struct esi_waiting *waiting = &s->t->waiting;
    const bool is_write = esi_transfer_is_write(s->t);
    if (!s->has_waited && !esi_cooperate_is_blocking(waiting->one.fd))
        return EAGAIN;
    if (!waiting->until_ns)
        waiting->until_ns = esi_cooperate_socket_until(waiting->one.fd, is_write ? SO_SNDTIMEO : SO_RCVTIMEO);
    /* shutdown(2) of one direction ends a write to a full Unix socket, and gives no event. */
    if (is_write && !s->has_waited)
        waiting->may_miss_event = socket_is_unix(waiting->one.fd);
    s->has_waited = true;
    /* After shutdown(2), only a blocking read of datagrams returns 0. It does so at once. */
    if (!is_write && waiting->futile_count &&
        (esi_cooperate_events(waiting->one.fd, POLLRDHUP) & POLLRDHUP)) {
        s->blocks = !s->t->done_bytes;
        return 0;
    }
    const int fd = waiting->one.fd;
    enum esi_waited waited = esi_cooperate_wait(waiting);
    if (waited == ESI_WAITED_RETRY && waiting->one.fd != fd) /* a close has woken it, and is no event */
        waited = esi_cooperate_wait(waiting);
    s->blocks = waited == ESI_WAITED_BLOCK;
    if (waited == ESI_WAITED_KILLED)
        return esi_cooperate_is_connection(waiting->one.fd) ? ECONNRESET : EINTR;
    return waited == ESI_WAITED_TIMEOUT ? EAGAIN : 0;
}

/* The bytes stay in the socket, so it stays readable, and each try begins anew. A Unix socket gives what it has. */
static int socket_wait_to_peek(struct socket_transfer *s)
{
    struct esi_transfer *t = s->t;
    if (socket_is_unix(t->waiting.one.fd))
        return EAGAIN;
    t->waiting.is_rare = true;
    s->blocks = esi_cooperate_events(t->waiting.one.fd, POLLRDHUP) & POLLRDHUP;
    const int error = s->blocks ? 0 : socket_wait(s);
    if (error)
        return error;
    t->done_bytes = t->index = t->offset = 0;
    t->message->msg_controllen = s->control_bytes;
    return 0;
}

/* A try has moved `bytes`. Returns 0 to try again. */
static int socket_go_on(struct socket_transfer *s, size_t bytes)
{
    struct esi_transfer *t = s->t;
    const bool was_part = socket_tries_one_part(t);
    const bool has_more = esi_transfer_advance(t, bytes);
    const bool is_cut_short = s->blocks && (!was_part || t->offset > 0);
    if (!has_more || is_cut_short || !socket_wants_more(s))
        return EAGAIN;
    if (!esi_transfer_is_write(t))
        return t->flags & MSG_PEEK ? socket_wait_to_peek(s) : 0;
    /* A Unix stream has its time limit for each buffer. */
    if (t->waiting.until_ns != ESI_NO_DEADLINE && socket_is_unix(t->waiting.one.fd))
        t->waiting.until_ns = 0;
    return 0;
}

/* Several system calls would not do quite the same as one. */
static bool socket_call_is_rare(const struct socket_transfer *s)
{
    if (esi_transfer_is_write(s->t))
        return s->t->flags & (MSG_OOB | MSG_FASTOPEN | MSG_ZEROCOPY);
    return (s->t->flags & MSG_WAITALL) && s->control_bytes > 0;
}

int esi_socket_transfer(struct esi_transfer *t)
{
    struct socket_transfer s = {.t = t,
                                .control_bytes = esi_transfer_is_write(t) ? 0 : t->message->msg_controllen};
    if (socket_call_is_rare(&s))
        s.blocks = !esi_cooperate_is_blocking(t->waiting.one.fd) || esi_cooperate_take_thread();
    for (;;) {
        int error = socket_check(&s);
        const ssize_t count = error ? -1 : socket_try(&s);
        if (count == 0)
            return 0;
        if (!error)
            error = esi_cooperate_error(count);
        if (error == EINPROGRESS && !s.blocks && esi_cooperate_is_blocking(t->waiting.one.fd)) {
            t->flags &= ~MSG_FASTOPEN; /* it has begun to connect */
            error = EAGAIN;
        }
        if (count > 0)
            error = socket_go_on(&s, (size_t)count);
        else if (error == EAGAIN && !s.blocks)
            error = socket_wait(&s);
        if (error)
            return error;
    }
}
