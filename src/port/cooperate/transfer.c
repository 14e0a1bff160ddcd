/* transfer.c - replaces the functions that read and write, and brings their arguments into one form. */
#include "port/cooperate/transfer.h"

#include <limits.h>
#include <sys/param.h>
#include <sys/stat.h>

ES_NORETURN void __chk_fail(void);

/* These never wait. */
static bool flags_go_to_libc(short events, int flags)
{
    return (flags & MSG_DONTWAIT) || (events == POLLIN && (flags & (MSG_ERRQUEUE | MSG_OOB)));
}

/* False: the call goes to libc as it is. An error after the first bytes is not reported, as by the kernel. */
static bool transfer(int fd, short events, struct msghdr *message, int flags, bool takes_any_file,
                     ssize_t *out)
{
    const int errno_before = esi_errno_get();
    const bool never_waits = flags_go_to_libc(events, flags);
    const enum esi_library_mode mode = never_waits ? esi_library_mode() : esi_cooperate_begin(fd);
    if (mode == ESI_LIBRARY_FAILS && esi_cooperate_is_connection(fd)) {
        esi_library_count_failure();
        *out = esi_cooperate_fail(ECONNRESET);
        return true;
    }
    if (mode == ESI_LIBRARY_BLOCKS || never_waits)
        return false;
    struct esi_transfer t = {
        .waiting = {.one = {.fd = fd, .events = events}, .is_exclusive = events == POLLIN},
        .message = message,
        .flags = flags,
    };
    int error = esi_socket_transfer(&t);
    if (error == ENOTSOCK && takes_any_file)
        error = esi_pipe_transfer(&t);
    const bool is_done = error != ENOTSOCK;
    *out = esi_cooperate_end(&t.waiting, (ssize_t)t.done_bytes, t.done_bytes || !is_done ? 0 : error,
                             errno_before);
    return is_done;
}

/* ---- calls for sockets ---- */

static ssize_t socket_sendmsg(int fd, struct msghdr *message, int flags)
{
    ssize_t result = 0;
    const bool is_done = transfer(fd, POLLOUT, message, flags, false, &result);
    return is_done ? result : esi_libc.sendmsg(fd, message, flags);
}

static ssize_t socket_recvmsg(int fd, struct msghdr *message, int flags)
{
    ssize_t result = 0;
    const bool is_done = message && transfer(fd, POLLIN, message, flags, false, &result);
    return is_done ? result : esi_libc.recvmsg(fd, message, flags);
}

/* sendmsg(2) and recvmsg(2) accept some wrong sizes that these two refuse. */
static ssize_t socket_sendto(int fd, void *buffer, size_t bytes, int flags, void *address, socklen_t size)
{
    struct iovec one = {buffer, MIN(bytes, INT_MAX)};
    struct msghdr message = {.msg_name = address, .msg_namelen = size, .msg_iov = &one, .msg_iovlen = 1};
    const bool is_valid = !address || (size > 0 && size <= sizeof(struct sockaddr_storage));
    ssize_t result = 0;
    const bool is_done = is_valid && transfer(fd, POLLOUT, &message, flags, false, &result);
    return is_done ? result : esi_libc.sendto(fd, buffer, bytes, flags, (struct sockaddr *)address, size);
}

static ssize_t socket_recvfrom(int fd, void *buffer, size_t bytes, int flags, void *address, socklen_t *size)
{
    struct iovec one = {buffer, MIN(bytes, INT_MAX)};
    struct msghdr message = {.msg_name = address, .msg_iov = &one, .msg_iovlen = 1};
    if (address)
        message.msg_namelen = size ? *size : UINT_MAX;
    ssize_t result = 0;
    const bool is_done =
        message.msg_namelen <= INT_MAX && transfer(fd, POLLIN, &message, flags, false, &result);
    if (!is_done)
        return esi_libc.recvfrom(fd, buffer, bytes, flags, (struct sockaddr *)address, size);
    if (result >= 0 && address && size)
        *size = message.msg_namelen;
    return result;
}

static ssize_t socket_send(int fd, void *buffer, size_t bytes, int flags)
{
    return socket_sendto(fd, buffer, bytes, flags, NULL, 0);
}

static ssize_t socket_recv(int fd, void *buffer, size_t bytes, int flags)
{
    return socket_recvfrom(fd, buffer, bytes, flags, NULL, NULL);
}

static ssize_t socket_recvfrom_chk(int fd, void *buffer, size_t bytes, size_t capacity, int flags,
                                   void *address, socklen_t *size)
{
    if (bytes > capacity)
        __chk_fail();
    return socket_recvfrom(fd, buffer, bytes, flags, address, size);
}

static ssize_t socket_recv_chk(int fd, void *buffer, size_t bytes, size_t capacity, int flags)
{
    return socket_recvfrom_chk(fd, buffer, bytes, capacity, flags, NULL, NULL);
}

/* ---- calls for any descriptor ---- */

/* recvmsg(2) without space would take a datagram, and readv(2) does not. */
static bool vector_has_bytes(const struct iovec *vector, int count)
{
    if (!vector || count > IOV_MAX)
        return false;
    for (int i = 0; i < count; i++) {
        if (vector[i].iov_len > 0)
            return vector[i].iov_len <= SSIZE_MAX;
    }
    return false;
}

static bool descriptor_transfer(int fd, bool is_write, struct iovec *vector, int count, ssize_t *out)
{
    struct msghdr message = {.msg_iov = vector, .msg_iovlen = (size_t)count};
    return vector_has_bytes(vector, count) &&
           transfer(fd, is_write ? POLLOUT : POLLIN, &message, 0, true, out);
}

static ssize_t descriptor_readv(int fd, struct iovec *vector, int count)
{
    ssize_t result = 0;
    return descriptor_transfer(fd, false, vector, count, &result) ? result
                                                                  : esi_libc.readv(fd, vector, count);
}

static ssize_t descriptor_writev(int fd, struct iovec *vector, int count)
{
    ssize_t result = 0;
    return descriptor_transfer(fd, true, vector, count, &result) ? result
                                                                 : esi_libc.writev(fd, vector, count);
}

static ssize_t descriptor_read(int fd, void *buffer, size_t bytes)
{
    ssize_t result = 0;
    return descriptor_transfer(fd, false, &(struct iovec){buffer, bytes}, 1, &result)
               ? result
               : esi_libc.read(fd, buffer, bytes);
}

static __attribute__((noinline)) bool descriptor_is_socket(int fd)
{
    struct stat status;
    return fstat(fd, &status) == 0 && S_ISSOCK(status.st_mode);
}

/* An empty datagram may have to wait, too. */
static ssize_t descriptor_write(int fd, void *buffer, size_t bytes)
{
    ssize_t result = 0;
    if (bytes == 0 && descriptor_is_socket(fd))
        return socket_send(fd, buffer, 0, 0);
    return descriptor_transfer(fd, true, &(struct iovec){buffer, bytes}, 1, &result)
               ? result
               : esi_libc.write(fd, buffer, bytes);
}

static ssize_t descriptor_read_chk(int fd, void *buffer, size_t bytes, size_t capacity)
{
    if (bytes > capacity)
        __chk_fail();
    return descriptor_read(fd, buffer, bytes);
}

static const struct esi_import transfer_rows[] = {
    ESI_COOPERATE_ROW(read, descriptor_read),
    ESI_COOPERATE_ROW(__read_chk, descriptor_read_chk),
    ESI_COOPERATE_ROW(readv, descriptor_readv),
    ESI_COOPERATE_ROW(write, descriptor_write),
    ESI_COOPERATE_ROW(writev, descriptor_writev),
    ESI_COOPERATE_ROW(recv, socket_recv),
    ESI_COOPERATE_ROW(__recv_chk, socket_recv_chk),
    ESI_COOPERATE_ROW(recvfrom, socket_recvfrom),
    ESI_COOPERATE_ROW(__recvfrom_chk, socket_recvfrom_chk),
    ESI_COOPERATE_ROW(recvmsg, socket_recvmsg),
    ESI_COOPERATE_ROW(send, socket_send),
    ESI_COOPERATE_ROW(sendto, socket_sendto),
    ESI_COOPERATE_ROW(sendmsg, socket_sendmsg),
    {.name = NULL},
};

const struct esi_layer esi_transfer_layer = {
    .purpose = "blocks only the process, not its thread",
    .scope = ESI_SCOPE_COOPERATING,
    .rows = transfer_rows,
};
