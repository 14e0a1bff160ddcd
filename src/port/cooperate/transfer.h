/* port/cooperate/transfer.h - one read or write of code that cooperates, which may take several system calls.
 *
 * A descriptor's flags are never changed, and never remembered: other threads and programs may share them. */
#ifndef PORT_COOPERATE_TRANSFER_H
#define PORT_COOPERATE_TRANSFER_H

#include "port/cooperate/wait.h"

struct esi_transfer {
    struct esi_waiting waiting; /* `one` has the descriptor, and POLLIN or POLLOUT */
    struct msghdr *message;
    int flags;
    size_t done_bytes;
    size_t index, offset; /* where it goes on in the message's vector */
};

static inline bool esi_transfer_is_write(const struct esi_transfer *t)
{
    return t->waiting.one.events == POLLOUT;
}

/* Notes that `bytes` more are done. True: the vector has more. */
static inline bool esi_transfer_advance(struct esi_transfer *t, size_t bytes)
{
    t->waiting.futile_count = 0;
    t->done_bytes += bytes;
    t->offset += bytes;
    for (; t->index < t->message->msg_iovlen; t->index++) {
        const size_t length = t->message->msg_iov[t->index].iov_len;
        if (t->offset < length)
            return true;
        t->offset -= length;
    }
    return false;
}

/* Returns a message with only the vector for the next system call. That may point to `part`. */
static inline struct msghdr esi_transfer_rest(const struct esi_transfer *t, struct iovec *part)
{
    struct iovec *next = &t->message->msg_iov[t->index];
    if (!t->offset)
        return (struct msghdr){.msg_iov = next, .msg_iovlen = t->message->msg_iovlen - t->index};
    *part = (struct iovec){(void *)((uintptr_t)next->iov_base + t->offset), next->iov_len - t->offset};
    return (struct msghdr){.msg_iov = part, .msg_iovlen = 1};
}

/* Each does what the blocking call does, and returns 0 or the error that has ended it. ENOTSOCK: the descriptor is
 * not of its kind, and nothing has happened. */
int esi_socket_transfer(struct esi_transfer *t);
int esi_pipe_transfer(struct esi_transfer *t);

#endif
