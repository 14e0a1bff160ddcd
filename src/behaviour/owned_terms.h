/* behaviour/owned_terms.h - finds the blocks of a process in which the terms of its state lie.
 *
 * A search does not read the term: a callback may have dropped it and then crashed, and a report shows the state
 * after terminate. Call from: the process, in the runtime. */
#ifndef BEHAVIOUR_OWNED_TERMS_H
#define BEHAVIOUR_OWNED_TERMS_H

#include "base/map.h"
#include "proc/process/process.h"

/* Set `self`, and zero the rest. The process must not get or free a block until esi_owned_terms_close(). */
struct esi_owned_terms {
    struct esi_process *self;
    size_t search_count;
    struct esi_map index;            /* of the blocks, by the address of their end */
    struct esi_owned_block *entries; /* NULL: there is no index */
    size_t entry_count;
};

/* Returns the block that has `term`, as a whole or as a part; NULL: the process does not own the term. A message
 * that it is handling is only lent. N searches among N blocks take N log N steps. */
struct esi_message *esi_owned_terms_find(struct esi_owned_terms *owned, es_term term);

void esi_owned_terms_close(struct esi_owned_terms *owned);

#endif
