/* proc/fault/frame_cache.c - fills and empties the cache of frames. */
#include "proc/fault/frame_cache.h"

#include "proc/fault/module_kind.h"

enum { WORD = sizeof(uintptr_t) };

struct esi_frame_slot esi_frame_slots[ESI_FRAME_CACHE_PAIRS][2];

static void slot_store(struct esi_frame_slot *slot, uint64_t key, uint64_t word)
{
    atomic_store_explicit(&slot->key, key, memory_order_relaxed);
    atomic_store_explicit(&slot->entry, word, memory_order_relaxed);
}

struct esi_frame_entry esi_frame_entry_learn(uintptr_t pc, struct esi_frame_slot pair[2])
{
    struct esi_frame_entry entry = {.kind = (uint8_t)esi_module_kind_of(pc - 1)};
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

void esi_frame_cache_clear(void)
{
    for (size_t i = 0; i < ESI_FRAME_CACHE_PAIRS; i++) {
        if (!esi_frame_slots[i][0].key) /* its page may never have been written */
            continue;
        slot_store(&esi_frame_slots[i][0], 0, 0);
        slot_store(&esi_frame_slots[i][1], 0, 0);
    }
}
