/* guarded/owner.h - lists the blocks and streams of each process that has .owns_allocations. The runtime decides
 * what belongs to such a process, and when it is released: proc/process/allocations.h.
 *
 * A stream is the block that libc has allocated for a FILE or a DIR. So it leaves its list when any thread closes
 * it. Any thread may free or resize a block; only the process itself calls the functions that get its `owner`.
 * None of them is a check, so no kill interrupts them. */
#ifndef GUARDED_OWNER_H
#define GUARDED_OWNER_H

#include "guarded/heap.h"

void esi_owner_start(void);

/* As esi_heap_alloc(), for a block of `owner`. */
void *esi_owner_alloc(struct esi_allocations *owner, struct esi_heap_request *request);

/* `block` belongs to `owner` from now on, if libc has allocated it while `owner->is_opening`. The caller checks the
 * memory limit if `owner->admitted_bytes` is negative afterwards. */
void esi_owner_adopt(struct esi_allocations *owner, void *block, enum esi_owned_kind kind);

/* Is `address` a block of `owner`? Any address is safe. */
bool esi_owner_has(const struct esi_allocations *owner, const void *address);

/* The same for a stream, unless it is one of ESI_OWNED_FLUSHED. */
bool esi_owner_has_stream(const struct esi_allocations *owner, const void *stream);

/* For a live block that has links: as esi_heap_free() and esi_heap_resize(). alloc_beside() allocates a block that
 * has the same owner, or none. */
bool esi_owner_free(void *block, const struct esi_call_site *site);
bool esi_owner_resize(void *block, size_t size);
void *esi_owner_alloc_beside(void *block, struct esi_heap_request *request);

/* For base/shadow.h. */
enum esi_owned_kind esi_owner_disown(struct esi_allocations *owner, void *address);
void esi_owner_leave_streams(struct esi_allocations *owner, bool flushes);
void *esi_owner_take_stream(struct esi_allocations *owner, enum esi_owned_kind *kind);
bool esi_owner_release_blocks(struct esi_allocations *owner, int count);

#endif
