/* guarded/counting.h - charges a block of malloc() to the process that allocates it, and credits that
 * process when any thread frees the block: proc/process/malloc_use.h. All of this is inline code of checks. */
#ifndef GUARDED_COUNTING_H
#define GUARDED_COUNTING_H

#include "guarded/block.h"

/* The red zones of a tiny block are much larger than the block, and a memory limit must bound them too. */
ESI_CHECK_INLINE size_t esi_counted_bytes(size_t size)
{
    enum { BYTES_MIN = 64 };
    return size > BYTES_MIN ? size : BYTES_MIN;
}

/* Returns the process for which a live block counts, or 0. */
ESI_CHECK_INLINE uint64_t esi_counted_process(const void *block)
{
    const struct esi_header *header = esi_header_of(block);
    return header->is_counted ? header->allocated.process : 0;
}

/* Charges a block that the calling process has allocated. False: the process is doomed, and can exit here. */
ESI_CHECK_INLINE bool esi_counting_begin(void *block)
{
    struct esi_header *header = esi_header_of(block);
    const enum esi_malloc_verdict verdict = esi_runtime.charge_malloc(esi_counted_bytes(header->size));
    header->is_counted = verdict != ESI_MALLOC_UNCOUNTED;
    return verdict != ESI_MALLOC_FATAL;
}

/* Call it before a block is freed or changes its size. */
ESI_CHECK_INLINE void esi_counting_end(void *block)
{
    struct esi_header *header = esi_header_of(block);
    if (!header->is_counted)
        return;
    header->is_counted = false;
    esi_runtime.credit_malloc(header->allocated.process, esi_counted_bytes(header->size));
}

#endif
