/* state.c - converts a state that ES_STRUCT() declares to a term and back. */
#include <engset/behaviour.h>
#include <string.h>
#include "behaviour/owned_terms.h"
#include "proc/mailbox/typed.h"
#include "proc/process/end.h"
#include "proc/process/memory.h"
#include "proc/schedule/enter.h"
#include "proc/schedule/schedule.h"
#include "term/struct.h"

ES_ATOMS(not_owned);

static es_err state_hide_foreign(es_term *term, void *owned)
{
    if (!esi_owned_terms_find(owned, *term))
        *term = es_from_atom(not_owned);
    return ES_OK;
}

/* Returns the tuple of a state with terms; NULL: no memory. */
static struct esi_message *state_to_message(struct esi_process *self, const struct es_struct_descriptor *type,
                                            const void *state)
{
    void *copy = esi_block_alloc(type->size);
    if (!copy)
        return NULL;
    struct esi_owned_terms owned = {.self = self};
    esi_struct_each_term(type, memcpy(copy, state, type->size), state_hide_foreign, &owned);
    esi_owned_terms_close(&owned);
    struct esi_message *block = esi_struct_to_message(type, copy);
    esi_block_free(copy, type->size);
    return block;
}

es_term esi_state_term(const struct es_struct_descriptor *type, const void *state)
{
    if (!type)
        return es_none();
    struct esi_process *self = esi_enter();
    struct esi_message *block = NULL;
    if ((type = esi_struct_kept(type)))
        block = esi_struct_has_terms(type) ? state_to_message(self, type, state)
                                           : esi_struct_to_message(type, state);
    if (!block)
        esi_end_with(self, es_from_atom(es_am_system_limit));
    esi_memory_hang(self, block);
    esi_leave();
    return block->term;
}

/* Adds a copy of the term to the list `copies`. */
static es_err state_copy_term(es_term *term, void *copies)
{
    struct esi_message *block;
    es_err error = esi_message_copy(*term, &block);
    if (error == ES_OK) {
        esi_list_push_back(copies, &block->in_list);
        *term = block->term;
    }
    return error;
}

static es_err state_drop_term(es_term *term, void *self)
{
    struct esi_owned_terms owned = {.self = self};
    const struct esi_message *block = esi_owned_terms_find(&owned, *term);
    esi_owned_terms_close(&owned);
    if (block && block->term.w == term->w && !block->is_to_free)
        esi_memory_drop(self, *term);
    return ES_OK;
}

/* Keeps the terms of `new` and drops those of `old`. After an error the process owns what it owned before. */
static es_err state_exchange_terms(const struct es_struct_descriptor *type, void *new, void *old)
{
    struct esi_process *self = esi_enter();
    struct esi_list copies;
    esi_list_init(&copies);
    es_err error = esi_struct_each_term(type, new, state_copy_term, &copies);
    if (error == ES_OK)
        esi_struct_each_term(type, old, state_drop_term, self);
    while (!esi_list_is_empty(&copies)) {
        struct esi_message *block =
            ESI_CONTAINER_OF(esi_list_pop_front(&copies), struct esi_message, in_list);
        if (error == ES_OK)
            esi_memory_hang(self, block);
        else
            esi_message_free(block);
    }
    if (self->is_doomed)
        esi_end_now(self);
    esi_leave();
    return error;
}

es_err esi_state_from_term(const struct es_struct_descriptor *type, es_term term, void *state)
{
    if (!type)
        return ES_EINVAL;
    void *copy = esi_alloc_try(type->size);
    if (!copy)
        return ES_ENOMEM;
    es_err error = esi_struct_from_term(type, term, copy);
    if (error == ES_OK)
        error = state_exchange_terms(type, copy, state);
    if (error == ES_OK)
        memcpy(state, copy, type->size);
    es_free(copy);
    return error;
}
