/* contract/compiler/arena.c - the arena allocator of the contract compiler. It frees all memory at once. */
#include <assert.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include "contract/compiler/arena.h"

struct esi_arena_block {
    struct esi_arena_block *next;
    max_align_t bytes[];
};

void *esi_arena_alloc(struct esi_arena *arena, size_t size_bytes)
{
    struct esi_arena_block *block = calloc(1, sizeof *block + size_bytes);
    if (!block) {
        fputs("error: no memory\n", stderr);
        exit(EXIT_FAILURE);
    }
    block->next = arena->blocks;
    arena->blocks = block;
    return block->bytes;
}

char *esi_arena_strndup(struct esi_arena *arena, const char *text, size_t length)
{
    char *copy = esi_arena_alloc(arena, length + 1);
    memcpy(copy, text, length);
    return copy;
}

void *esi_arena_grow(struct esi_arena *arena, void *array, unsigned count, size_t item_bytes)
{
    assert(array || count == 0);
    /* The capacity starts at 4 items, and doubles when the array is full. */
    if (count != 0 && (count < 4 || (count & (count - 1)) != 0))
        return array;
    void *larger = esi_arena_alloc(arena, (count ? (size_t)count * 2 : 4) * item_bytes);
    if (count)
        memcpy(larger, array, count * item_bytes);
    return larger;
}

void esi_arena_free(struct esi_arena *arena)
{
    while (arena->blocks) {
        struct esi_arena_block *block = arena->blocks;
        arena->blocks = block->next;
        free(block);
    }
}
