/* proc/fault/call_site.c - unwinds to the first frame of marked code. Each allocation asks, so it uses the cache. */
#include "proc/fault/call_site.h"

#include "proc/fault/facts.h"
#include "proc/fault/frame_cache.h"
#include "proc/fault/module_kind.h"
#include "proc/fault/panic.h"

enum { FRAMES_MAX = 14 };

struct esi_allocations *esi_call_site_find(const void *record, struct esi_call_site *out)
{
    const struct esi_process *self = esi_fault_process_of(esi_worker_here());
    struct esi_frame frame = esi_frame_for_cache(record);
    *out = (struct esi_call_site){.pcs = {esi_without_signature(((const uintptr_t *)record)[1])}};
    if (!self)
        return NULL;
    out->process = self->id;
    const struct esi_stack_span stack = esi_span_of(self);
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
    return self->extra ? self->extra->owner : NULL;
}
