/* proc/fault/call_site.c - see call_site.h.
 *
 * Each allocation asks, and the tables cost about a thousand instructions a frame. So what they say about a return
 * address is remembered. An entry that is out of date gives a wrong line, and no read outside the stack. */
#include "proc/fault/call_site.h"

#include <stdatomic.h>
#include <string.h>
#include "proc/fault/facts.h"
#include "proc/fault/module_kind.h"
#include "proc/fault/panic.h"

enum { INDEX_BITS = 11, FRAMES_MAX = 12, WORD = sizeof(uintptr_t) };

struct entry {
    uint64_t tag : 48 - INDEX_BITS; /* the upper bits of the return address */
    uint64_t cfa_words : 16;        /* 0: the caller cannot be found */
    uint64_t fp_words : 8;
    uint64_t is_from_fp : 1;
    uint64_t is_marked : 1;
};
_Static_assert(sizeof(struct entry) == sizeof(uint64_t), "an entry is read and written at once");

static _Atomic(uint64_t) entries[1 << INDEX_BITS][2]; /* relaxed: an entry is complete in itself */

static inline struct entry entry_load(const _Atomic(uint64_t) *slot)
{
    const uint64_t word = atomic_load_explicit(slot, memory_order_relaxed);
    struct entry entry;
    memcpy(&entry, &word, sizeof entry);
    return entry;
}

static __attribute__((noinline)) struct entry entry_learn(uintptr_t pc, _Atomic(uint64_t) pair[2])
{
    struct entry entry = {.is_marked = esi_module_kind_of(pc - 1) == ESI_MODULE_MARKED};
    struct esi_frame_layout layout;
    uint64_t word;
    entry.tag = pc >> INDEX_BITS & ((UINT64_C(1) << (48 - INDEX_BITS)) - 1);
    if (esi_frame_layout_find(pc, &layout) && layout.cfa_offset / WORD <= UINT16_MAX &&
        layout.fp_below_cfa / WORD <= UINT8_MAX) {
        entry.cfa_words = (uint16_t)(layout.cfa_offset / WORD);
        entry.fp_words = (uint8_t)(layout.fp_below_cfa / WORD);
        entry.is_from_fp = layout.is_from_fp;
    }
    memcpy(&word, &entry, sizeof word);
    const uint64_t older = atomic_exchange_explicit(&pair[0], word, memory_order_relaxed);
    atomic_store_explicit(&pair[1], older, memory_order_relaxed);
    return entry;
}

static inline struct entry entry_of(uintptr_t pc)
{
    _Atomic(uint64_t) *pair = entries[pc % (1 << INDEX_BITS)];
    struct entry entry = entry_load(&pair[0]);
    if (entry.tag != pc >> INDEX_BITS)
        entry = entry_load(&pair[1]);
    return entry.tag == pc >> INDEX_BITS ? entry : entry_learn(pc, pair);
}

static inline bool words_are_within(uintptr_t low, uintptr_t high, struct esi_stack_span stack)
{
    return low % WORD == 0 && low >= stack.low && low < high && high <= stack.high;
}

/* A record is a saved frame pointer and a return address. */
static inline struct esi_frame frame_behind_record(const uintptr_t *record)
{
    return (struct esi_frame){
        .pc = esi_without_signature(record[1]), .sp = (uintptr_t)(record + 2), .fp = record[0]};
}

static inline bool frame_step(struct esi_frame *frame, struct entry entry, struct esi_stack_span stack)
{
#if defined(__x86_64__)
    const uintptr_t cfa = (entry.is_from_fp ? frame->fp : frame->sp) + (uintptr_t)entry.cfa_words * WORD;
    const uintptr_t *top = (const uintptr_t *)cfa;
    if (!entry.cfa_words || !words_are_within(cfa - (1u + entry.fp_words) * WORD, cfa, stack))
        return false;
    frame->pc = top[-1];
    frame->sp = cfa;
    if (entry.fp_words)
        frame->fp = top[-(int)entry.fp_words];
#else /* each function that calls another has a record */
    (void)entry;
    if (!words_are_within(frame->fp, frame->fp + 2 * WORD, stack))
        return false;
    *frame = frame_behind_record((const uintptr_t *)frame->fp);
#endif
    return frame->pc != 0;
}

void esi_call_site_find(const void *record, struct esi_call_site *out)
{
    struct esi_worker *w = esi_worker_here();
    const struct esi_process *self = esi_fault_process_of(w);
    struct esi_frame frame = frame_behind_record(record);
    *out = (struct esi_call_site){.pcs = {frame.pc}};
    /* A stranded thread outlives its process, and the table of modules. */
    if (!self || atomic_load_explicit(&w->lost, memory_order_relaxed) == ESI_LOST_STRANDED)
        return;
    out->process = self->id;
    const struct esi_stack_span stack = esi_span_of(self);
    for (int i = 0; i < FRAMES_MAX; i++) {
        const struct entry entry = entry_of(frame.pc);
        if (entry.is_marked)
            out->pcs[0] = frame.pc;
        if (!frame_step(&frame, entry, stack))
            return;
        if (entry.is_marked) {
            out->pcs[1] = frame.pc;
            return;
        }
    }
}

void esi_call_sites_forget(void)
{
    for (size_t i = 0; i < 1 << INDEX_BITS; i++) {
        atomic_store_explicit(&entries[i][0], 0, memory_order_relaxed);
        atomic_store_explicit(&entries[i][1], 0, memory_order_relaxed);
    }
}
