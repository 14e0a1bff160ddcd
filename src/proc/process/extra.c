/* extra.c - the part of a process's block that few processes need. */
#include "proc/process/process.h"

void esi_process_extra_init(struct esi_process *self, struct esi_process_extra *block)
{
    memset(block, 0, sizeof *block);
    esi_list_init(&block->owned);
    esi_spin_init(&block->borrowers.lock);
    self->extra = block;
}

struct esi_process_extra *esi_process_extra(struct esi_process *self)
{
    if (self->extra)
        return self->extra;
    struct esi_process_extra *extra = esi_block_alloc_private(sizeof *extra);
    if (!extra)
        return NULL;
    esi_process_extra_init(self, extra);
    return extra;
}
