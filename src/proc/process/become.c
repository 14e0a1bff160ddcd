/* become.c - es_become(): the process gives up its stack, and begins again with another function. */
#include <engset/spawn.h>
#include "proc/mailbox/deliver.h"
#include "proc/mailbox/hand.h"
#include "proc/process/end.h"
#include "proc/process/memory.h"
#include "proc/affinity/affinity.h"
#include "proc/process/end_state.h"
#include "proc/schedule/schedule.h"
#include "proc/schedule/worker.h"
#include "term/copy.h"

/* Frees the blocks that the functions on the stack use. */
static void become_release_held(struct esi_process *self)
{
    esi_hand_done(self);
    esi_spent_release(self);
    ESI_LIST_EACH_SAFE(it, &self->memory)
    {
        struct esi_message *block = ESI_CONTAINER_OF(it, struct esi_message, in_list);
        if (block->state == ESI_BLOCK_HELD)
            esi_message_release(self, block);
    }
}

void esi_become(void (*function)(void), esi_argument argument)
{
    struct esi_process *self = esi_enter();
    es_term term = {argument.word};
    if (!self)
        esi_needs_process("es_become");
    if (esi_process_is_doomed(self)) /* in a destructor or an es_defer() function: the end goes on */
        esi_end_now(self);
    if (!function || self->has_behaviour)
        esi_badarg(self, "become");
    bool is_copied = argument.kind == 2 && !esi_term_is_word(term);
    es_err error = is_copied ? esi_keep_as(self, term, &term) : ES_OK;
    if (error != ES_OK)
        esi_no_term(self, "become", error);
    esi_branches_end(self);
    esi_defers_run(self);
    esi_affinity_release(self, ESI_AFFINITY_BLOCKING);
    become_release_held(self);
    if (is_copied) { /* held from here on, so the next es_become() frees it */
        struct esi_message *block = esi_message_of((const void *)(uintptr_t)(term.w & ~(uint64_t)7));
        esi_list_remove(&block->in_list);
        esi_block_become(block, ESI_BLOCK_SENT);
        esi_message_hold(self, block);
    }
    self->react = NULL;
    self->argument = term.w;
    esi_process_set_function(self, function);
    esi_affinity_keep_locks(self);
    esi_leave_for_good(self, ESI_REQUEST_BEGIN);
}
