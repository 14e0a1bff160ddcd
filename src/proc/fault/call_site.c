/* proc/fault/call_site.c - unwinds to the first frame of marked code. Each allocation asks, so it uses the cache. */
#include "proc/fault/call_site.h"

#include "proc/fault/facts.h"
#include "proc/fault/frame_cache.h"
#include "proc/fault/module_kind.h"
#include "proc/fault/panic.h"

enum { FRAMES_MAX = 14 };

/* For all other stacks than those of the next function. */
static __attribute__((noinline)) void site_find_slowly(struct esi_frame frame, struct esi_stack_span stack,
                                                       struct esi_call_site *out)
{
    const bool is_on_stack = frame.sp >= stack.low;
    const uint64_t salt = esi_frame_cache_salt();
    for (int i = 0; i < FRAMES_MAX; i++) {
        const struct esi_frame_entry entry = esi_frame_entry_of(frame.pc, salt);
        if (entry.kind == ESI_MODULE_MARKED)
            out->pcs[0] = frame.pc;
        if (!is_on_stack || !esi_frame_entry_step(&frame, entry, stack))
            break;
        if (entry.kind == ESI_MODULE_MARKED) {
            out->pcs[1] = frame.pc;
            break;
        }
    }
}

/* Usually the cache knows each frame, and only the runtime's lie before the marked one. False: that is not so. */
static inline __attribute__((always_inline)) bool
site_find_quickly(struct esi_frame frame, struct esi_stack_span stack, struct esi_call_site *out)
{
    const uint64_t salt = esi_frame_cache_salt();
    struct esi_frame_entry entry;
    if (frame.sp < stack.low)
        return false;
    for (;;) {
        if (!esi_frame_entry_find(frame.pc, salt, &entry))
            return false;
        if (entry.kind != ESI_MODULE_RUNTIME || !entry.is_plain)
            break;
        frame.sp += entry.cfa_words * sizeof(uintptr_t);
        if (frame.sp > stack.high)
            return false;
        frame.pc = esi_without_signature(esi_frame_word(frame.sp, entry.back_words));
        if (entry.fp_words)
            frame.fp = esi_frame_word(frame.sp, entry.fp_words);
    }
    const uintptr_t marked_pc = frame.pc;
    if (entry.kind != ESI_MODULE_MARKED || !esi_frame_entry_step(&frame, entry, stack))
        return false;
    out->pcs[0] = marked_pc;
    out->pcs[1] = frame.pc;
    return true;
}

struct esi_allocations *esi_call_site_find(const void *record, struct esi_call_site *out)
{
    const struct esi_process *self = esi_fault_process_of(esi_worker_here());
    const struct esi_stack_span stack = esi_span_of(self);
    if (!self || !site_find_quickly(esi_frame_for_cache(record), stack, out)) {
        *out = (struct esi_call_site){.pcs = {esi_without_signature(((const uintptr_t *)record)[1])}};
        if (!self)
            return NULL;
        site_find_slowly(esi_frame_for_cache(record), stack, out);
    }
    out->process = self->id;
    return self->extra ? self->extra->owner : NULL;
}
