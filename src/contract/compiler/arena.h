/* contract/compiler/arena.h - the memory of one run of the contract compiler: it is freed all at once. */
#ifndef CONTRACT_COMPILER_ARENA_H
#define CONTRACT_COMPILER_ARENA_H

#include <stddef.h>

struct esi_memory_block;
struct esi_memory {
    struct esi_memory_block *blocks;
};

/* Returns zeroed memory, which is valid until esi_memory_free(). Without memory the program ends with a
 * message. */
void *esi_memory_get(struct esi_memory *memory, size_t size_bytes);

/* Returns a copy of `length` bytes with a NUL behind it. */
char *esi_memory_text(struct esi_memory *memory, const char *text, size_t length);

/* Returns `array`, or a larger copy of it, with room for one more than `count` items. */
void *esi_memory_grow(struct esi_memory *memory, void *array, unsigned count, size_t item_bytes);

/* Adds a zeroed item to `array`, of which `count` is the length, and gives its address. */
#define ESI_ADD(memory, array, count) \
    ((array) = esi_memory_grow((memory), (array), (count), sizeof *(array)), &(array)[(count)++])

void esi_memory_free(struct esi_memory *memory);

#endif
