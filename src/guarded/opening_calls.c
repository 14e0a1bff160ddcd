/* guarded/opening_calls.c - gives what libc opens or allocates to a caller that has .owns_allocations.
 *
 * The functions take only integers and pointers, in at most six registers, as those of calls.c. */
#include "guarded/opening_calls.h"

#include <dirent.h>
#include <fcntl.h>
#include <stdatomic.h>
#include <stdio.h>
#include <wchar.h>
#include "guarded/allocator.h"
#include "guarded/owner.h"

/* clang-format off */
/* The name, what takes the result `r`, and what comes before the call. The arguments are a to f. Not here: dup2(),
 * whose number the program chooses; popen() and open_memstream(), whose fclose() waits, or uses what the process has
 * left. */
#define OPENING(X) \
    X(open, descriptor(owner, r)) \
    X(open64, descriptor(owner, r)) \
    X(__open_2, descriptor(owner, r)) \
    X(__open64_2, descriptor(owner, r)) \
    X(openat, descriptor(owner, r)) \
    X(openat64, descriptor(owner, r)) \
    X(__openat_2, descriptor(owner, r)) \
    X(__openat64_2, descriptor(owner, r)) \
    X(creat, descriptor(owner, r)) \
    X(creat64, descriptor(owner, r)) \
    X(shm_open, descriptor(owner, r)) \
    X(memfd_create, descriptor(owner, r)) \
    X(mkstemp, descriptor(owner, r)) \
    X(mkstemp64, descriptor(owner, r)) \
    X(mkostemp, descriptor(owner, r)) \
    X(mkostemp64, descriptor(owner, r)) \
    X(mkstemps, descriptor(owner, r)) \
    X(mkstemps64, descriptor(owner, r)) \
    X(mkostemps, descriptor(owner, r)) \
    X(mkostemps64, descriptor(owner, r)) \
    X(dup, descriptor(owner, r)) \
    X(fcntl, duplicate(owner, b, r)) \
    X(fcntl64, duplicate(owner, b, r)) \
    X(socket, descriptor(owner, r)) \
    X(accept, descriptor(owner, r)) \
    X(accept4, descriptor(owner, r)) \
    X(eventfd, descriptor(owner, r)) \
    X(timerfd_create, descriptor(owner, r)) \
    X(epoll_create, descriptor(owner, r)) \
    X(epoll_create1, descriptor(owner, r)) \
    X(inotify_init, descriptor(owner, r)) \
    X(inotify_init1, descriptor(owner, r)) \
    X(pipe, descriptor_pair(owner, r, a)) \
    X(pipe2, descriptor_pair(owner, r, a)) \
    X(socketpair, descriptor_pair(owner, r, d)) \
    X(tmpfile, file(owner, r, false)) \
    X(tmpfile64, file(owner, r, false)) \
    X(freopen, reopened(owner, r), reopening(owner, c)) \
    X(freopen64, reopened(owner, r), reopening(owner, c)) \
    X(opendir, directory(owner, r, false))

/* The same for functions whose result is a block. */
#define ALLOCATING(X) \
    X(realpath, if (!b) block(owner, r)) \
    X(canonicalize_file_name, block(owner, r)) \
    X(getcwd, if (!a) block(owner, r)) \
    X(get_current_dir_name, block(owner, r)) \
    X(vasprintf, printed(owner, r, a)) \
    X(__vasprintf_chk, printed(owner, r, a))

/* The same for streams that use an argument, and what gives that up if the stream has no owner. */
#define WRAPPING(X) \
    X(fdopendir, esi_runtime.yield_fd((int)a), directory(owner, r, true)) \
    X(fmemopen, keep(a), file(owner, r, false))

/* As WRAPPING, for streams that an exit flushes even if a library's callback has opened them. */
#define FLUSHING(X) \
    X(fopen, , file(owner, r, false)) \
    X(fopen64, , file(owner, r, false)) \
    X(fdopen, esi_runtime.yield_fd((int)a), file(owner, r, true))

/* The name of a function that keeps a pointer, and what gives that up. */
#define KEEPING(X) \
    X(putenv, keep(a)) \
    X(openlog, keep(a)) \
    X(setbuf, keep_buffer(a, b)) \
    X(setbuffer, keep_buffer(a, b)) \
    X(setvbuf, keep_buffer(a, b))

/* The name, and the length of the text in characters of so many bytes. */
#define DUPLICATING(X) \
    X(strdup, strlen((char *)a), 1) \
    X(strndup, strnlen((char *)a, b), 1) \
    X(wcsdup, wcslen((wchar_t *)a), sizeof(wchar_t))

#define READING(X) X(getline) X(getdelim) X(__getdelim)
/* clang-format on */

typedef uintptr_t word;
typedef word call(word, word, word, word, word, word);

#define PARAMETERS word a, word b, word c, word d, word e, word f
#define ARGUMENTS  a, b, c, d, e, f

/* ---- what takes a result ---- */

static void descriptor(const struct esi_allocations *owner, word fd)
{
    if (!owner->excepts_descriptors)
        esi_runtime.own_fd((int)fd, false);
}

static void duplicate(const struct esi_allocations *owner, word command, word fd)
{
    if ((int)command == F_DUPFD || (int)command == F_DUPFD_CLOEXEC)
        descriptor(owner, fd);
}

static void descriptor_pair(const struct esi_allocations *owner, word error, word fds)
{
    if ((int)error != 0)
        return;
    for (int i = 0; i < 2; i++)
        descriptor(owner, (word)((const int *)fds)[i]);
}

static void block(struct esi_allocations *owner, word address)
{
    esi_owner_adopt(owner, (void *)address, ESI_OWNED_BLOCK);
}

static void printed(struct esi_allocations *owner, word length, word text)
{
    if ((int)length >= 0)
        block(owner, *(const word *)text);
}

/* A stream is owned together with its descriptor. `had_fd`: the program has passed that one, and it may be another's. */
static void file(struct esi_allocations *owner, word stream, bool had_fd)
{
    if (!stream)
        return;
    const int fd = ((const FILE *)stream)->_fileno;
    if (fd < 0 || esi_runtime.own_fd(fd, had_fd))
        esi_owner_adopt(owner, (void *)stream, ESI_OWNED_FILE);
    else
        esi_runtime.yield_fd(fd);
}

static void directory(struct esi_allocations *owner, word stream, bool had_fd)
{
    if (!stream)
        return;
    const int fd = dirfd((DIR *)stream);
    if (esi_runtime.own_fd(fd, had_fd))
        esi_owner_adopt(owner, (void *)stream, ESI_OWNED_DIRECTORY);
    else
        esi_runtime.yield_fd(fd);
}

/* If the call fails, libc closes the number, and another process may get it at once. */
static void reopening(const struct esi_allocations *owner, word stream)
{
    if (esi_owner_has_stream(owner, (void *)stream))
        esi_runtime.closing(((const FILE *)stream)->_fileno);
}

/* The number has another file now. */
static void reopened(const struct esi_allocations *owner, word stream)
{
    if (esi_owner_has_stream(owner, (void *)stream))
        esi_runtime.own_fd(((const FILE *)stream)->_fileno, false);
}

/* ---- what libc keeps ---- */

/* Returns the record of the calling process, whichever code runs in it; NULL: it has no .owns_allocations. */
static struct esi_allocations *process_find_owner(void)
{
    struct esi_call_site unused;
    return esi_runtime.find_site(__builtin_frame_address(0), &unused);
}

static __attribute__((noinline)) void keep(word address)
{
    struct esi_allocations *owner = process_find_owner();
    if (owner)
        esi_owner_disown(owner, (void *)address);
}

static __attribute__((noinline)) void keep_buffer(word stream, word buffer)
{
    const struct esi_allocations *owner = process_find_owner();
    if (owner && !esi_owner_has_stream(owner, (void *)stream))
        keep(buffer);
}

/* ---- the definitions ---- */

#define DECLARE(name)                           \
    static _Atomic(esi_function *) next_##name; \
    ESI_EXPORTED word defined_##name(PARAMETERS) __asm__(#name);

/* relaxed: as in esi_next_function(). */
#define NEXT(name)                                                     \
    ((call *)(atomic_load_explicit(&next_##name, memory_order_relaxed) \
                  ?: esi_next_function(&next_##name, #name)))

/* For a stream that a callback opens. It is no check, as the first function below. */
static __attribute__((noinline)) word open_flushed(struct esi_allocations *owner, call *next, word a, word b)
{
    owner->is_opening = true;
    const word stream = next(a, b, 0, 0, 0, 0);
    owner->is_opening = false;
    esi_owner_adopt(owner, (void *)stream, ESI_OWNED_FLUSHED);
    return stream;
}

/* The first function is no check, so no kill comes between libc's call and the owner. A signal nearly always
 * arrives at the return of a system call, so a loop of such calls needs a safe point of its own. */
#define DEFINE_OPENING(name, ...)    DEFINE(name, ESI_OWNED_NOTHING, , __VA_ARGS__)
#define DEFINE_ALLOCATING(name, ...) DEFINE(name, ESI_OWNED_BLOCK, , __VA_ARGS__)
#define DEFINE_WRAPPING(name, ...)   DEFINE(name, ESI_OWNED_NOTHING, __VA_ARGS__)
#define DEFINE_FLUSHING(name, ...)   DEFINE(name, ESI_OWNED_FLUSHED, __VA_ARGS__)
#define DEFINE(name, kind, unowned, takes, ...)                                              \
    DECLARE(name)                                                                            \
    static __attribute__((noinline))                                                         \
    word owning_##name(struct esi_allocations *owner, const word *arguments)                 \
    {                                                                                        \
        const word a = arguments[0], b = arguments[1], c = arguments[2];                     \
        const word d = arguments[3], e = arguments[4], f = arguments[5];                     \
        __VA_ARGS__;                                                                         \
        owner->is_opening = true;                                                            \
        const word r = NEXT(name)(ARGUMENTS);                                                \
        owner->is_opening = false;                                                           \
        takes;                                                                               \
        return r;                                                                            \
    }                                                                                        \
    ESI_CHECK_CODE word defined_##name(PARAMETERS)                                           \
    {                                                                                        \
        struct esi_allocations *owner = esi_runtime.owner(__builtin_frame_address(0), kind); \
        if (!owner || owner->is_called_back) {                                               \
            unowned;                                                                         \
            if (owner && (kind) == ESI_OWNED_FLUSHED)                                        \
                return open_flushed(owner, NEXT(name), a, b);                                \
            return NEXT(name)(ARGUMENTS);                                                    \
        }                                                                                    \
        const word r = owning_##name(owner, (const word[]){ARGUMENTS});                      \
        if (owner->admitted_bytes < 0)                                                       \
            esi_runtime.admit(0, true);                                                      \
        esi_runtime.kill_if_due();                                                           \
        return r;                                                                            \
    }
OPENING(DEFINE_OPENING)
ALLOCATING(DEFINE_ALLOCATING)
WRAPPING(DEFINE_WRAPPING)
FLUSHING(DEFINE_FLUSHING)

#define DEFINE_KEEPING(name, keeps)                \
    DECLARE(name)                                  \
    ESI_CHECK_CODE word defined_##name(PARAMETERS) \
    {                                              \
        keeps;                                     \
        return NEXT(name)(ARGUMENTS);              \
    }
KEEPING(DEFINE_KEEPING)

/* No process owns such a stream. It is on the list of the one that has opened it, whose exit must know of it. */
static _Atomic(esi_function *) next_fopencookie;
ESI_EXPORTED FILE *fopencookie(void *cookie, const char *mode, cookie_io_functions_t functions)
{
    __typeof__(fopencookie) *next = (__typeof__(next))esi_next_function(&next_fopencookie, "fopencookie");
    struct esi_allocations *owner = process_find_owner();
    if (!owner)
        return next(cookie, mode, functions);
    owner->is_opening = true;
    FILE *file = next(cookie, mode, functions);
    owner->is_opening = false;
    esi_owner_adopt(owner, file, ESI_OWNED_COOKIE);
    return file;
}

/* A bad pointer faults here, as in libc's function, and ends only the process. */
#define DEFINE_DUPLICATING(name, length, unit)                                                          \
    DECLARE(name)                                                                                       \
    ESI_CHECK_CODE word defined_##name(PARAMETERS)                                                      \
    {                                                                                                   \
        struct esi_allocations *owner = esi_runtime.owner(__builtin_frame_address(0), ESI_OWNED_BLOCK); \
        if (!owner)                                                                                     \
            return NEXT(name)(ARGUMENTS);                                                               \
        const size_t bytes = (length) * (unit);                                                         \
        char *copy = esi_malloc_owned(owner, bytes + (unit));                                           \
        if (copy) {                                                                                     \
            memcpy(copy, (const void *)a, bytes);                                                       \
            memset(copy + bytes, 0, unit);                                                              \
        }                                                                                               \
        return (word)copy;                                                                              \
    }
DUPLICATING(DEFINE_DUPLICATING)

/* libc lets the buffer grow by realloc(), which keeps the owner and the limit. */
ESI_CHECK_INLINE void line_prepare(const void *frame, char **line, size_t *size)
{
    enum { FIRST_BYTES = 120 };
    struct esi_allocations *owner = esi_runtime.owner(frame, ESI_OWNED_BLOCK);
    if (!owner || !line || !size || (*line && *size))
        return;
    *line = esi_malloc_owned(owner, FIRST_BYTES);
    *size = *line ? FIRST_BYTES : 0;
}

#define DEFINE_READING(name)                                               \
    DECLARE(name)                                                          \
    ESI_CHECK_CODE word defined_##name(PARAMETERS)                         \
    {                                                                      \
        line_prepare(__builtin_frame_address(0), (char **)a, (size_t *)b); \
        return NEXT(name)(ARGUMENTS);                                      \
    }
READING(DEFINE_READING)

#define FIND(symbol, ...) esi_next_function(&next_##symbol, #symbol);

void esi_opening_calls_start(void)
{
    OPENING(FIND)
    ALLOCATING(FIND)
    WRAPPING(FIND) FLUSHING(FIND) KEEPING(FIND) DUPLICATING(FIND) READING(FIND) FIND(fopencookie)
}

#define ROW(symbol, ...) {.name = #symbol},
static const struct esi_import opening_rows[] = {OPENING(ROW) ALLOCATING(ROW) WRAPPING(ROW) FLUSHING(ROW)
                                                     DUPLICATING(ROW) READING(ROW){.name = NULL}};

static const struct esi_import keeping_rows[] = {KEEPING(ROW) ROW(fopencookie){.name = NULL}};

const struct esi_layer esi_keeping_layer = {
    .purpose = "prevents `.owns_allocations` from releasing what libc still uses",
    .scope = ESI_SCOPE_DEFINED,
    .rows = keeping_rows,
};

const struct esi_layer esi_opening_layer = {
    .purpose = "makes a caller with `.owns_allocations` the owner of the result",
    .scope = ESI_SCOPE_DEFINED,
    .rows = opening_rows,
};
