/* nonblocking.c - makes a system call that must not block on a descriptor that may. */
#include "port/nonblocking.h"

#include <errno.h>
#include <fcntl.h>
#include <poll.h>
#include <pthread.h>

/* Held while a descriptor has our O_NONBLOCK: another thread would take that for the program's. */
static pthread_mutex_t lock = PTHREAD_MUTEX_INITIALIZER;

static bool nonblocking_set_if_ready(int fd, short events, int flags)
{
    struct pollfd one = {.fd = fd, .events = events};
    const int count = poll(&one, 1, 0);
    if (count == 0)
        errno = EAGAIN;
    return count > 0 && fcntl(fd, F_SETFL, flags | O_NONBLOCK) == 0;
}

int esi_nonblocking_begin(int fd, short events)
{
    pthread_mutex_lock(&lock);
    const int flags = fcntl(fd, F_GETFL);
    const bool blocks = flags >= 0 && !(flags & O_NONBLOCK);
    if (blocks && nonblocking_set_if_ready(fd, events, flags))
        return flags;
    pthread_mutex_unlock(&lock);
    return blocks ? -1 : flags;
}

void esi_nonblocking_end(int fd, int flags)
{
    if (flags & O_NONBLOCK)
        return;
    const int code = errno;
    (void)fcntl(fd, F_SETFL, flags); /* it fails only if `fd` was closed */
    pthread_mutex_unlock(&lock);
    errno = code;
}

ssize_t esi_nonblocking_transfer(int fd, bool is_write, const struct iovec *pieces, int count)
{
    ssize_t result = (is_write ? pwritev2 : preadv2)(fd, pieces, count, -1, RWF_NOWAIT);
    if (result >= 0 || errno != EOPNOTSUPP)
        return result;
    const int flags = esi_nonblocking_begin(fd, is_write ? POLLOUT : POLLIN);
    if (flags < 0)
        return -1;
    result = (is_write ? writev : readv)(fd, pieces, count);
    esi_nonblocking_end(fd, flags);
    return result;
}
