/* guarded/chunks.h - the chunks of the runtime's pool, in which small messages lie: base/pool_guard.h. Any thread may
 * call these functions. */
#ifndef GUARDED_CHUNKS_H
#define GUARDED_CHUNKS_H

#include "base/pool_guard.h"
#include "guarded/heap.h"

/* Gives the pool what it needs. Call from: the start, after the tables are exchanged. */
void esi_chunks_start(void);

/* Does a chunk begin at `address`, which has a shadow? It may be unmapped at any time. */
static inline bool esi_chunk_begins_at(uintptr_t address)
{
    return *esi_shadow_of(address) == ESI_POISON_CHUNK;
}

/* As esi_heap_find(), for a block of a chunk. */
bool esi_chunks_find(uintptr_t address, struct esi_heap_block *out);

#endif
