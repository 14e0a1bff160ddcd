/* proc/affinity/callers.c - unwinds a process's stack by the cache of frames, and classifies each frame by its module. */
#include "proc/affinity/callers.h"

#include <sys/param.h>
#include "backtrace/module.h"
#include "backtrace/search.h"
#include "base/shadow.h"
#include "platform/context.h"
#include "proc/fault/frame_cache.h"
#include "proc/fault/libc_code.h"
#include "proc/fault/module_kind.h"
#include "proc/fault/panic.h"

/* A frame this near the top of its stack may have no caller. */
enum { OUTERMOST_BYTES = 256 };

enum {
    UNKNOWN_CODE = ESI_CALLER_UNNAMED | ESI_CALLER_THREAD_STATE | ESI_CALLER_STATIC_TLS | ESI_CALLER_OWN_STATE
};

/* The functions of libc that call back and hold no lock. */
static struct esi_libc_set lock_free;

struct walk {
    struct esi_callers found;
    /* Since the last frame of our own: the outermost one of an uncontained library, and of a locking call of libc. */
    uintptr_t library_pc, locking_pc;
    uintptr_t libc_pc; /* the outermost of the latest frames, if those are libc's */
    bool is_lock_free; /* one of those is in `lock_free` */
};

/* ---- frames ---- */

/* Code outside the table of modules has unwind tables if the loader has mapped it, and none if it was generated. */
static unsigned caller_without_module(uintptr_t pc)
{
    uintptr_t start, end;
    if (esi_function_bounds(pc, &start, &end))
        return UNKNOWN_CODE | ESI_CALLER_LOCKING | ESI_CALLER_UNCONTAINED;
    return UNKNOWN_CODE;
}

/* Consecutive frames of libc are classified together, once their caller is known. So the outermost frame, which may
 * be that of makecontext(), does not count. */
static inline void walk_add(struct walk *walk, uintptr_t pc, struct esi_frame_entry entry)
{
    if (entry.kind == ESI_MODULE_LIBC) {
        walk->libc_pc = pc;
        walk->is_lock_free |= esi_libc_set_holds(&lock_free, pc);
        return;
    }
    if (walk->libc_pc) {
        if (!walk->is_lock_free) {
            walk->found.kinds |= ESI_CALLER_LOCKING;
            walk->locking_pc = walk->libc_pc;
        }
        walk->libc_pc = 0;
        walk->is_lock_free = false;
    }
    if (esi_module_is_ours(entry.kind)) {
        if (!walk->found.library)
            walk->found.library = walk->library_pc ? walk->library_pc : walk->locking_pc;
        return;
    }
    const unsigned kinds = entry.kind == ESI_MODULE_NONE ? caller_without_module(pc) : entry.callers;
    walk->found.kinds |= kinds;
    if (kinds & ESI_CALLER_UNCONTAINED)
        walk->library_pc = pc;
}

/* Where the tables end, each word that points into a library is taken for a return address. */
static unsigned callers_guess(uintptr_t sp, struct esi_stack_span stack)
{
    unsigned kinds = 0;
    uintptr_t word, low, high;
    esi_modules_foreign(&low, &high);
    for (uintptr_t at = sp & ~(sizeof word - 1); esi_stack_read(stack, at, &word); at += sizeof word) {
        const struct esi_module *module = word - low < high - low ? esi_module_of(word) : NULL;
        if (module)
            kinds |= module->callers;
    }
    return kinds;
}

static bool frame_step_by_tables(struct esi_frame *frame, struct esi_stack_span stack)
{
    struct esi_frame caller = *frame;
    if (!esi_unwind_step(&caller, stack) || (frame->is_call && caller.sp <= frame->sp))
        return false;
    *frame = caller;
    return true;
}

/* For a frame that the cache cannot leave. False: it is the outermost one that can be found. */
static __attribute__((noinline)) bool frame_step_slowly(struct esi_frame *frame, struct esi_stack_span stack,
                                                        unsigned *kinds)
{
    if (frame_step_by_tables(frame, stack))
        return true;
    *kinds |= callers_guess(frame->sp, stack);
    return esi_frame_step_or_search(frame, stack);
}

/* ---- stacks ---- */

static __attribute__((noinline)) struct esi_callers callers_classify(struct esi_frame first,
                                                                     struct esi_stack_span stack)
{
    struct walk walk = {0};
    struct esi_frame frame = {.pc = first.pc, .sp = first.sp, .fp = first.fp};
    const uint64_t salt = esi_frame_cache_salt();
    for (;;) {
        const struct esi_frame_entry entry = esi_frame_entry_of(frame.pc, salt);
        if (entry.kind == ESI_MODULE_FOREIGN && !walk.found.kinds && esi_libc_is_static())
            return walk.found;
        walk_add(&walk, frame.pc - 1, entry);
        const bool is_known = entry.kind != ESI_MODULE_NONE && frame.sp >= stack.low;
        if (is_known && esi_frame_entry_step(&frame, entry, stack))
            continue;
        if (is_known && !entry.callers && stack.high - frame.sp <= OUTERMOST_BYTES)
            break;
        struct esi_frame copy = {.pc = frame.pc, .sp = frame.sp, .fp = frame.fp, .is_call = true};
        unsigned guessed = 0;
        const bool has_caller = frame_step_slowly(&copy, stack, &guessed);
        walk.found.kinds |= guessed;
        if (!has_caller)
            break;
        frame = (struct esi_frame){.pc = copy.pc, .sp = copy.sp, .fp = copy.fp};
    }
    if (!walk.found.library)
        walk.found.library = walk.library_pc;
    return walk.found;
}

/* Each es_exit() asks, and some nodes at each wait. For most stacks this loop finds the kinds. False: the stack must be
 * classified. */
static inline __attribute__((always_inline)) bool stack_is_plain(uintptr_t pc, uintptr_t sp, uintptr_t high,
                                                                 unsigned *kinds)
{
    const uint64_t salt = esi_frame_cache_salt();
    struct esi_frame_entry entry;
    while (esi_frame_entry_find(pc, salt, &entry)) {
        if (!entry.is_plain)
            return esi_module_is_ours(entry.kind) && !entry.cfa_words && high - sp <= OUTERMOST_BYTES;
        *kinds |= entry.callers;
        sp += entry.cfa_words * sizeof(uintptr_t);
        if (sp > high)
            return false;
        pc = esi_without_signature(esi_frame_word(sp, entry.back_words));
    }
    return !pc && high - sp <= OUTERMOST_BYTES;
}

/* Skips the frames that do not count. */
static __attribute__((noinline)) struct esi_callers callers_classify_from(const struct esi_frame *first,
                                                                          struct esi_stack_span stack)
{
    struct esi_frame frame = *first;
    const struct esi_callers none = {0};
    if (!esi_module_is_ours(esi_module_kind_of((uintptr_t)callers_classify_from)))
        return none;
    while (esi_module_kind_of(frame.pc - frame.is_call) == ESI_MODULE_LIBC) {
        if (!frame_step_by_tables(&frame, stack))
            return none;
    }
    if (!frame.is_call && !frame_step_by_tables(&frame, stack))
        return none;
    return callers_classify(frame, stack);
}

struct esi_callers esi_callers_at(const struct esi_frame *frame, struct esi_stack_span stack)
{
    unsigned kinds = 0;
    const bool is_plain =
        frame->is_call && frame->sp >= stack.low && stack_is_plain(frame->pc, frame->sp, stack.high, &kinds);
    if (is_plain && !kinds)
        return (struct esi_callers){0};
    return callers_classify_from(frame, stack);
}

__attribute__((noinline)) unsigned esi_callers_find(const struct esi_process *self)
{
    const struct esi_stack_span stack = esi_span_of(self);
    const struct esi_frame frame = esi_frame_for_cache(__builtin_frame_address(0));
    if (frame.sp < stack.low || frame.sp >= stack.high)
        return UNKNOWN_CODE;
    unsigned kinds = self->extra ? self->extra->earlier_callers : 0;
    if (stack_is_plain(frame.pc, frame.sp, stack.high, &kinds))
        return kinds;
    return kinds | callers_classify(frame, stack).kinds;
}

/* The outermost frame of makecontext() is libc's, and its return address follows no call. A step from there could
 * find the return address of the function that has the array. */
bool esi_callers_reach_entry(const struct esi_frame *first, struct esi_stack_span stack)
{
    const uint64_t salt = esi_frame_cache_salt();
    struct esi_frame frame = {.pc = first->pc, .sp = first->sp, .fp = first->fp};
    if (frame.sp < stack.low || frame.sp > stack.high)
        return false;
    while (frame.pc != esi_context_outermost_pc) {
        const struct esi_frame_entry entry = esi_frame_entry_of(frame.pc, salt);
        if (entry.kind == ESI_MODULE_NONE || entry.kind == ESI_MODULE_LIBC)
            return false;
        if (!esi_frame_entry_step(&frame, entry, stack))
            return false;
    }
    return stack.high - frame.sp <= OUTERMOST_BYTES;
}

__attribute__((noinline)) bool esi_callers_are_known(const struct esi_process *self)
{
    const struct esi_frame frame = esi_frame_for_cache(__builtin_frame_address(0));
    return esi_callers_reach_entry(&frame, esi_span_of(self));
}

/* Some libraries of coroutines leave frames below the stack pointer by longjmp() or swapcontext(), and return
 * to them later. */
bool esi_callers_end_at_sp(const struct esi_process *p)
{
    if (p->extra && p->extra->may_have_left_frames)
        return false;
    struct esi_frame frame = {.is_call = true};
    return esi_context_place(p->fiber.sp, &frame.pc, &frame.sp, &frame.fp) &&
           esi_callers_reach_entry(&frame, esi_span_of(p));
}

/* Functions that return, and jumps, have cleared the shadow below this frame. But a coroutine may have been abandoned on
 * the local array of a function that has returned. The margin is for one that does not use makecontext().
 * Compiled code records nowhere how deep it has been, so all of the margin is read. */
void esi_callers_abandon(const struct esi_process *self)
{
    enum { MARGIN_BYTES = 16 << 10, ALIGNMENT = 512 };
    const struct esi_stack_span stack = esi_span_of(self);
    const uintptr_t sp = (uintptr_t)__builtin_frame_address(0);
    uintptr_t low = stack.low;
    if (!esi_shadow.has_coroutines() && esi_callers_are_known(self))
        low = MAX(low, (sp - MARGIN_BYTES) & ~(uintptr_t)(ALIGNMENT - 1));
    esi_shadow.clear(low, stack.high);
}

struct esi_callers esi_callers_of_fiber(const struct esi_fiber *fiber)
{
    const struct esi_stack_span stack = esi_span_on(fiber);
    struct esi_frame frame = {.is_call = true};
    if (!esi_context_place(fiber->sp, &frame.pc, &frame.sp, &frame.fp))
        return (struct esi_callers){.kinds = callers_guess((uintptr_t)fiber->sp, stack)};
    return esi_callers_at(&frame, stack);
}

void esi_callers_start(void)
{
    static const char *const names[] = {"qsort",    "qsort_r",   "bsearch",   "lfind",       "lsearch",
                                        "tsearch",  "tfind",     "tdelete",   "twalk",       "twalk_r",
                                        "tdestroy", "ftw",       "ftw64",     "nftw",        "nftw64",
                                        "scandir",  "scandir64", "scandirat", "scandirat64", NULL};
    if (!lock_free.count)
        esi_libc_set_add(&lock_free, names, true);
}
