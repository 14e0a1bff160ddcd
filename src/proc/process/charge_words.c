/* charge_words.c - allocates and clears the words that hold charges. */
#include "proc/process/charge_words.h"

#include <stdlib.h>
#include "base/shadow.h"

_Atomic(esi_charge_word *) esi_charge_pages[ESI_CHARGE_PAGES][ESI_CHARGE_STORED_KINDS];

/* Not esi_alloc(): pages outlive a simulated world, whose injected faults must not depend on earlier worlds.
 * The calloc() of a guarded build would charge its caller, and so come here again. */
void esi_charge_add_page(uint64_t id, enum esi_charge_kind kind)
{
    const size_t bytes = (kind == ESI_CHARGE_TIMERS ? 2 * ESI_CHARGE_PAGE_WORDS : ESI_CHARGE_PAGE_WORDS) *
                         sizeof(esi_charge_word);
    esi_charge_word *page = esi_shadow_is_on() ? esi_shadow.alloc(bytes, true) : calloc(1, bytes);
    esi_charge_word *none = NULL;
    if (!atomic_compare_exchange_strong(
            &esi_charge_pages[esi_process_place(id) / ESI_CHARGE_PAGE_WORDS][kind], &none, page))
        free(page);
}

void esi_charges_clear(uint64_t id)
{
    for (enum esi_charge_kind kind = 0; kind < ESI_CHARGE_STORED_KINDS; kind++) {
        esi_charge_word *word = esi_charge_find(id, kind);
        if (word)
            atomic_store(word, 0);
        if (word && kind == ESI_CHARGE_TIMERS)
            atomic_store(esi_charge_credits_of(word), 0);
    }
}
