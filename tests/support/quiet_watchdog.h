/* tests/support/quiet_watchdog.h - keeps the watchdog from taking a descriptor in a test that counts the free ones.
 *
 * The watchdog reads files about a thread that seems to be blocked, which on a loaded machine can be at any time.
 * Here it finds none, as on a system without /proc. One file of a program may include this. */
#ifndef TESTS_SUPPORT_QUIET_WATCHDOG_H
#define TESTS_SUPPORT_QUIET_WATCHDOG_H

#include <errno.h>
#include <fcntl.h>
#include <stdarg.h>
#include <string.h>
#include <sys/prctl.h>

/* The library calls this, too. */
int open(const char *path, int flags, ...)
{
    char thread[16] = "";
    if (prctl(PR_GET_NAME, thread) == 0 && strcmp(thread, "engset-watch") == 0) {
        errno = ENOENT;
        return -1;
    }
    const int creates = (flags & O_CREAT) || (flags & O_TMPFILE) == O_TMPFILE;
    va_list rest;
    va_start(rest, flags);
    const mode_t mode = creates ? va_arg(rest, mode_t) : 0;
    va_end(rest);
    return openat(AT_FDCWD, path, flags, mode);
}

#endif
