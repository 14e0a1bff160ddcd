/* terminal.c - makes a terminal read and write as a stream socket does.
 *
 * The result of a system call does not identify a hang-up. A read then returns 0 on a serial line, but fails
 * with EIO on the master of a pseudo-terminal. Both results also have other causes. So poll(2) decides. */
#include "port/terminal.h"

#include <errno.h>
#include <poll.h>
#include <signal.h>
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

/* A master whose slave is closed accepts data until its buffer is full, and then fails with EAGAIN. */
ssize_t esi_terminal_write(int fd, const struct iovec *pieces, int count)
{
    const ssize_t written = terminal_transfer(fd, true, pieces, count);
    if (written < 0 && terminal_has_hung_up(fd))
        errno = EPIPE;
    return written;
}
