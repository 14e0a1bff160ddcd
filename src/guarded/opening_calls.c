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
 * whose number the program chooses; popen(), open_memstream() and fopencookie(), whose fclose() waits, or uses what
 * the process has left. */
#define OPENING(X) \
    X(open, descriptor(r)) \
    X(open64, descriptor(r)) \
    X(__open_2, descriptor(r)) \
    X(__open64_2, descriptor(r)) \
    X(openat, descriptor(r)) \
    X(openat64, descriptor(r)) \
    X(__openat_2, descriptor(r)) \
    X(__openat64_2, descriptor(r)) \
    X(creat, descriptor(r)) \
    X(creat64, descriptor(r)) \
    X(shm_open, descriptor(r)) \
    X(memfd_create, descriptor(r)) \
    X(mkstemp, descriptor(r)) \
    X(mkstemp64, descriptor(r)) \
    X(mkostemp, descriptor(r)) \
    X(mkostemp64, descriptor(r)) \
    X(mkstemps, descriptor(r)) \
    X(mkstemps64, descriptor(r)) \
    X(mkostemps, descriptor(r)) \
    X(mkostemps64, descriptor(r)) \
    X(dup, descriptor(r)) \
    X(fcntl, duplicate(b, r)) \
    X(fcntl64, duplicate(b, r)) \
    X(socket, descriptor(r)) \
    X(accept, descriptor(r)) \
    X(accept4, descriptor(r)) \
    X(eventfd, descriptor(r)) \
    X(timerfd_create, descriptor(r)) \
    X(epoll_create, descriptor(r)) \
    X(epoll_create1, descriptor(r)) \
    X(inotify_init, descriptor(r)) \
    X(inotify_init1, descriptor(r)) \
    X(pipe, descriptor_pair(r, a)) \
    X(pipe2, descriptor_pair(r, a)) \
    X(socketpair, descriptor_pair(r, d)) \
    X(fopen, file(owner, r, false)) \
    X(fopen64, file(owner, r, false)) \
    X(fdopen, file(owner, r, true)) \
    X(tmpfile, file(owner, r, false)) \
    X(tmpfile64, file(owner, r, false)) \
    X(fmemopen, file(owner, r, false)) \
    X(freopen, reopened(owner, r), reopening(owner, c)) \
    X(freopen64, reopened(owner, r), reopening(owner, c)) \
    X(opendir, directory(owner, r, false)) \
    X(fdopendir, directory(owner, r, true)) \
    X(realpath, if (!b) block(owner, r)) \
    X(canonicalize_file_name, block(owner, r)) \
    X(getcwd, if (!a) block(owner, r)) \
    X(get_current_dir_name, block(owner, r)) \
    X(vasprintf, printed(owner, r, a)) \
    X(__vasprintf_chk, printed(owner, r, a))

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

static void descriptor(word fd)
{
    esi_runtime.own_fd((int)fd, false);
}

static void duplicate(word command, word fd)
{
    if ((int)command == F_DUPFD || (int)command == F_DUPFD_CLOEXEC)
        descriptor(fd);
}

static void descriptor_pair(word error, word fds)
{
    if ((int)error != 0)
        return;
    for (int i = 0; i < 2; i++)
        descriptor((word)((const int *)fds)[i]);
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
}

static void directory(struct esi_allocations *owner, word stream, bool had_fd)
{
    if (stream && esi_runtime.own_fd(dirfd((DIR *)stream), had_fd))
        esi_owner_adopt(owner, (void *)stream, ESI_OWNED_DIRECTORY);
}

/* If the call fails, libc closes the number, and another process may get it at once. */
static void reopening(const struct esi_allocations *owner, word stream)
{
    if (esi_owner_has(owner, (void *)stream))
        esi_runtime.closing(((const FILE *)stream)->_fileno);
}

/* The number has another file now. */
static void reopened(const struct esi_allocations *owner, word stream)
{
    if (esi_owner_has(owner, (void *)stream))
        descriptor((word)((const FILE *)stream)->_fileno);
}

/* ---- the definitions ---- */

#define DECLARE(name)                           \
    static _Atomic(esi_function *) next_##name; \
    ESI_EXPORTED word defined_##name(PARAMETERS) __asm__(#name);

/* relaxed: as in esi_next_function(). */
#define NEXT(name)                                                     \
    ((call *)(atomic_load_explicit(&next_##name, memory_order_relaxed) \
                  ?: esi_next_function(&next_##name, #name)))

/* The first function is no check, so no kill comes between libc's call and the owner. A signal nearly always
 * arrives at the return of a system call, so a loop of such calls needs a safe point of its own. */
#define DEFINE_OPENING(name, takes, ...)                                               \
    DECLARE(name)                                                                      \
    static __attribute__((noinline))                                                   \
    word owning_##name(struct esi_allocations *owner, const word *arguments)           \
    {                                                                                  \
        const word a = arguments[0], b = arguments[1], c = arguments[2];               \
        const word d = arguments[3], e = arguments[4], f = arguments[5];               \
        __VA_ARGS__;                                                                   \
        owner->is_opening = true;                                                      \
        const word r = NEXT(name)(ARGUMENTS);                                          \
        owner->is_opening = false;                                                     \
        takes;                                                                         \
        return r;                                                                      \
    }                                                                                  \
    ESI_CHECK_CODE word defined_##name(PARAMETERS)                                     \
    {                                                                                  \
        struct esi_allocations *owner = esi_runtime.owner(__builtin_frame_address(0)); \
        if (!owner)                                                                    \
            return NEXT(name)(ARGUMENTS);                                              \
        const word r = owning_##name(owner, (const word[]){ARGUMENTS});                \
        if (owner->admitted_bytes < 0)                                                 \
            esi_runtime.admit(0, true);                                                \
        esi_runtime.kill_if_due();                                                     \
        return r;                                                                      \
    }
OPENING(DEFINE_OPENING)

/* A bad pointer faults here, as in libc's function, and ends only the process. */
#define DEFINE_DUPLICATING(name, length, unit)                                         \
    DECLARE(name)                                                                      \
    ESI_CHECK_CODE word defined_##name(PARAMETERS)                                     \
    {                                                                                  \
        struct esi_allocations *owner = esi_runtime.owner(__builtin_frame_address(0)); \
        if (!owner)                                                                    \
            return NEXT(name)(ARGUMENTS);                                              \
        const size_t bytes = (length) * (unit);                                        \
        char *copy = esi_malloc_owned(owner, bytes + (unit));                          \
        if (copy) {                                                                    \
            memcpy(copy, (const void *)a, bytes);                                      \
            memset(copy + bytes, 0, unit);                                             \
        }                                                                              \
        return (word)copy;                                                             \
    }
DUPLICATING(DEFINE_DUPLICATING)

/* libc lets the buffer grow by realloc(), which keeps the owner and the limit. */
ESI_CHECK_INLINE void line_prepare(const void *frame, char **line, size_t *size)
{
    enum { FIRST_BYTES = 120 };
    struct esi_allocations *owner = esi_runtime.owner(frame);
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
    OPENING(FIND) DUPLICATING(FIND) READING(FIND)
}

#define ROW(symbol, ...) {.name = #symbol},
static const struct esi_import opening_rows[] = {OPENING(ROW) DUPLICATING(ROW) READING(ROW){.name = NULL}};

const struct esi_layer esi_opening_layer = {
    .purpose = "gives the result to a process with `.owns_allocations`",
    .scope = ESI_SCOPE_DEFINED,
    .rows = opening_rows,
};
