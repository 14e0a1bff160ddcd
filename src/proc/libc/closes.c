/* proc/libc/closes.c - replaces the functions that close a descriptor, so that its owner does not close it
 * again.
 *
 * A signal handler or a child of fork() may call the replacements, so they take no lock. */
#include "proc/libc/closes.h"

#include <dirent.h>
#include <fcntl.h>
#include <limits.h>
#include <pthread.h>
#include <stdatomic.h>
#include <stdio.h>
#include <sys/param.h>
#include <unistd.h>
#include "base/stdio_fd.h"
#include "base/uninterrupted.h"
#include "platform/bare.h"
#include "platform/thread.h"
#include "proc/libc/check.h"
#include "proc/libc/trampoline.h"
#include "proc/node/fork.h"
#include "proc/process/fd_claim.h"

static esi_function *original_close, *original_fclose, *original_closedir, *original_dup2, *original_dup3;
static esi_function *original_close_range, *original_closefrom, *original_vfork, *original_clone;

/* ---- children that share our memory ---- */

/* A child of vfork() closes its own descriptors, not ours. Only its pid tells it from us, and that costs a system
 * call. 0: no module can start such a child. */
static _Atomic(pid_t) own_pid;

static void closes_read_pid(void)
{
    own_pid = getpid();
}

bool esi_closes_are_ours(void)
{
    return !esi_thread_has_own_descriptors() && (own_pid == 0 || own_pid == getpid());
}

static bool closes_concern_owner(int fd)
{
    return esi_fd_is_claimed(fd) && esi_closes_are_ours();
}

static bool closes_concern_waiters(int fd)
{
    return esi_claim_hooks.is_awaited && esi_claim_hooks.is_awaited(fd) && esi_closes_are_ours() &&
           !esi_fork_is_copy();
}

/* A stream may have no owner. Its inode does not reveal the close if a FIFO is opened again. */
static void closes_note_streams(int first, int last)
{
    if (!esi_claim_hooks.next_stream)
        return;
    int fd = esi_claim_hooks.next_stream(first, last);
    if (fd < 0 || !esi_closes_are_ours())
        return;
    for (; fd >= 0; fd = esi_claim_hooks.next_stream(fd + 1, last))
        esi_claim_hooks.closing(fd);
}

void esi_closes_note(int fd)
{
    closes_note_streams(fd, fd);
    if (closes_concern_owner(fd))
        esi_fd_void_claim(fd);
    if (closes_concern_waiters(fd))
        esi_claim_hooks.closing_awaited(fd);
}

/* With a flag, close_range() closes nothing now, or only in the calling thread. */
static void closes_note_range(unsigned first, unsigned last, int flags)
{
    if (flags != 0 || first > INT_MAX)
        return;
    closes_note_streams((int)first, (int)MIN(last, INT_MAX));
    for (int fd = esi_fd_next_claimed((int)first); fd >= 0 && (unsigned)fd <= last;
         fd = esi_fd_next_claimed(fd + 1))
        esi_closes_note(fd);
}

static void closes_note_replacing(int from, int to)
{
    if (from != to && closes_concern_waiters(to) && fcntl(from, F_GETFD) >= 0)
        esi_claim_hooks.closing_awaited(to);
}

static void closes_note_replaced(int fd)
{
    if (closes_concern_owner(fd))
        esi_fd_renew_claim(fd);
}

/* ---- the replacements ---- */

static ESI_CHECK_CODE int closes_close(int fd)
{
    esi_closes_note(fd);
    return ((__typeof__(close) *)original_close)(fd);
}

/* Marked code has checked the stream (stdio_checks.c). Other libraries may hold a lock, so a bad pointer must end
 * the node. */
static ESI_CHECK_CODE int closes_fclose(FILE *file)
{
    const uint32_t before = esi_uninterrupted_begin();
    const int fd = esi_stdio_fd(file);
    esi_uninterrupted_end(before);
    esi_closes_note(fd);
    return ((int (*)(FILE *))original_fclose)(file);
}

static ESI_CHECK_CODE int closes_closedir(DIR *directory)
{
    if (directory) /* glibc accepts NULL */
        esi_closes_note(dirfd(directory));
    return ((int (*)(DIR *))original_closedir)(directory);
}

static ESI_CHECK_CODE int closes_dup2(int from, int to)
{
    closes_note_replacing(from, to);
    const int result = ((__typeof__(dup2) *)original_dup2)(from, to);
    closes_note_replaced(result);
    return result;
}

static ESI_CHECK_CODE int closes_dup3(int from, int to, int flags)
{
    closes_note_replacing(from, to);
    const int result = ((__typeof__(dup3) *)original_dup3)(from, to, flags);
    closes_note_replaced(result);
    return result;
}

static ESI_CHECK_CODE int closes_close_range(unsigned first, unsigned last, int flags)
{
    closes_note_range(first, last, flags);
    return ((__typeof__(close_range) *)original_close_range)(first, last, flags);
}

static ESI_CHECK_CODE void closes_closefrom(int first)
{
    closes_note_range((unsigned)MAX(first, 0), UINT_MAX, 0);
    ((__typeof__(closefrom) *)original_closefrom)(first);
}

/* libuv closes each descriptor by syscall(). Other calls, such as vfork, must not get a frame. The server of child
 * programs calls this after it has unmapped most of .bss. */
ESI_SYSCALL_FILTER(esi_closes_syscall, esi_closes_by_number, SYS_close, SYS_close_range);

long esi_closes_by_number(long number, long a, long b, long c, long mark);
__attribute__((used)) ESI_CHECK_CODE ESI_BARE long esi_closes_by_number(long number, long a, long b, long c,
                                                                        long mark)
{
    if (mark != ESI_BARE_MARK && (int)number == SYS_close)
        esi_closes_note((int)a);
    else if (mark != ESI_BARE_MARK)
        closes_note_range((unsigned)a, (unsigned)b, (int)c);
    return ((__typeof__(syscall) *)esi_closes_syscall_original)(number, a, b, c);
}

static const struct esi_import close_rows[] = {
    {.name = "close", .replacement = (esi_function *)closes_close, .original = &original_close},
    {.name = "fclose", .replacement = (esi_function *)closes_fclose, .original = &original_fclose},
    {.name = "closedir", .replacement = (esi_function *)closes_closedir, .original = &original_closedir},
    {.name = "dup2", .replacement = (esi_function *)closes_dup2, .original = &original_dup2},
    {.name = "dup3", .replacement = (esi_function *)closes_dup3, .original = &original_dup3},
    {.name = "close_range",
     .replacement = (esi_function *)closes_close_range,
     .original = &original_close_range},
    {.name = "closefrom", .replacement = (esi_function *)closes_closefrom, .original = &original_closefrom},
    {.name = "syscall", .replacement = esi_closes_syscall, .original = &esi_closes_syscall_original},
    {.name = "vfork", .original = &original_vfork},
    {.name = "clone", .original = &original_clone},
    {.name = NULL},
};

const struct esi_layer esi_close_layer = {
    .purpose = "notifies the descriptor's owner and any waiting processes",
    .scope = ESI_SCOPE_ALL,
    .rows = close_rows,
};

void esi_closes_note_modules(void)
{
    if (own_pid != 0 || (!original_vfork && !original_clone))
        return;
    closes_read_pid();
    /* Without it a program that forks before its node starts notices no close. */
    (void)pthread_atfork(NULL, NULL, closes_read_pid);
}
