/* behaviour.c - finds the table of callbacks that ES_SERVER() or ES_STATEM() has defined, and reads it. */
#include "inspect/behaviour.h"

#include <engset/statem.h>
#include <stdlib.h>
#include <string.h>
#include "behaviour/gen.h"
#include "behaviour/part.h"
#include "proc/mailbox/typed.h"
#include "term/print.h"
#include "term/struct.h"

ES_ATOMS(not_owned);

/* The layouts of those tables. A part has the address of `code_change`. */
struct common_callbacks {
    const void *code_change, *format_status;
    const struct es_struct_descriptor *state;
};

struct server_callbacks {
    const void *init, *call, *cast, *info, *continued, *timeout, *terminate;
    struct common_callbacks common;
};

struct statem_callbacks {
    const void *init;
    struct {
        const char *name;
        const void *function;
    } states[ESI_STATES_MOST + 1];
    const void *handle_event;
    bool enter;
    const void *terminate;
    struct common_callbacks common;
};

/* All NULL: the process is neither a server nor a state machine of the program. */
struct callbacks {
    struct common_callbacks *common;
    const struct server_callbacks *server;
    const struct statem_callbacks *statem;
};

static struct esi_gen *held_gen(const struct esi_held *held)
{
    return held->process->has_behaviour ? held->process->react_state : NULL;
}

static struct callbacks callbacks_of(const struct esi_gen *gen)
{
    const struct esi_part *part = gen ? esi_part_of(gen->behaviour) : NULL;
    struct common_callbacks *common = part ? (void *)(uintptr_t)part->code_change : NULL;
    if (common && part->kind == ESI_PART_SERVER)
        return (struct callbacks){common, ESI_CONTAINER_OF(common, struct server_callbacks, common), NULL};
    if (common && part->kind == ESI_PART_STATEM)
        return (struct callbacks){common, NULL, ESI_CONTAINER_OF(common, struct statem_callbacks, common)};
    return (struct callbacks){0};
}

/* A running process may write its state meanwhile. Whole words are copied, so that no term is torn. */
__attribute__((noinline, no_sanitize("thread"))) static void state_copy(void *to, const volatile char *from,
                                                                        size_t size)
{
    for (size_t i = 0; i < size / sizeof(uint64_t); i++)
        ((uint64_t *)to)[i] = ((const volatile uint64_t *)(const volatile void *)from)[i];
    for (size_t i = size - size % sizeof(uint64_t); i < size; i++)
        ((char *)to)[i] = from[i];
}

/* A machine's data follow its state, which is an index if the states are functions. */
static es_term statem_state(const struct esi_gen *gen)
{
    es_term state;
    state_copy(&state, gen->state, sizeof state);
    return state;
}

static size_t statem_index(const struct esi_gen *gen)
{
    const uint64_t index = (uint64_t)esi_small(statem_state(gen).w);
    return index < ESI_STATES_MOST ? index : ESI_STATES_MOST;
}

const void *esi_held_callback(const struct esi_held *held)
{
    const struct esi_gen *gen = held_gen(held);
    const struct callbacks callbacks = callbacks_of(gen);
    const void *callback = gen ? NULL : (const void *)held->process->react;
    if (callbacks.server)
        callback = callbacks.server->call ?: callbacks.server->cast ?: callbacks.server->info;
    if (callbacks.statem)
        callback = callbacks.statem->handle_event ?: callbacks.statem->states[statem_index(gen)].function;
    return callback ?: (const void *)held->process->function;
}

void esi_held_print_behaviour(const struct esi_held *held, struct esi_text *out)
{
    const struct esi_gen *gen = held_gen(held);
    if (!gen)
        return;
    esi_text_str(out, gen->kind->name);
    esi_text_char(out, ' ');
    esi_text_str(out, gen->behaviour->name);
}

/* A callback may have dropped a term that the state still names. Only the root of a block is safe to read. */
static es_err term_hide_unless_owned(es_term *term, void *process)
{
    ESI_LIST_EACH(it, &((struct esi_process *)process)->memory)
    {
        if (ESI_CONTAINER_OF(it, struct esi_message, in_list)->term.w == term->w)
            return ES_OK;
    }
    *term = es_from_atom(not_owned);
    return ES_OK;
}

static void state_print(struct esi_process *p, const struct es_struct_descriptor *type, const char *state,
                        struct esi_text *out)
{
    const struct es_struct_descriptor *kept = type ? esi_struct_kept(type) : NULL;
    void *copy = kept ? malloc(kept->size) : NULL;
    struct esi_message *block = NULL;
    if (copy) {
        state_copy(copy, state, kept->size);
        esi_struct_each_term(kept, copy, term_hide_unless_owned, p);
        block = esi_struct_to_message(kept, copy);
        free(copy);
    }
    esi_print_bounded(out, block ? block->term : es_from_atom(es_am_undefined),
                      (struct esi_print_limits){8, 64, 256});
    if (block)
        esi_message_free(block);
}

static void statem_print_state(const struct esi_held *held, const struct statem_callbacks *statem,
                               struct esi_text *out)
{
    const struct esi_gen *gen = held->process->react_state;
    es_term state = statem_state(gen);
    if (!statem->handle_event) {
        esi_text_str(out, statem->states[statem_index(gen)].name ?: "undefined");
        return;
    }
    if (esi_word_of_small(esi_small(state.w)) != state.w && !es_is_atom(state))
        term_hide_unless_owned(&state, held->process);
    esi_print_short(out, state);
}

bool esi_held_print_state(const struct esi_held *held, struct esi_text *out)
{
    const struct esi_gen *gen = held_gen(held);
    const struct callbacks callbacks = callbacks_of(gen);
    if (!gen || (held->process->flags & ESI_FLAG_DECIDES))
        return true;
    if (!callbacks.common || callbacks.common->format_status)
        return false;
    if (callbacks.statem) {
        esi_text_char(out, '{');
        statem_print_state(held, callbacks.statem, out);
        esi_text_char(out, ',');
        state_print(held->process, callbacks.common->state, gen->state + sizeof(es_term), out);
        esi_text_char(out, '}');
    } else if (callbacks.common->state) {
        state_print(held->process, callbacks.common->state, gen->state, out);
    }
    return true;
}
