/* proc/fault/frame_cache.h - remembers what the tables for unwinding say about a return address.
 *
 * The tables cost about a thousand instructions a frame. An entry that is out of date leads to a wrong frame, and
 * to no read outside the stack. Any worker thread may use the cache. */
#ifndef PROC_FAULT_FRAME_CACHE_H
#define PROC_FAULT_FRAME_CACHE_H

#include <stdatomic.h>
#include <string.h>
#include "backtrace/unwind.h"

enum { ESI_FRAME_CACHE_PAIRS = 1024 };

/* struct esi_frame_layout, in words. */
struct esi_frame_entry {
    uint16_t cfa_words; /* 0: the caller cannot be found */
    uint16_t back_words, fp_words;
    bool is_from_fp;
    uint8_t kind; /* enum esi_module_kind. The entries of our own modules and of libc are never out of date */
};
_Static_assert(sizeof(struct esi_frame_entry) == sizeof(uint64_t), "an entry is read and written at once");

/* relaxed: if two threads write a slot at once, its key fits no return address. */
struct esi_frame_slot {
    _Atomic(uint64_t) key; /* the return address, exclusive-or the entry */
    _Atomic(uint64_t) entry;
};
extern struct esi_frame_slot esi_frame_slots[ESI_FRAME_CACHE_PAIRS][2] __attribute__((visibility("hidden")));

struct esi_frame_entry esi_frame_entry_learn(uintptr_t pc, struct esi_frame_slot pair[2]);

static inline bool esi_frame_slot_load(const struct esi_frame_slot *slot, uintptr_t pc,
                                       struct esi_frame_entry *out)
{
    const uint64_t word = atomic_load_explicit(&slot->entry, memory_order_relaxed);
    memcpy(out, &word, sizeof *out);
    return (atomic_load_explicit(&slot->key, memory_order_relaxed) ^ word) == pc;
}

static inline struct esi_frame_entry esi_frame_entry_of(uintptr_t pc)
{
    struct esi_frame_slot *pair = esi_frame_slots[pc / 4 % ESI_FRAME_CACHE_PAIRS];
    struct esi_frame_entry entry;
    if (esi_frame_slot_load(&pair[0], pc, &entry) || esi_frame_slot_load(&pair[1], pc, &entry))
        return entry;
    return esi_frame_entry_learn(pc, pair);
}

/* As esi_unwind_step(), by the entry of the frame's pc. */
static inline bool esi_frame_entry_step(struct esi_frame *frame, struct esi_frame_entry entry,
                                        struct esi_stack_span stack)
{
    const size_t word = sizeof(uintptr_t);
    const uintptr_t cfa = (entry.is_from_fp ? frame->fp : frame->sp) + entry.cfa_words * word;
    const uintptr_t *top = (const uintptr_t *)cfa;
    const uintptr_t saved_words = entry.back_words > entry.fp_words ? entry.back_words : entry.fp_words;
    if (!entry.cfa_words || cfa % word != 0 || cfa > stack.high || cfa < stack.low + saved_words * word)
        return false;
    frame->pc = esi_without_signature(*(top - entry.back_words));
    frame->sp = cfa;
    if (entry.fp_words)
        frame->fp = *(top - entry.fp_words);
    return frame->pc != 0;
}

/* Call it when a module has got or lost its mark. */
void esi_frame_cache_clear(void);

#endif
