/* proc/fault/call_site.c - unwinds to the first frame of marked code. Each allocation asks, so it uses the cache. */
#include "proc/fault/call_site.h"

#include "proc/fault/facts.h"
#include "proc/fault/frame_cache.h"
#include "proc/fault/module_kind.h"
#include "proc/fault/panic.h"

enum { FRAMES_MAX = 14 };

/* Continues at a frame that is unusual or not in the cache. `count` frames have been passed. */
static __attribute__((noinline)) void site_find_slowly(struct esi_frame frame, int count,
                                                       struct esi_stack_span stack, struct esi_call_site *out)
{
    const bool is_on_stack = frame.sp >= stack.low;
    const uint64_t salt = esi_frame_cache_salt();
    for (; count < FRAMES_MAX; count++) {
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

/* Usually the cache knows each frame, and finds its caller from the stack pointer alone. */
static inline __attribute__((always_inline)) void
site_find(struct esi_frame frame, struct esi_stack_span stack, struct esi_call_site *out)
{
    const uint64_t salt = esi_frame_cache_salt();
    struct esi_frame_entry entry;
    int count = 0;
    const bool is_on_stack = frame.sp >= stack.low;
    while (is_on_stack && esi_frame_entry_find(frame.pc, salt, &entry)) {
        if (entry.kind == ESI_MODULE_MARKED) {
            out->pcs[0] = frame.pc;
            if (esi_frame_entry_step(&frame, entry, stack))
                out->pcs[1] = frame.pc;
            return;
        }
        if (entry.is_from_fp || !entry.cfa_words)
            break;
        frame.sp += entry.cfa_words * sizeof(uintptr_t);
        if (frame.sp > stack.high || ++count == FRAMES_MAX)
            return;
        frame.pc = esi_without_signature(esi_frame_word(frame.sp, entry.back_words));
        if (entry.fp_words)
            frame.fp = esi_frame_word(frame.sp, entry.fp_words);
    }
    site_find_slowly(frame, count, stack, out);
}

struct esi_allocations *esi_call_site_find(const void *record, struct esi_call_site *out)
{
    const struct esi_process *self = esi_fault_process_of(esi_worker_here());
    *out = (struct esi_call_site){.pcs = {esi_without_signature(((const uintptr_t *)record)[1])}};
    if (!self)
        return NULL;
    out->process = self->id;
    site_find(esi_frame_for_cache(record), esi_span_of(self), out);
    return self->extra ? self->extra->owner : NULL;
}
