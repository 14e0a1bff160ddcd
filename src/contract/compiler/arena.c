/* contract/compiler/arena.c - the memory of one run of the contract compiler: it is freed all at once. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include "contract/compiler/arena.h"

struct esi_memory_block {
    struct esi_memory_block *next;
    max_align_t bytes[];
};

void *esi_memory_get(struct esi_memory *memory, size_t size_bytes)
{
    struct esi_memory_block *block = calloc(1, sizeof *block + size_bytes);
    if (!block) {
        fputs("error: no memory\n", stderr);
        exit(EXIT_FAILURE);
    }
    block->next = memory->blocks;
    memory->blocks = block;
    return block->bytes;
}

char *esi_memory_text(struct esi_memory *memory, const char *text, size_t length)
{
    char *copy = esi_memory_get(memory, length + 1);
    memcpy(copy, text, length);
    return copy;
}

void *esi_memory_grow(struct esi_memory *memory, void *array, unsigned count, size_t item_bytes)
{
    /* The room is 4 items, and doubles when it is full. */
    if (count != 0 && (count < 4 || (count & (count - 1)) != 0))
        return array;
    void *larger = esi_memory_get(memory, (count ? (size_t)count * 2 : 4) * item_bytes);
    if (count)
        memcpy(larger, array, count * item_bytes);
    return larger;
}

void esi_memory_free(struct esi_memory *memory)
{
    while (memory->blocks) {
        struct esi_memory_block *block = memory->blocks;
        memory->blocks = block->next;
        free(block);
    }
}
