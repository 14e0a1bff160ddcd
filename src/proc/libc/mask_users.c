/* proc/libc/mask_users.c - replaces the functions that start a thread or a program, wait with a mask, or
 * signal the calling thread. They run with the signal mask of the process (process_mask.h), and not with that of its worker thread.
 *
 * fork() has a handler instead (node/fork.c). A child of vfork() gets its mask when it calls exec. */
#include "proc/libc/mask_users.h"

#include <alloca.h>
#include <poll.h>
#include <pthread.h>
#include <spawn.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <threads.h>
#include <wordexp.h>
#include "proc/libc/check.h"
#include "proc/libc/process_mask.h"

/* ---- threads and programs ---- */

#define SPAWN_PARAMETERS                                                                        \
    (pid_t * a, const char *b, const posix_spawn_file_actions_t *c, const posix_spawnattr_t *d, \
     char *const *e, char *const *f)

/* clang-format off */
#define FUNCTIONS(X) \
    X(int, pthread_create, (pthread_t *a, const pthread_attr_t *b, void *(*c)(void *), void *d), (a, b, c, d), THREAD) \
    X(int, thrd_create, (thrd_t *a, thrd_start_t b, void *c), (a, b, c), THREAD) \
    X(int, posix_spawn, SPAWN_PARAMETERS, (a, b, c, d, e, f), PROGRAM) \
    X(int, posix_spawnp, SPAWN_PARAMETERS, (a, b, c, d, e, f), PROGRAM) \
    X(int, system, (const char *a), (a), PROGRAM) \
    X(FILE *, popen, (const char *a, const char *b), (a, b), PROGRAM) \
    X(int, wordexp, (const char *a, wordexp_t *b, int c), (a, b, c), PROGRAM) \
    X(int, execv, (const char *a, char *const *b), (a, b), PROGRAM) \
    X(int, execvp, (const char *a, char *const *b), (a, b), PROGRAM) \
    X(int, execve, (const char *a, char *const *b, char *const *c), (a, b, c), PROGRAM) \
    X(int, execvpe, (const char *a, char *const *b, char *const *c), (a, b, c), PROGRAM) \
    X(int, fexecve, (int a, char *const *b, char *const *c), (a, b, c), PROGRAM) \
    X(int, execveat, (int a, const char *b, char *const *c, char *const *d, int e), (a, b, c, d, e), PROGRAM)
/* clang-format on */

#define DEFINE(type, name, parameters, arguments, heir)                              \
    static esi_function *original_##name;                                            \
    static ESI_CHECK_CODE type exposed_##name parameters                             \
    {                                                                                \
        const esi_signal_set kernel_mask = esi_process_mask_expose(ESI_HEIR_##heir); \
        type result = ((type(*) parameters)original_##name)arguments;                \
        esi_process_mask_hide(kernel_mask);                                          \
        return result;                                                               \
    }
FUNCTIONS(DEFINE)

/* ---- exec with a list of arguments ---- */

enum list_kind { LIST_PLAIN, LIST_SEARCHES, LIST_HAS_ENVIRONMENT };

/* The runtime's own calls of exec are redirected too. */
static ESI_CHECK_CODE int list_exec(enum list_kind kind, const char *path, const char *first, va_list rest)
{
    size_t count = 1;
    va_list counted;
    va_copy(counted, rest);
    for (const char *word = first; word; word = va_arg(counted, const char *))
        count++;
    va_end(counted);

    char **words = alloca(count * sizeof *words); /* a child of vfork() must not call malloc() */
    words[0] = (char *)first;
    for (size_t i = 1; i < count; i++)
        words[i] = va_arg(rest, char *);
    if (kind == LIST_HAS_ENVIRONMENT)
        return execve(path, words, va_arg(rest, char *const *));
    return kind == LIST_SEARCHES ? execvp(path, words) : execv(path, words);
}

#define DEFINE_LIST(name, kind)                                                        \
    static ESI_CHECK_CODE int exposed_##name(const char *path, const char *first, ...) \
    {                                                                                  \
        va_list rest;                                                                  \
        va_start(rest, first);                                                         \
        const int result = list_exec(kind, path, first, rest);                         \
        va_end(rest);                                                                  \
        return result;                                                                 \
    }
DEFINE_LIST(execl, LIST_PLAIN)
DEFINE_LIST(execlp, LIST_SEARCHES)
DEFINE_LIST(execle, LIST_HAS_ENVIRONMENT)

/* ---- waits with a mask ---- */

/* clang-format off */
#define WAITS(X) \
    X(int, sigsuspend, (const sigset_t *mask), (mask)) \
    X(int, ppoll, (void *a, nfds_t b, const void *c, const sigset_t *mask), (a, b, c, mask)) \
    X(int, __ppoll_chk, (void *a, nfds_t b, const void *c, const sigset_t *mask, size_t e), (a, b, c, mask, e)) \
    X(int, pselect, (int a, void *b, void *c, void *d, const void *e, const sigset_t *mask), (a, b, c, d, e, mask)) \
    X(int, epoll_pwait, (int a, void *b, int c, int d, const sigset_t *mask), (a, b, c, d, mask)) \
    X(int, epoll_pwait2, (int a, void *b, int c, const void *d, const sigset_t *mask), (a, b, c, d, mask))
/* clang-format on */

/* Without a mask it is a tail call, which leaves no frame for reports. */
#define DEFINE_WAIT(type, name, parameters, arguments)                                          \
    static esi_function *original_##name;                                                       \
    static __attribute__((noinline)) type masked_##name parameters                              \
    {                                                                                           \
        sigset_t buffer;                                                                        \
        mask = esi_process_mask_for_wait(mask, &buffer);                                        \
        return ((type(*) parameters)original_##name)arguments;                                  \
    }                                                                                           \
    static ESI_CHECK_CODE type exposed_##name parameters                                        \
    {                                                                                           \
        return mask ? masked_##name arguments : ((type(*) parameters)original_##name)arguments; \
    }
WAITS(DEFINE_WAIT)

/* ---- a signal to the calling thread ---- */

static esi_function *original_raise, *original_pthread_kill;

static ESI_CHECK_CODE int exposed_raise(int number)
{
    const esi_signal_set kernel_mask = esi_process_mask_expose_one(number);
    const int result = ((int (*)(int))original_raise)(number);
    esi_process_mask_hide(kernel_mask);
    return result;
}

static ESI_CHECK_CODE int exposed_pthread_kill(pthread_t target, int number)
{
    const bool is_own = pthread_equal(target, pthread_self());
    const esi_signal_set kernel_mask = esi_process_mask_expose_one(is_own ? number : 0);
    const int result = ((int (*)(pthread_t, int))original_pthread_kill)(target, number);
    esi_process_mask_hide(kernel_mask);
    return result;
}

#define ROW(type, function, ...) \
    {.name = #function, .replacement = (esi_function *)exposed_##function, .original = &original_##function},

static const struct esi_import mask_user_rows[] = {
    {.name = "raise", .replacement = (esi_function *)exposed_raise, .original = &original_raise},
    {.name = "pthread_kill",
     .replacement = (esi_function *)exposed_pthread_kill,
     .original = &original_pthread_kill},
    {.name = "execl", .replacement = (esi_function *)exposed_execl},
    {.name = "execlp", .replacement = (esi_function *)exposed_execlp},
    {.name = "execle", .replacement = (esi_function *)exposed_execle},
    FUNCTIONS(ROW) WAITS(ROW){.name = NULL},
};

const struct esi_layer esi_mask_user_layer = {
    .purpose = "uses the signal mask of the process, not that of its worker thread",
    .scope = ESI_SCOPE_ALL,
    .rows = mask_user_rows,
};
