/* memory_list.c - the list of the blocks that a process owns, and its memory limit. */
#include "proc/fault/error_trace.h"
#include "proc/node/hooks.h"
#include "proc/process/charge.h"
#include "proc/process/end_change.h"
#include "proc/process/memory.h"

int64_t esi_memory_over_limit_bytes(const struct esi_process *self)
{
    const int64_t limit_bytes = (int64_t)self->extra->memory_limit_bytes;
    if (!limit_bytes || esi_process_is_doomed(self))
        return 0;
    int64_t bytes = self->memory_bytes + esi_owned_table_bytes(self->id);
    if (self->extra->counts_malloc)
        bytes += esi_charged_bytes(self->id, ESI_CHARGE_UNOWNED);
    if (bytes + esi_charged_bytes_bound(self) <= limit_bytes)
        return 0;
    bytes += esi_charged_total_bytes(self->id);
    return bytes > limit_bytes ? bytes : 0;
}

bool (*esi_memory_kill_waits_hook)(struct esi_process *p, bool is_first);

bool esi_memory_doom(struct esi_process *self, int64_t bytes)
{
    const bool kill_waits = esi_memory_kill_waits_hook(self, self->extra->over_limit_bytes == 0);
    self->extra->over_limit_bytes = bytes;
    if (kill_waits && (size_t)bytes / ESI_MEMORY_LIMIT_FACTOR < self->extra->memory_limit_bytes)
        return false;
    esi_end_mark_error(self);
    esi_end_mark_killed_by_limit(self);
    esi_error_trace_note(self);
    esi_process_doom(self, es_from_atom(es_am_killed));
    return true;
}

static __attribute__((noinline)) void memory_check_limit(struct esi_process *self)
{
    const int64_t bytes = esi_memory_over_limit_bytes(self);
    if (bytes > 0)
        esi_memory_doom(self, bytes);
}

void esi_memory_check(struct esi_process *self)
{
    if (esi_has_memory_limit(self))
        memory_check_limit(self);
}

void esi_memory_hang(struct esi_process *self, struct esi_message *block)
{
    esi_block_become(block, ESI_BLOCK_OWNED);
    block->to = self->id;
    self->memory_bytes += (int64_t)block->size_bytes;
    esi_list_push_back(&self->memory, &block->in_list);
    esi_memory_check(self);
}
