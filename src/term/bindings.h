/* term/bindings.h - the new values of a pattern's variables, while the match is not yet decided.
 *
 * A match that fails must change no variable. So it appends each value to a list on the stack, and its caller commits
 * the list once all has matched. A pattern may have any number of variables, and a match allocates no memory: if the
 * list is full, the match fails, and is repeated with a longer one. Any thread. */
#ifndef TERM_BINDINGS_H
#define TERM_BINDINGS_H

#include <engset/match.h>

_Static_assert(sizeof(es_ref) <= sizeof(esi_cell), "a cell holds the largest type of a variable");

/* The first capacity of a list. */
enum { ESI_BINDINGS_FEW = 12 };

struct esi_bindings {
    struct esi_binding *first, *next, *end;
    bool is_full; /* an append has failed, so the match is not decided */
};

/* Appends a binding, and returns the cell for its value. NULL: the list is full. */
static inline esi_cell *esi_bindings_append(struct esi_bindings *bindings, void *variable, uint64_t kind)
{
    struct esi_binding *binding = bindings->next;
    if (binding == bindings->end) {
        bindings->is_full = true;
        return NULL;
    }
    bindings->next = binding + 1;
    binding->variable = variable;
    binding->bytes = esi_bind_type(kind).bytes;
    return &binding->value;
}

/* Writes the value to the variable. The common sizes need no call. */
static inline void esi_binding_store(const struct esi_binding *binding)
{
    const size_t bytes = binding->bytes;
    if (bytes == sizeof(uint64_t))
        memcpy(binding->variable, &binding->value, sizeof(uint64_t));
    else if (bytes == 2 * sizeof(uint64_t))
        memcpy(binding->variable, &binding->value, 2 * sizeof(uint64_t));
    else if (bytes == sizeof(uint32_t))
        memcpy(binding->variable, &binding->value, sizeof(uint32_t));
    else
        memcpy(binding->variable, &binding->value, bytes);
}

/* A variable that the pattern names twice gets the later value. */
static inline void esi_bindings_commit(const struct esi_bindings *bindings)
{
    const struct esi_binding *end = bindings->next;
    for (const struct esi_binding *binding = bindings->first; binding < end; binding++)
        esi_binding_store(binding);
}

/* Returns the address of the value that the match has given `variable` so far, or else `variable` itself. */
const void *esi_bindings_find(const struct esi_bindings *bindings, const void *variable);

/* Calls `attempt` with an empty list, and again with a longer one if that was full. Returns its last result. */
bool esi_bindings_try(bool (*attempt)(struct esi_bindings *bindings, void *context), void *context);

#endif
