/* mailbox/guard.c - es_case_when(): gives a pattern's variables their old values back if the guard is false. */
#include <engset/receive.h>

#include "term/match.h"

/* Not inline: a true guard would pay for its frame. */
static __attribute__((noinline)) bool guard_finish(struct esi_old_values *saved, bool is_true)
{
    /* Backwards, since a pattern may name a variable twice. */
    for (size_t i = is_true ? 0 : saved->count; i > 0; i--)
        esi_binding_store(&esi_old_bindings(saved)[i - 1]);
    if (saved->count > ESI_SAVED_FEW)
        es_free(saved->many);
    return is_true;
}

bool esi_rx_guard(struct esi_old_values *saved, bool is_true)
{
    if (is_true && saved->count <= ESI_SAVED_FEW)
        return true;
    return guard_finish(saved, is_true);
}

__attribute__((constructor(150))) static void guard_register(void)
{
    esi_match_allocate = es_alloc;
}
