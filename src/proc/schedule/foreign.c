/* proc/schedule/foreign.c - searches a stack for return addresses into modules without Engset's mark. */
#include "proc/schedule/foreign.h"

#include "backtrace/unwind.h"
#include "platform/context.h"
#include "proc/fault/module_kind.h"
#include "proc/schedule/worker.h"

static bool is_foreign(uintptr_t address)
{
    enum esi_module_kind kind = esi_module_kind_of(address);
    return kind == ESI_MODULE_FOREIGN || kind == ESI_MODULE_CONTAINED;
}

/* Does a word from `sp` up to `high` point into foreign code? Without sanitizers: the words may lie in red
 * zones. */
__attribute__((no_sanitize("address", "thread"))) static bool foreign_has_word(uintptr_t sp, uintptr_t high)
{
    uintptr_t word, foreign_low, foreign_high;
    const struct esi_stack_span span = {sp & ~(uintptr_t)7, high};
    /* A process that reads into a buffer on its stack has hundreds of words there. This range check
     * settles most of them, or all. */
    esi_modules_foreign(&foreign_low, &foreign_high);
    if (foreign_low == foreign_high ||
        is_foreign((uintptr_t)&foreign_has_word)) /* a static libc: the module kinds do not help here */
        return false;
    for (uintptr_t at = span.low; esi_stack_read(span, at, &word); at += sizeof word) {
        if (word - foreign_low < foreign_high - foreign_low && is_foreign(word))
            return true;
    }
    return false;
}

/* Follows the frames. Where the tables end, the words that are left decide. */
static bool foreign_has_caller(struct esi_frame frame, struct esi_stack_span span)
{
    while (!is_foreign(frame.pc)) {
        const uintptr_t sp = frame.sp;
        if (!esi_unwind_step(&frame, span) || frame.sp <= sp)
            return foreign_has_word(sp, span.high);
    }
    return true;
}

static __attribute__((noinline)) bool foreign_has_frame(const struct esi_process *p, uintptr_t high)
{
    const struct esi_stack_span span = {(uintptr_t)p->fiber.sp & ~(uintptr_t)7, high};
    struct esi_frame frame = {.is_call = true};
    return !esi_context_place(p->fiber.sp, &frame.pc, &frame.sp, &frame.fp) ||
           foreign_has_caller(frame, span);
}

/* A word may be left from an earlier call, or from an earlier process. Such a word must not bind the process
 * to a thread, in which another process may compute for ever. */
bool esi_stands_in_foreign_code(const struct esi_process *p)
{
    const uintptr_t high = (uintptr_t)p->fiber.stack->high;
    return !p->waits_in_library && foreign_has_word((uintptr_t)p->fiber.sp, high) &&
           foreign_has_frame(p, high);
}

bool esi_frames_are_foreign(struct esi_frame frame, struct esi_stack_span stack)
{
    return foreign_has_caller(frame, stack);
}
