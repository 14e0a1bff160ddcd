/* proc/fault/call_site.c - unwinds to the first frame of marked code. Each allocation asks, so it uses the cache. */
#include "proc/fault/call_site.h"

#include "proc/fault/facts.h"
#include "proc/fault/frame_cache.h"
#include "proc/fault/module_kind.h"
#include "proc/fault/panic.h"

enum { FRAMES_MAX = 14 };

/* `record` is a saved frame pointer and a return address. Only on x86-64 does the caller's frame begin behind it. */
static inline __attribute__((always_inline)) struct esi_frame frame_first(const uintptr_t *record)
{
    struct esi_frame frame = {.pc = record[1], .sp = (uintptr_t)(record + 2), .fp = record[0]};
#if defined(__aarch64__)
    /* The link register is saved by now, since this claims to change it. */
    __asm__ volatile("mov %2, x29\n\tmov %1, sp\n\tadr %0, ."
                     : "=r"(frame.pc), "=r"(frame.sp), "=r"(frame.fp)
                     :
                     : "x30");
#endif
    return frame;
}

struct esi_allocations *esi_call_site_find(const void *record, struct esi_call_site *out)
{
    const struct esi_process *self = esi_fault_process_of(esi_worker_here());
    struct esi_frame frame = frame_first(record);
    *out = (struct esi_call_site){.pcs = {esi_without_signature(((const uintptr_t *)record)[1])}};
    if (!self)
        return NULL;
    out->process = self->id;
    const struct esi_stack_span stack = esi_span_of(self);
    for (int i = 0; i < FRAMES_MAX; i++) {
        const struct esi_frame_entry entry = esi_frame_entry_of(frame.pc);
        if (entry.kind == ESI_MODULE_MARKED)
            out->pcs[0] = frame.pc;
        if (!esi_frame_entry_step(&frame, entry, stack))
            break;
        if (entry.kind == ESI_MODULE_MARKED) {
            out->pcs[1] = frame.pc;
            break;
        }
    }
    return self->extra ? self->extra->owner : NULL;
}
