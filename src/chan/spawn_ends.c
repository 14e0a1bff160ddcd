/* spawn_ends.c - gives a new process the ends in its argument, or those of ES_WITH_ENDS(). */
#include <string.h>
#include "chan/endpoint_hooks.h"
#include "proc/node/hooks.h"
#include "proc/process/memory.h"
#include "proc/process/misuse.h"
#include "proc/schedule/schedule.h"

ES_ATOMS(not_an_end);

/* Marks the address of a struct esi_ends. es_spawn() takes it for a handle, which never has that low bit. */
#define ENDS_MARK (UINT64_C(1) << ESI_CHAN_GENERATION_AT | 4)

/* An end that is shared, that another process has, or on which a process waits stays where it is. */
static es_err give_end(const struct esi_process *self, struct esi_chan_waiter *to, struct esi_chan *chan,
                       int end)
{
    bool is_own = esi_list_is_empty(&chan->waiting[end]) && esi_chan_owner(chan, end) == self->id;
    return is_own || chan->is_shared[end] ? esi_chan_waiter_take_end(chan, end, to) : ES_OK;
}

static es_err end_given(struct esi_process *self, struct esi_process *child, uint64_t word)
{
    const void *handle = (const void *)(uintptr_t)word;
    struct esi_chan *chan = esi_chan_of(handle);
    unsigned kind = esi_handle_kind(handle);
    if (kind == ESI_HANDLE_WHOLE)
        return ES_OK;
    struct esi_chan_waiter *to = esi_chan_waiter_of(child);
    if (!to)
        return ES_ENOMEM;
    if (kind == ESI_HANDLE_OTHER)
        return esi_endpoint_hooks->take(handle, to);
    es_err error = ES_OK;
    if (esi_chan_lock(chan, handle)) {
        error = give_end(self, to, chan, esi_end_of(handle));
        esi_chan_unlock(chan);
    }
    return error;
}

static uint64_t ends_word(const struct esi_ends *ends, const struct esi_ends_field *field, size_t index)
{
    uint64_t word;
    memcpy(&word, (const char *)ends->object + field->offset + index * sizeof word, sizeof word);
    return word;
}

static bool word_is_end(uint64_t word)
{
    const void *handle = (const void *)(uintptr_t)word;
    if (!esi_handle_is_well_formed(handle) || esi_handle_kind(handle) == ESI_HANDLE_WHOLE)
        return false;
    esi_chan_probe(handle, &word);
    return true;
}

/* Outside the runtime: a wild pointer faults here, as the program's own error. */
void *esi_ends_argument(const struct esi_ends *ends)
{
    if (es_pid_is_none(es_self()))
        esi_needs_process("ES_WITH_ENDS");
    for (const struct esi_ends_field *field = ends->fields; field->name; field++) {
        bool is_valid = field->size % sizeof(void *) == 0;
        for (size_t i = 0; is_valid && i < field->size / sizeof(void *); i++)
            is_valid = !ends_word(ends, field, i) || word_is_end(ends_word(ends, field, i));
        if (!is_valid)
            esi_misuse_with(
                esi_enter(), es_lend(ES_TUPLE(es_am_badarg, ES_TUPLE(not_an_end, field->name))),
                "ES_WITH_ENDS: name only fields that hold es_in(), es_out(), an endpoint or NULL");
    }
    return (void *)((uintptr_t)ends | ENDS_MARK);
}

static es_err argument_given(struct esi_process *self, struct esi_process *child, uint64_t word)
{
    if ((word & ENDS_MARK) != ENDS_MARK)
        return end_given(self, child, word);
    const struct esi_ends *ends = (const void *)(uintptr_t)(word & ~ENDS_MARK);
    struct esi_message *block = esi_message_new_zeroed(ends->size);
    es_err error = ES_OK;
    if (!block)
        return ES_ENOMEM;
    block->is_typed = true;
    block->type = NULL;
    esi_memory_hang(child, block);
    child->argument = (uintptr_t)memcpy(block->words, ends->object, ends->size);
    for (const struct esi_ends_field *field = ends->fields; field->name; field++)
        for (size_t i = 0; error == ES_OK && i < field->size / sizeof(void *); i++)
            error = end_given(self, child, ends_word(ends, field, i));
    return error;
}

__attribute__((constructor(150))) static void given_register(void)
{
    esi_end_given_hook = argument_given;
}
