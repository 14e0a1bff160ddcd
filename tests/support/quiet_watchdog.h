/* tests/support/quiet_watchdog.h - keeps the watchdog from taking a descriptor. It is for a test that counts the free
 * ones, or that expects a closed number to stay free until the test opens it again.
 *
 * The watchdog reads files about a thread that seems to be blocked, which on a loaded machine can be at any time.
 * Here it finds none, as on a system without /proc. One file of a program may include this. */
#ifndef TESTS_SUPPORT_QUIET_WATCHDOG_H
#define TESTS_SUPPORT_QUIET_WATCHDOG_H

#include <dlfcn.h>
#include <errno.h>
#include <fcntl.h>
#include <stdarg.h>
#include <stdbool.h>
#include <string.h>
#include <sys/prctl.h>
#include <sys/syscall.h>
#include <unistd.h>

static bool thread_is_watchdog(void)
{
    char name[16] = "";
    return prctl(PR_GET_NAME, name) == 0 && strcmp(name, "engset-watch") == 0;
}

/* The library calls this, too. */
int open(const char *path, int flags, ...)
{
    if (thread_is_watchdog()) {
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

/* Not in .bss, which the server of child programs unmaps before it calls syscall() again. */
static __attribute__((section(".data"))) long (*libc_syscall)(long number, ...);

/* Before any other constructor, since those may call syscall(). */
static __attribute__((constructor(101))) void libc_syscall_find(void)
{
    libc_syscall = (long (*)(long, ...))dlsym(RTLD_NEXT, "syscall");
}

/* The watchdog also opens files in this way. As in libc, each call passes on six arguments. */
__attribute__((no_sanitize("address"))) long syscall(long number, ...)
{
    if (number == SYS_openat && thread_is_watchdog()) {
        errno = ENOENT;
        return -1;
    }
    long words[6];
    va_list rest;
    va_start(rest, number);
    for (int i = 0; i < 6; i++)
        words[i] = va_arg(rest, long);
    va_end(rest);
    return libc_syscall(number, words[0], words[1], words[2], words[3], words[4], words[5]);
}

#endif
