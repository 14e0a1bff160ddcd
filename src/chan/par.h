/* chan/par.h - the role of a process in es_par, for the search for deadlocks. Call from: a thread that has
 * suspended `p`, or `p` itself. */
#ifndef CHAN_PAR_H
#define CHAN_PAR_H

#include "chan/chan.h"

struct esi_par;

/* Returns the es_par for whose branches `p` waits, with the mark of that wait; NULL: none. */
const struct esi_par *esi_par_awaited(struct esi_process *p, uint32_t **cycle_mark);

/* Returns the es_par of which `p` is a branch; NULL: none. */
const struct esi_par *esi_par_of_branch(struct esi_process *p);

/* Does `p` take no part in `barrier`, because it waits for its branches? */
bool esi_par_pauses(const struct esi_process *p, const struct esi_chan *barrier);

#endif
