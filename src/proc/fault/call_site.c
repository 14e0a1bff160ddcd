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

enum { INDEX_BITS = 10, FRAMES_MAX = 14, WORD = sizeof(uintptr_t) };

/* struct esi_frame_layout, in words. */
struct entry {
    uint16_t cfa_words; /* 0: the caller cannot be found */
    uint16_t back_words, fp_words;
    bool is_from_fp, is_marked;
};
_Static_assert(sizeof(struct entry) == sizeof(uint64_t), "an entry is read and written at once");

/* relaxed: if two threads write a slot at once, its key fits no return address. */
static struct slot {
    _Atomic(uint64_t) key; /* the return address, exclusive-or the entry */
    _Atomic(uint64_t) entry;
} slots[1 << INDEX_BITS][2];

static inline bool slot_load(const struct slot *slot, uintptr_t pc, struct entry *out)
{
    const uint64_t word = atomic_load_explicit(&slot->entry, memory_order_relaxed);
    memcpy(out, &word, sizeof *out);
    return (atomic_load_explicit(&slot->key, memory_order_relaxed) ^ word) == pc;
}

static void slot_store(struct slot *slot, uint64_t key, uint64_t word)
{
    atomic_store_explicit(&slot->key, key, memory_order_relaxed);
    atomic_store_explicit(&slot->entry, word, memory_order_relaxed);
}

static __attribute__((noinline)) struct entry entry_learn(uintptr_t pc, struct slot pair[2])
{
    struct entry entry = {.is_marked = esi_module_kind_of(pc - 1) == ESI_MODULE_MARKED};
    struct esi_frame_layout layout;
    uint64_t word;
    if (esi_frame_layout_find(pc, &layout) &&
        (layout.cfa_offset | layout.back_below_cfa | layout.fp_below_cfa) / WORD <= UINT16_MAX) {
        entry.cfa_words = (uint16_t)(layout.cfa_offset / WORD);
        entry.back_words = (uint16_t)(layout.back_below_cfa / WORD);
        entry.fp_words = (uint16_t)(layout.fp_below_cfa / WORD);
        entry.is_from_fp = layout.is_from_fp;
    }
    memcpy(&word, &entry, sizeof word);
    slot_store(&pair[1], pair[0].key, pair[0].entry);
    slot_store(&pair[0], pc ^ word, word);
    return entry;
}

static inline struct entry entry_of(uintptr_t pc)
{
    struct slot *pair = slots[pc / 4 % (1 << INDEX_BITS)];
    struct entry entry;
    return slot_load(&pair[0], pc, &entry) || slot_load(&pair[1], pc, &entry) ? entry : entry_learn(pc, pair);
}

static inline bool frame_step(struct esi_frame *frame, struct entry entry, struct esi_stack_span stack)
{
    const uintptr_t cfa = (entry.is_from_fp ? frame->fp : frame->sp) + (uintptr_t)entry.cfa_words * WORD;
    const uintptr_t *top = (const uintptr_t *)cfa;
    const uintptr_t saved_words = entry.back_words > entry.fp_words ? entry.back_words : entry.fp_words;
    if (!entry.cfa_words || cfa % WORD != 0 || cfa > stack.high || cfa < stack.low + saved_words * WORD)
        return false;
    frame->pc = esi_without_signature(*(top - entry.back_words));
    frame->sp = cfa;
    if (entry.fp_words)
        frame->fp = *(top - entry.fp_words);
    return frame->pc != 0;
}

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

void esi_call_site_find(const void *record, struct esi_call_site *out)
{
    struct esi_worker *w = esi_worker_here();
    const struct esi_process *self = esi_fault_process_of(w);
    struct esi_frame frame = frame_first(record);
    *out = (struct esi_call_site){.pcs = {esi_without_signature(((const uintptr_t *)record)[1])}};
    /* A stranded thread may outlive its node, and the table of modules. */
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
        slot_store(&slots[i][0], 0, 0);
        slot_store(&slots[i][1], 0, 0);
    }
}
