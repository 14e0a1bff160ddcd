/* terminal.c - makes a terminal read and write as a stream socket does.
 *
 * The result of a system call does not identify a hang-up. A read then returns 0 on a serial line, but fails
 * with EIO on the master of a pseudo-terminal. Both results also have other causes. So poll(2) decides. */
#include "port/terminal.h"

#include <errno.h>
#include <fcntl.h>
#include <linux/major.h>
#include <poll.h>
#include <signal.h>
#include <stdio.h>
#include <sys/stat.h>
#include <sys/sysmacros.h>
#include <termios.h>
#include <unistd.h>
#include "port/nonblocking.h"

/* Keeps errno. */
static bool terminal_has_hung_up(int fd)
{
    struct pollfd one = {.fd = fd};
    const int code = errno;
    const bool has_hung_up = poll(&one, 1, 0) > 0 && (one.revents & POLLHUP);
    errno = code;
    return has_hung_up;
}

bool esi_is_terminal(int fd)
{
    return isatty(fd) || (errno == EIO && terminal_has_hung_up(fd));
}

/* In a background job, these signals would stop a driven node during the call, and leave the shell's terminal
 * with O_NONBLOCK. While they are blocked, as in a worker thread, a read fails with EIO, and a write
 * succeeds. */
static ssize_t terminal_transfer(int fd, bool is_write, const struct iovec *pieces, int count)
{
    sigset_t job_control;
    sigset_t before;
    sigemptyset(&job_control);
    sigaddset(&job_control, SIGTTIN);
    sigaddset(&job_control, SIGTTOU);
    pthread_sigmask(SIG_BLOCK, &job_control, &before);
    const ssize_t result = esi_nonblocking_transfer(fd, is_write, pieces, count);
    pthread_sigmask(SIG_SETMASK, &before, NULL);
    return result;
}

/* Why has a read returned 0? Outside canonical mode, a terminal with VMIN=0 does so whenever it has no
 * data. */
static bool terminal_is_at_end(int fd)
{
    struct termios mode;
    if (tcgetattr(fd, &mode) != 0)
        return true; /* it has hung up */
    return (mode.c_lflag & ICANON) != 0;
}

ssize_t esi_terminal_read(int fd, void *buffer, size_t size)
{
    const ssize_t count = terminal_transfer(fd, false, &(struct iovec){buffer, size}, 1);
    if (count < 0 && errno == EIO && terminal_has_hung_up(fd))
        return 0;
    if (count == 0 && !terminal_is_at_end(fd)) {
        errno = EAGAIN;
        return -1;
    }
    return count;
}

/* Opens the blocking terminal `fd` again, with O_NONBLOCK. -1: use `fd` itself.
 *
 * On a shell's terminal, stdout, stderr and other programs share the flags. If a write set O_NONBLOCK there,
 * a concurrent printf() would not wait for that write, but fail with EAGAIN and lose its output.
 *
 * Only the slave of a pseudo-terminal can be opened again without side effects. A serial line would raise
 * DTR, and a master would create another terminal. */
static int terminal_reopen(int fd)
{
    const int flags = fcntl(fd, F_GETFL);
    if (flags < 0 || (flags & O_NONBLOCK))
        return -1;
    struct stat file;
    if (fstat(fd, &file) != 0 || major(file.st_rdev) != UNIX98_PTY_SLAVE_MAJOR)
        return -1;
    if (terminal_has_hung_up(fd))
        return -1; /* it may belong to the next session */
    struct flock lock = {.l_type = F_WRLCK};
    if (fcntl(fd, F_OFD_GETLK, &lock) == 0 && lock.l_type != F_UNLCK)
        return -1; /* a close would release the program's record locks */
    char path[48];
    snprintf(path, sizeof path, "/proc/thread-self/fd/%d", fd);
    return open(path, (flags & O_ACCMODE) | O_NONBLOCK | O_NOCTTY | O_CLOEXEC);
}

/* A master whose slave is closed accepts data until its buffer is full, and then fails with EAGAIN. */
ssize_t esi_terminal_write(int fd, const struct iovec *pieces, int count)
{
    const int reopened = terminal_reopen(fd);
    const ssize_t written = terminal_transfer(reopened >= 0 ? reopened : fd, true, pieces, count);
    const int code = written < 0 && terminal_has_hung_up(fd) ? EPIPE : errno;
    if (reopened >= 0)
        close(reopened);
    errno = code;
    return written;
}
