/* tests/support/aged_pids.h - makes the process table look as if billions of processes had used it. */
#ifndef TESTS_SUPPORT_AGED_PIDS_H
#define TESTS_SUPPORT_AGED_PIDS_H

#include <stdlib.h>
#include "proc/process/process.h"

enum { PID_INDEX_BITS = 28 };
#define GENERATION_MAX ((UINT64_C(1) << 33) - 1)

/* Frees a block of esi_table_take() as if its process had had that generation. */
static inline void give_block_at(struct esi_process *block, uint64_t generation)
{
    block->id = esi_process_place(block->id) | generation << PID_INDEX_BITS;
    esi_table_give(block);
}

/* Advances the next `count` free blocks to that generation, unless they are older. Call it between two nodes. */
static inline void age_blocks(int count, uint64_t generation)
{
    struct esi_process **blocks = calloc((size_t)count, sizeof *blocks);
    for (int i = 0; i < count; i++)
        blocks[i] = esi_table_take();
    for (int i = count - 1; i >= 0; i--) {
        const uint64_t own = blocks[i]->id >> PID_INDEX_BITS;
        give_block_at(blocks[i], own > generation ? own : generation);
    }
    free(blocks);
}

#endif
