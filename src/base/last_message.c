/* base/last_message.c - writes to stderr why the program ends, and gives up if nobody reads. */
#include "base/last_message.h"

#include <errno.h>
#include <fcntl.h>
#include <poll.h>
#include <stdarg.h>
#include <stdatomic.h>
#include <stdbool.h>
#include <stdio.h>
#include <time.h>
#include <unistd.h>
#include "base/character.h"

enum { PAUSE_MS = 20, PAUSES_MAX = ESI_LAST_MESSAGE_MS / PAUSE_MS, MESSAGE_BYTES = 2048 };

static _Atomic(int) pauses; /* relaxed: a count that publishes nothing */
static esi_last_copier *the_copier;

void esi_last_set_copier(esi_last_copier *copier)
{
    the_copier = copier;
}

/* poll() alone is not enough: another writer may take the free space first. Other programs may share the open
 * file and its flags, so these change only for a moment, and only when the write will probably succeed. */
static ssize_t last_try_write(const char *bytes, size_t length)
{
    struct pollfd wanted = {.fd = STDERR_FILENO, .events = POLLOUT};
    if (poll(&wanted, 1, 0) == 0) {
        errno = EAGAIN;
        return -1;
    }
    const int flags = fcntl(STDERR_FILENO, F_GETFL);
    const bool must_change = flags >= 0 && !(flags & O_NONBLOCK);
    if (must_change)
        (void)fcntl(STDERR_FILENO, F_SETFL,
                    flags | O_NONBLOCK); /* if a filter refuses it, write() may wait */
    const ssize_t written = write(STDERR_FILENO, bytes, length);
    const int error = errno;
    if (must_change)
        (void)fcntl(STDERR_FILENO, F_SETFL, flags); /* fails only if the other one has */
    errno = error;
    return written;
}

/* False: the time for all messages is used up. */
static bool last_pause(void)
{
    if (atomic_fetch_add_explicit(&pauses, 1, memory_order_relaxed) >= PAUSES_MAX)
        return false;
    nanosleep(&(struct timespec){.tv_nsec = PAUSE_MS * 1000000L}, NULL);
    return true;
}

static void last_write_stderr(const char *bytes, size_t length)
{
    while (length > 0) {
        const ssize_t written = last_try_write(bytes, length);
        if (written > 0) {
            bytes += written;
            length -= (size_t)written;
            continue;
        }
        const bool is_full = written < 0 && (errno == EAGAIN || errno == EINTR);
        if (!is_full || !last_pause())
            break;
    }
}

void esi_last_write(const char *bytes, size_t length)
{
    const int saved_errno = errno;
    last_write_stderr(bytes, length);
    while (the_copier && !the_copier(bytes, length)) {
        if (!last_pause())
            break;
    }
    errno = saved_errno;
}

void esi_last_printf(const char *format, ...)
{
    char bytes[MESSAGE_BYTES];
    va_list arguments;
    va_start(arguments, format);
    int length = vsnprintf(bytes, sizeof bytes, format, arguments);
    va_end(arguments);
    if (length >= MESSAGE_BYTES) {
        length = (int)esi_character_boundary(bytes, MESSAGE_BYTES - 1) + 1;
        bytes[length - 1] = '\n';
    }
    if (length > 0)
        esi_last_write(bytes, (size_t)length);
}
