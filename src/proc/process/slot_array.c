/* proc/process/slot_array.c - maps the parts of an array by slot, and frees their pages. */
#include "proc/process/slot_array.h"

#include <sys/mman.h>
#include <sys/param.h>
#include "base/unmap.h"

void *esi_slot_array_grow(struct esi_slot_array *array, size_t entry_bytes, uint64_t id)
{
    const size_t bytes = entry_bytes * ESI_SLOTS_PER_PART;
    char *part =
        mmap(NULL, bytes, PROT_READ | PROT_WRITE, MAP_PRIVATE | MAP_ANONYMOUS | MAP_NORESERVE, -1, 0);
    if (part == MAP_FAILED)
        return NULL;
    /* acq_rel: the first thread installs its part. The others unmap theirs and use that one. */
    char *found = NULL;
    const bool is_first =
        atomic_compare_exchange_strong_explicit(&array->parts[id / ESI_SLOTS_PER_PART % ESI_SLOT_PARTS],
                                                &found, part, memory_order_acq_rel, memory_order_acquire);
    if (!is_first)
        esi_unmap(part, bytes);
    return esi_slot_array_find(array, entry_bytes, id);
}

void esi_slot_array_release(struct esi_slot_array *array, size_t entry_bytes, uint64_t from, uint64_t to)
{
    while (from < to) {
        const uint64_t end = MIN(to, roundup(from + 1, ESI_SLOTS_PER_PART));
        char *first = esi_slot_array_find(array, entry_bytes, from);
        if (first)
            esi_release_pages(first, first + (end - from) * entry_bytes);
        from = end;
    }
}
