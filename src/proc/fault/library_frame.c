/* proc/fault/library_frame.c - finds a function of a library among the callers of a process's code.
 *
 * Each es_exit() and each kill asks, and unwinding costs about a thousand instructions a frame. So the frames
 * of stacks without a library are remembered, by return address. A stack that consists of such frames is
 * followed without the tables. A frame whose size varies leads to a word that is no known return address, and
 * then the tables decide. */
#include "proc/fault/library_frame.h"

#include <dlfcn.h>
#include <link.h>
#include <stdatomic.h>
#include <string.h>
#include "backtrace/module.h"
#include "backtrace/search.h"
#include "backtrace/symbol.h"
#include "proc/fault/libc_code.h"
#include "proc/fault/module_kind.h"

#ifdef DLFO_STRUCT_HAS_EH_DBASE
#pragma weak _dl_find_object /* the program may run with an older libc */
#endif

/* The functions of libc that call back and hold no lock. */
static struct esi_libc_set lock_free;

/* ---- frames that are known to be harmless ---- */

/* An entry holds the upper bits of a return address, the size of its frame, and the offset of the next return
 * address in that frame, both in words. Size 0: the frame is the outermost one. The lower bits of the address
 * are the index. relaxed: an entry is complete in itself. */
enum { INDEX_BITS = 10, FIELD_BITS = 13, FIELD_MAX = (1 << FIELD_BITS) - 1, OUTERMOST_BYTES = 256 };
static _Atomic(uint64_t) known[1 << INDEX_BITS][2];

static inline bool entry_is_for(uint64_t entry, uintptr_t pc)
{
    return entry >> 2 * FIELD_BITS == pc >> INDEX_BITS;
}

/* Are all frames known? Not instrumented by sanitizers: a word may lie in a red zone. */
static inline __attribute__((no_sanitize("address", "thread"))) bool
known_cover(uintptr_t pc, const uintptr_t *sp, uintptr_t high)
{
    for (;;) {
        _Atomic(uint64_t) *pair = known[pc % (1 << INDEX_BITS)];
        uint64_t entry = atomic_load_explicit(&pair[0], memory_order_relaxed);
        if (!entry_is_for(entry, pc)) {
            entry = atomic_load_explicit(&pair[1], memory_order_relaxed);
            if (!entry_is_for(entry, pc))
                return false;
        }
        const uint64_t size_words = entry & FIELD_MAX;
        /* An empty entry seems to be for a small number, such as a 0 in a frame whose size varies. */
        if (size_words == 0)
            return entry && high - (uintptr_t)sp <= OUTERMOST_BYTES;
        const uintptr_t *next = sp + size_words;
        if ((uintptr_t)next > high)
            return false;
        pc = esi_without_signature(sp[entry >> FIELD_BITS & FIELD_MAX]);
        sp = next;
    }
}

static void known_add(uintptr_t pc, uint64_t size_words, uint64_t offset_words)
{
    _Atomic(uint64_t) *pair = known[pc % (1 << INDEX_BITS)];
    const uint64_t first = atomic_load_explicit(&pair[0], memory_order_relaxed);
    if (!entry_is_for(first, pc))
        atomic_store_explicit(&pair[1], first, memory_order_relaxed);
    const uint64_t entry =
        (uint64_t)(pc >> INDEX_BITS) << 2 * FIELD_BITS | offset_words << FIELD_BITS | size_words;
    atomic_store_explicit(&pair[0], entry, memory_order_relaxed);
}

static bool frame_step(struct esi_frame *frame, struct esi_stack_span stack)
{
    const struct esi_frame before = *frame;
    return esi_unwind_step(frame, stack) && (frame->sp > before.sp || !before.is_call);
}

/* Remembers the frames of a stack that has no library. */
static void known_learn(struct esi_frame frame, struct esi_stack_span stack)
{
    for (struct esi_frame caller = frame; frame_step(&caller, stack); frame = caller) {
#if defined(__aarch64__)
        const uintptr_t slot = frame.fp + sizeof(uintptr_t);
#else
        const uintptr_t slot = caller.sp - sizeof(uintptr_t);
#endif
        const uint64_t size_words = (caller.sp - frame.sp) / sizeof(uintptr_t);
        uintptr_t word;
        if (size_words <= FIELD_MAX &&
            esi_stack_read((struct esi_stack_span){frame.sp, caller.sp}, slot, &word) &&
            esi_without_signature(word) == caller.pc)
            known_add(frame.pc, size_words, (slot - frame.sp) / sizeof(uintptr_t));
    }
    if (stack.high - frame.sp <= OUTERMOST_BYTES)
        known_add(frame.pc, 0, 0);
}

/* ---- the search by the tables ---- */

/* `kind` is that of `pc`. A module that was loaded later has none, but it has tables. */
static bool frame_is_of_library(uintptr_t pc, enum esi_module_kind kind)
{
    uintptr_t start, end;
    if (kind == ESI_MODULE_NONE)
        return esi_function_bounds(pc, &start, &end);
    const struct esi_module *module = kind == ESI_MODULE_FOREIGN ? esi_module_of(pc) : NULL;
    return module && strncmp(module->name, "libstdc++.", 10) != 0 &&
           strncmp(module->name, "libgcc_s.", 9) != 0;
}

/* The frames between two functions of the program are judged together. */
static uintptr_t frame_search(struct esi_frame frame, struct esi_stack_span stack)
{
    uintptr_t library = 0, libc = 0;
    bool is_lock_free = false;
    do {
        const uintptr_t pc = frame.pc - 1;
        const enum esi_module_kind kind = esi_module_kind_of(pc);
        if (esi_module_is_ours(kind)) {
            if (library || (libc && !is_lock_free))
                return library ? library : libc;
            libc = 0;
            is_lock_free = false;
        } else if (kind == ESI_MODULE_LIBC) {
            libc = pc;
            is_lock_free |= esi_libc_set_holds(&lock_free, pc);
        } else if (frame_is_of_library(pc, kind)) {
            library = pc;
        }
    } while (esi_frame_step_or_search(&frame, stack));
    return library; /* the outermost frame may be libc's, of makecontext() */
}

static inline bool frame_is_known(const struct esi_frame *frame, struct esi_stack_span stack)
{
    return frame->is_call && frame->sp >= stack.low &&
           known_cover(frame->pc, (const uintptr_t *)frame->sp, stack.high);
}

static __attribute__((noinline)) uintptr_t frame_find_by_tables(struct esi_frame frame,
                                                                struct esi_stack_span stack)
{
    /* With a static libc, or without a table of modules, no code can be told from a library's. */
    if (!esi_module_is_ours(esi_module_kind_of((uintptr_t)&frame_find_by_tables)))
        return 0;
    while (esi_module_kind_of(frame.pc - frame.is_call) == ESI_MODULE_LIBC)
        if (!frame_step(&frame, stack))
            return 0;
    if (!frame.is_call && !frame_step(&frame, stack))
        return 0;
    if (frame_is_known(&frame, stack))
        return 0;
    const uintptr_t pc = frame_search(frame, stack);
    if (!pc)
        known_learn(frame, stack);
    return pc;
}

/* ---- called by other files ---- */

uintptr_t esi_library_frame_find(const struct esi_frame *frame, struct esi_stack_span stack)
{
    return frame_is_known(frame, stack) ? 0 : frame_find_by_tables(*frame, stack);
}

bool esi_libc_frame_is_lock_free(uintptr_t pc)
{
    return esi_libc_set_holds(&lock_free, pc);
}

void esi_library_frames_start(void)
{
    static const char *const names[] = {"qsort",    "qsort_r",   "bsearch",   "lfind",       "lsearch",
                                        "tsearch",  "tfind",     "tdelete",   "twalk",       "twalk_r",
                                        "tdestroy", "ftw",       "ftw64",     "nftw",        "nftw64",
                                        "scandir",  "scandir64", "scandirat", "scandirat64", NULL};
    if (!lock_free.count)
        esi_libc_set_add(&lock_free, names, true);
}

void esi_library_frame_text(uintptr_t pc, struct esi_text *text)
{
#ifdef DLFO_STRUCT_HAS_EH_DBASE
    /* Not dladdr(): it waits for the loader's lock. */
    struct dl_find_object found;
    if (!esi_module_of(pc) && _dl_find_object && _dl_find_object((void *)pc, &found) == 0) {
        const char *path = found.dlfo_link_map->l_name, *slash = strrchr(path, '/');
        const char *name = slash ? slash + 1 : path;
        esi_text_printable(text, name, strlen(name));
        esi_text_str(text, "+0x");
        esi_text_hex(text, pc - found.dlfo_link_map->l_addr);
        return;
    }
#endif
    struct esi_symbol symbol;
    esi_symbol_find(pc, false, &symbol);
    esi_symbol_text(&symbol, pc, text);
}
