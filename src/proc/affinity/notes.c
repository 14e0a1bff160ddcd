/* proc/affinity/notes.c - replaces the functions of libc through which code reaches the state of its thread. */
#include "proc/affinity/notes.h"

#include <stdio.h>
#include "base/memstream.h"
#include "platform/bare.h"
#include "proc/libc/check.h"
#include "proc/libc/trampoline.h"
#include "proc/schedule/enter.h"

/* relaxed: this thread writes `in_runtime`. */
ESI_CHECK_INLINE void note_add(enum esi_thread_note note)
{
    struct esi_worker *w = esi_worker_now();
    if (w && !atomic_load_explicit(&w->in_runtime, memory_order_relaxed))
        w->use.notes |= note;
}

/* The loader's lock belongs to the thread while constructors run. A module that registers itself in one can be called
 * before the next dlsym() redirects it. */
void esi_note_before_dlopen(void);
ESI_CHECK_CODE void esi_note_before_dlopen(void)
{
    note_add(ESI_NOTE_THREAD_STATE);
    esi_node_set_hazard(ESI_HAZARD_UNKNOWN_MODULE, true);
}
ESI_TRAMPOLINE(esi_noted_dlopen, esi_note_before_dlopen);

/* The callbacks of such a stream run under its lock, which belongs to the thread. Those of the runtime never wait. */
static esi_function *original_fopencookie;
static ESI_CHECK_CODE FILE *noted_fopencookie(void *cookie, const char *mode, cookie_io_functions_t functions)
{
    if (functions.write != esi_memstream_write)
        esi_node_set_hazard(ESI_HAZARD_COOKIE_STREAM, true);
    return ((__typeof__(fopencookie) *)original_fopencookie)(cookie, mode, functions);
}

/* Each has at most three arguments, which are passed in registers. */
typedef uintptr_t noted_function(uintptr_t, uintptr_t, uintptr_t);

/* clang-format off */
#define ERRNO_FUNCTIONS(X) X(__errno_location) X(__h_errno_location)
#define STATE_FUNCTIONS(X) ESI_THREAD_STATE_FUNCTIONS(X) X(dl_iterate_phdr)
/* clang-format on */

/* The server of children calls some of these after it has unmapped most of .bss. A sanitizer that is linked into the
 * executable calls them under its own locks, and before it has initialized a new thread. */
#define DEFINE(name, note)                                                                       \
    static esi_function *original_##name __attribute__((section(".data")));                      \
    static ESI_CHECK_CODE ESI_BARE uintptr_t noted_##name(uintptr_t a, uintptr_t b, uintptr_t c) \
    {                                                                                            \
        note_add(note);                                                                          \
        return ((noted_function *)original_##name)(a, b, c);                                     \
    }
#define DEFINE_ERRNO(name) DEFINE(name, ESI_NOTE_LIBRARY_ERRNO) DEFINE(marked##name, ESI_NOTE_ERRNO)
#define DEFINE_STATE(name) DEFINE(name, ESI_NOTE_THREAD_STATE)
ERRNO_FUNCTIONS(DEFINE_ERRNO)
STATE_FUNCTIONS(DEFINE_STATE)

#define ROW(function) \
    {.name = #function, .replacement = (esi_function *)noted_##function, .original = &original_##function},
static const struct esi_import note_rows[] = {
    {.name = "dlopen", .replacement = esi_noted_dlopen, .original = &esi_noted_dlopen_original},
    ROW(fopencookie) ERRNO_FUNCTIONS(ROW) STATE_FUNCTIONS(ROW){.name = NULL},
};

const struct esi_layer esi_note_layer = {
    .purpose = "records that the process may depend on its thread",
    .scope = ESI_SCOPE_ALL,
    .rows = note_rows,
};

#define MARKED_ROW(function)                                \
    {.name = #function,                                     \
     .replacement = (esi_function *)noted_marked##function, \
     .original = &original_marked##function},
static const struct esi_import marked_rows[] = {ERRNO_FUNCTIONS(MARKED_ROW){.name = NULL}};

const struct esi_layer esi_marked_note_layer = {
    .purpose = "records that the program's own code may keep the returned pointer",
    .scope = ESI_SCOPE_MARKED,
    .rows = marked_rows,
};
