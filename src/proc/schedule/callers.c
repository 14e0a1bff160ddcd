/* proc/schedule/callers.c - unwinds the running process's stack, and judges each frame by its module. */
#include "proc/schedule/callers.h"

#include "backtrace/module.h"
#include "backtrace/search.h"
#include "proc/fault/frame_cache.h"
#include "proc/fault/library_frame.h"
#include "proc/fault/module_kind.h"
#include "proc/fault/panic.h"

enum { OUTERMOST_BYTES = 128, UNKNOWN = ESI_CALLER_UNNAMED | ESI_CALLER_THREAD_STATE };

static unsigned caller_of_library(uintptr_t pc)
{
    const struct esi_module *module = esi_module_of(pc);
    uintptr_t start, end;
    if (module && (module->cooperates || strncmp(module->name, "libstdc++.", 10) == 0))
        return ESI_CALLER_NAMED;
    /* Code without a module has tables if the loader has brought it, and none if a program has generated it. */
    if (!module && esi_function_bounds(pc, &start, &end))
        return UNKNOWN | ESI_CALLER_LOCKING;
    return module && !module->has_thread_state ? ESI_CALLER_UNNAMED : UNKNOWN;
}

/* False: `frame` is the outermost one that can be found. */
static bool callers_step(struct esi_frame *frame, struct esi_frame_entry entry, struct esi_stack_span stack,
                         unsigned *found)
{
    const uintptr_t sp = frame->sp;
    const bool is_current = esi_module_is_ours(entry.kind) || entry.kind == ESI_MODULE_LIBC;
    if (is_current && esi_frame_entry_step(frame, entry, stack))
        return frame->sp > sp;
    if (is_current && stack.high - sp <= OUTERMOST_BYTES)
        return false;
    if (esi_unwind_step(frame, stack))
        return frame->sp > sp;
    *found |= UNKNOWN;
    return esi_frame_step_or_search(frame, stack);
}

/* The frames of libc between two others are judged together. The outermost frame may be libc's, of
 * makecontext(), and does not count. */
__attribute__((noinline)) unsigned esi_callers_find(const struct esi_process *self)
{
    const struct esi_stack_span stack = esi_span_of(self);
    struct esi_frame frame = ESI_FRAME_OF_CALLER();
    if (frame.sp < stack.low || frame.sp >= stack.high || esi_libc_is_static())
        return UNKNOWN;
    unsigned found = self->extra ? self->extra->earlier_callers : 0;
    bool is_in_libc = false, is_lock_free = false;
    for (bool has_frame = true; has_frame;) {
        const struct esi_frame_entry entry = esi_frame_entry_of(frame.pc);
        if (entry.kind == ESI_MODULE_LIBC) {
            is_in_libc = true;
            is_lock_free |= esi_libc_frame_is_lock_free(frame.pc - 1);
        } else {
            if (is_in_libc && !is_lock_free)
                found |= ESI_CALLER_LOCKING;
            if (!esi_module_is_ours(entry.kind))
                found |= caller_of_library(frame.pc - 1);
            is_in_libc = is_lock_free = false;
        }
        has_frame = callers_step(&frame, entry, stack, &found);
    }
    return found;
}
