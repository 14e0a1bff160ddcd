/* contract/compiler/arena.h - the arena allocator of the contract compiler. It frees all memory at once. */
#ifndef CONTRACT_COMPILER_ARENA_H
#define CONTRACT_COMPILER_ARENA_H

#include <stddef.h>

struct esi_arena_block;
struct esi_arena {
    struct esi_arena_block *blocks;
};

/* Returns zeroed memory, which is valid until esi_arena_free(). Without memory the program ends with a
 * message. */
void *esi_arena_alloc(struct esi_arena *arena, size_t size_bytes);

/* Returns a copy of `length` bytes followed by a NUL. */
char *esi_arena_strndup(struct esi_arena *arena, const char *text, size_t length);

/* Returns `array`, or a larger copy of it, with capacity for `count` + 1 items. */
void *esi_arena_grow(struct esi_arena *arena, void *array, unsigned count, size_t item_bytes);

/* Adds a zeroed item to `array`, of which `count` is the length, and returns its address. */
#define ESI_ADD(arena, array, count) \
    ((array) = esi_arena_grow((arena), (array), (count), sizeof *(array)), &(array)[(count)++])

void esi_arena_free(struct esi_arena *arena);

#endif
