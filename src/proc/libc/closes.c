/* proc/libc/closes.c - see closes.h. A signal handler or a child of fork() may call the replacements, so they take
 * no lock and leave the poller alone. */
#include "proc/libc/closes.h"

#include <dirent.h>
#include <pthread.h>
#include <stdatomic.h>
#include <unistd.h>
#include "base/uninterrupted.h"
#include "platform/imports.h"
#include "platform/thread.h"
#include "proc/libc/check.h"
#include "proc/process/fd_claim.h"

static esi_function *original_close, *original_fclose, *original_closedir, *original_dup2, *original_dup3;
static esi_function *original_vfork, *original_clone;

/* ---- children that share our memory ---- */

/* A child of vfork() closes its own descriptors, not ours. Only its pid tells it from us, and that costs a system
 * call. 0: no module can start such a child. */
static _Atomic(pid_t) own_pid;

static const struct esi_import fork_imports[] = {{.name = "vfork", .original = &original_vfork},
                                                 {.name = "clone", .original = &original_clone},
                                                 {.name = NULL}};

static void closes_read_pid(void)
{
    own_pid = getpid();
}

static bool closes_are_ours(void)
{
    return !esi_thread_has_own_descriptors() && (own_pid == 0 || own_pid == getpid());
}

static bool closes_concern_owner(int fd)
{
    return esi_fd_is_claimed(fd) && closes_are_ours();
}

void esi_closes_note(int fd)
{
    if (closes_concern_owner(fd))
        esi_fd_void_claim(fd);
    else if (esi_claim_hooks.is_awaited && esi_claim_hooks.is_awaited(fd) && closes_are_ours())
        esi_claim_hooks.closing(fd);
}

void esi_closes_note_replaced(int fd)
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

/* Only other libraries call this one (stdio_checks.c). They may hold a lock, so a bad pointer must end the node. */
ESI_CHECK_CODE int esi_closes_fclose(FILE *file)
{
    const uint32_t before = esi_uninterrupted_begin();
    const int fd = file->_fileno;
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
    const int result = ((__typeof__(dup2) *)original_dup2)(from, to);
    esi_closes_note_replaced(result);
    return result;
}

static ESI_CHECK_CODE int closes_dup3(int from, int to, int flags)
{
    const int result = ((__typeof__(dup3) *)original_dup3)(from, to, flags);
    esi_closes_note_replaced(result);
    return result;
}

static const struct esi_import close_imports[] = {
    {.name = "close", .replacement = (esi_function *)closes_close, .original = &original_close},
    {.name = "fclose", .replacement = (esi_function *)esi_closes_fclose, .original = &original_fclose},
    {.name = "closedir", .replacement = (esi_function *)closes_closedir, .original = &original_closedir},
    {.name = "dup2", .replacement = (esi_function *)closes_dup2, .original = &original_dup2},
    {.name = "dup3", .replacement = (esi_function *)closes_dup3, .original = &original_dup3},
    {.name = NULL},
};

void esi_closes_redirect(void)
{
    const uint32_t before = esi_uninterrupted_begin();
    if (own_pid == 0)
        esi_imports_redirect_everywhere(fork_imports);
    if (own_pid == 0 && (original_vfork || original_clone)) {
        closes_read_pid();
        /* Without it a program that forks before its node starts notices no close. */
        (void)pthread_atfork(NULL, NULL, closes_read_pid);
    }
    if (!esi_shadow_is_on())
        esi_imports_redirect_everywhere(close_imports);
    esi_uninterrupted_end(before);
}
