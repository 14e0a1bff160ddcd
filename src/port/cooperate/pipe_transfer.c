/* pipe_transfer.c - a blocking read or write of a pipe, an eventfd and their like, or a device.
 *
 * RWF_NOWAIT makes one call non-blocking. Linux has it for pipes since 6.4, and not for named ones. Without it a
 * pipe is opened once more, with O_NONBLOCK, since poll(2) knows neither of free bytes in the last page nor of a
 * writer that has never come. Any other descriptor is polled first. */
#include <fcntl.h>
#include <limits.h>
#include <stdio.h>
#include <sys/stat.h>
#include <termios.h>
#include "base/uninterrupted.h"
#include "port/cooperate/transfer.h"

static ssize_t pipe_call(const struct esi_transfer *t, int fd, const struct msghdr *rest)
{
    if (esi_transfer_is_write(t))
        return esi_libc.writev(fd, rest->msg_iov, (int)rest->msg_iovlen);
    return esi_libc.readv(fd, rest->msg_iov, (int)rest->msg_iovlen);
}

/* ---- the tries; EOPNOTSUPP: the next one must do it ---- */

static ssize_t pipe_try_with_flag(const struct esi_transfer *t, const struct msghdr *rest)
{
    const int fd = t->waiting.one.fd;
    const ssize_t count = esi_transfer_is_write(t)
                              ? pwritev2(fd, rest->msg_iov, (int)rest->msg_iovlen, -1, RWF_NOWAIT)
                              : preadv2(fd, rest->msg_iov, (int)rest->msg_iovlen, -1, RWF_NOWAIT);
    const int error = esi_cooperate_error(count);
    return error == ENOSYS || error == EPERM ? esi_cooperate_fail(EOPNOTSUPP) : count;
}

/* A child of fork() that inherited the second descriptor would keep the pipe from its end. */
static pthread_rwlock_t fork_lock = PTHREAD_RWLOCK_WRITER_NONRECURSIVE_INITIALIZER_NP;

static void pipe_before_fork(void)
{
    pthread_rwlock_wrlock(&fork_lock);
}

static void pipe_after_fork(void)
{
    pthread_rwlock_unlock(&fork_lock);
}

static void pipe_in_child(void)
{
    fork_lock = (pthread_rwlock_t)PTHREAD_RWLOCK_WRITER_NONRECURSIVE_INITIALIZER_NP;
}

static void pipe_watch_forks(void)
{
    (void)pthread_atfork(pipe_before_fork, pipe_after_fork, pipe_in_child); /* it needs a few bytes */
}

/* The close of a second descriptor would release the program's record locks. */
static bool pipe_is_locked(int fd)
{
    struct flock lock = {.l_type = F_WRLCK};
    return fcntl(fd, F_OFD_GETLK, &lock) == 0 && lock.l_type != F_UNLCK;
}

static ssize_t pipe_try_reopened(const struct esi_transfer *t, const struct msghdr *rest, int flags)
{
    static pthread_once_t once = PTHREAD_ONCE_INIT;
    if (pipe_is_locked(t->waiting.one.fd))
        return esi_cooperate_fail(EOPNOTSUPP);
    char path[48];
    snprintf(path, sizeof path, "/proc/thread-self/fd/%d", t->waiting.one.fd);
    const uint32_t before = esi_uninterrupted_begin();
    pthread_once(&once, pipe_watch_forks);
    pthread_rwlock_rdlock(&fork_lock);
    const int fd = open(path, (flags & O_ACCMODE) | O_NONBLOCK | O_CLOEXEC);
    if (fd >= 0 && (flags & O_DIRECT))
        (void)fcntl(fd, F_SETFL, O_NONBLOCK | O_DIRECT); /* the pipe has taken this flag before */
    const ssize_t count = fd >= 0 ? pipe_call(t, fd, rest) : esi_cooperate_fail(EOPNOTSUPP);
    if (fd >= 0)
        close(fd);
    pthread_rwlock_unlock(&fork_lock);
    esi_uninterrupted_end(before);
    return count;
}

/* poll(2) promises a pipe's writer space for PIPE_BUF bytes. A write of so many stays in one piece. */
static void pipe_shorten(struct msghdr *rest, struct iovec *part)
{
    for (; rest->msg_iovlen > 1 && rest->msg_iov->iov_len == 0; rest->msg_iovlen--)
        rest->msg_iov++;
    size_t fitting = 0;
    for (size_t space = PIPE_BUF; fitting < rest->msg_iovlen && rest->msg_iov[fitting].iov_len <= space;)
        space -= rest->msg_iov[fitting++].iov_len;
    rest->msg_iovlen = fitting;
    if (fitting == 0) {
        *part = (struct iovec){rest->msg_iov->iov_base, PIPE_BUF};
        *rest = (struct msghdr){.msg_iov = part, .msg_iovlen = 1};
    }
}

static __attribute__((noinline)) ssize_t pipe_try(struct esi_transfer *t, mode_t mode, int flags)
{
    struct iovec part;
    struct msghdr rest = esi_transfer_rest(t, &part);
    ssize_t count = S_ISCHR(mode) ? esi_cooperate_fail(EOPNOTSUPP) : pipe_try_with_flag(t, &rest);
    if (esi_cooperate_error(count) == EOPNOTSUPP && S_ISFIFO(mode))
        count = pipe_try_reopened(t, &rest, flags);
    if (esi_cooperate_error(count) != EOPNOTSUPP)
        return count;

    /* poll(2) tells exactly when a read of an eventfd, a timerfd and their like will return, if it has space. */
    const bool is_exact =
        !(mode & S_IFMT) && !esi_transfer_is_write(t) && rest.msg_iov->iov_len >= sizeof(uint64_t);
    t->waiting.is_rare = !is_exact;
    if (S_ISFIFO(mode) && esi_transfer_is_write(t))
        pipe_shorten(&rest, &part);
    if (!esi_cooperate_claim(&t->waiting))
        return esi_cooperate_fail(EAGAIN);
    count = pipe_call(t, t->waiting.one.fd, &rest);
    esi_cooperate_unclaim(&t->waiting);
    return count;
}

/* ---- the whole call ---- */

/* Such a terminal returns from a read after a time, without an event. */
static bool terminal_has_timer(int fd)
{
    struct termios settings;
    const bool is_terminal = tcgetattr(fd, &settings) == 0;
    return is_terminal && !(settings.c_lflag & ICANON) && settings.c_cc[VMIN] == 0;
}

/* A call for the wrong end of a pipe fails at once. An eventfd and its like have no type. */
static __attribute__((noinline)) bool pipe_may_wait(const struct esi_transfer *t, mode_t *mode, int *flags)
{
    const struct pollfd *one = &t->waiting.one;
    struct stat status;
    *mode = fstat(one->fd, &status) == 0 ? status.st_mode : S_IFREG;
    if (!S_ISFIFO(*mode) && !S_ISCHR(*mode) && (*mode & S_IFMT))
        return false;
    if (S_ISCHR(*mode) && (esi_cooperate_events(one->fd, one->events) || terminal_has_timer(one->fd)))
        return false;
    *flags = fcntl(one->fd, F_GETFL);
    const int wrong_end = esi_transfer_is_write(t) ? O_RDONLY : O_WRONLY;
    return *flags >= 0 && !(*flags & O_NONBLOCK) && (*flags & O_ACCMODE) != wrong_end;
}

int esi_pipe_transfer(struct esi_transfer *t)
{
    mode_t mode;
    int flags;
    if (!pipe_may_wait(t, &mode, &flags))
        return ENOTSOCK;
    t->waiting.until_ns = ESI_NO_DEADLINE;
    for (enum esi_waited waited = ESI_WAITED_RETRY; waited != ESI_WAITED_KILLED;) {
        struct iovec part = {0};
        const struct msghdr rest = esi_transfer_rest(t, &part);
        if (t->waiting.one.fd < 0)
            return EBADF;
        const bool blocks = waited == ESI_WAITED_BLOCK;
        const ssize_t count = blocks ? pipe_call(t, t->waiting.one.fd, &rest) : pipe_try(t, mode, flags);
        const int error = esi_cooperate_error(count);
        if (error == EAGAIN && !blocks) {
            waited = esi_cooperate_wait(&t->waiting);
            continue;
        }
        if (count <= 0)
            return error;
        const bool has_more = esi_transfer_advance(t, (size_t)count);
        if (!has_more || !S_ISFIFO(mode) || !esi_transfer_is_write(t))
            return 0;
    }
    return EINTR;
}
