/* proc/process/slot_array.h - an array with an entry for each slot of the table of processes.
 *
 * It is for what only some processes have, and any thread may read at any time. A part is mapped when the first
 * process in its range needs an entry, and is never unmapped. An entry is zero at first. Any thread. */
#ifndef PROC_PROCESS_SLOT_ARRAY_H
#define PROC_PROCESS_SLOT_ARRAY_H

#include <stdatomic.h>
#include <stddef.h>
#include <stdint.h>

enum { ESI_SLOTS_PER_PART = 1 << 14, ESI_SLOT_PARTS = 1 << 14 };

/* All zero: empty. Each call for one array must pass the same `entry_bytes`. */
struct esi_slot_array {
    _Atomic(char *) parts[ESI_SLOT_PARTS];
};

/* Returns the entry for the slot of the process `id`. NULL: its part is not mapped. acquire: pairs with
 * esi_slot_array_grow(). */
static inline void *esi_slot_array_find(struct esi_slot_array *array, size_t entry_bytes, uint64_t id)
{
    const uint64_t number = id / ESI_SLOTS_PER_PART % ESI_SLOT_PARTS;
    char *part = atomic_load_explicit(&array->parts[number], memory_order_acquire);
    return part ? part + id % ESI_SLOTS_PER_PART * entry_bytes : NULL;
}

/* The slow path of the next function. */
void *esi_slot_array_grow(struct esi_slot_array *array, size_t entry_bytes, uint64_t id);

/* As esi_slot_array_find(), but maps the part. NULL: there is no memory. */
static inline void *esi_slot_array_get(struct esi_slot_array *array, size_t entry_bytes, uint64_t id)
{
    return esi_slot_array_find(array, entry_bytes, id) ?: esi_slot_array_grow(array, entry_bytes, id);
}

/* Frees the whole pages of the entries with indexes from `from` to before `to`. No process may have or get such
 * an index during the call. */
void esi_slot_array_release(struct esi_slot_array *array, size_t entry_bytes, uint64_t from, uint64_t to);

#endif
