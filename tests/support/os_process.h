/* tests/support/os_process.h - runs code in an OS process of its own: for calls that end the program, and for
 * what a program does first. Call these functions outside a process. */
#ifndef TESTS_SUPPORT_OS_PROCESS_H
#define TESTS_SUPPORT_OS_PROCESS_H

#include <signal.h>
#include <sys/wait.h>
#include <unistd.h>
#include "case.h"

/* As fork(), but the child has none of cmocka's signal handlers: after a fault they would run the remaining
 * tests a second time. */
static inline pid_t os_process_fork(void)
{
    static const int faults[] = {SIGSEGV, SIGBUS, SIGFPE, SIGILL, SIGSYS, SIGABRT};
    (void)fflush(stdout);
    const pid_t child = fork();
    assert_int_not_equal(child, -1);
    if (child == 0)
        for (size_t i = 0; i < sizeof faults / sizeof *faults; i++)
            (void)signal(faults[i], SIG_DFL);
    return child;
}

/* Waits for the end of the child, and returns its wait status. */
static inline int os_process_wait(pid_t child)
{
    int status = -1;
    assert_int_equal(waitpid(child, &status, 0), child);
    return status;
}

/* Reads text until the end of the file or of the buffer, and closes `fd`. */
static inline void read_all(int fd, char *bytes, size_t size)
{
    size_t length = 0;
    for (ssize_t got; length < size - 1 && (got = read(fd, bytes + length, size - 1 - length)) > 0;)
        length += (size_t)got;
    bytes[length] = '\0';
    close(fd);
}

/* As os_process_fork(), but the parent returns only when `said[size]` has the child's stderr. */
static inline pid_t os_process_capture(char *said, size_t size)
{
    int ends[2];
    assert_int_equal(pipe(ends), 0);
    const pid_t child = os_process_fork();
    if (child == 0) {
        close(ends[0]);
        if (ends[1] != STDERR_FILENO) {
            dup2(ends[1], STDERR_FILENO);
            close(ends[1]);
        }
        return 0;
    }
    close(ends[1]);
    read_all(ends[0], said, size);
    return child;
}

/* Runs `body` in such a child, which then exits with status 0. Returns its wait status. */
static inline int run_os_process(void (*body)(void), char *said, size_t size)
{
    const pid_t child = os_process_capture(said, size);
    if (child == 0) {
        body();
        _exit(0);
    }
    return os_process_wait(child);
}

#endif
