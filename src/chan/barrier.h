/* chan/barrier.h - barriers, for the other files of this module. The public half is in engset/par.h. */
#ifndef CHAN_BARRIER_H
#define CHAN_BARRIER_H

#include "chan/waiter.h"

/* Enrols `process`, which has not started yet or is the caller. ES_ECLOSED: the barrier is gone.
 * ES_ENOMEM. */
ES_CHECKED es_err esi_barrier_enrol_as(void *handle, struct esi_chan_waiter *process);

/* Is `self` enrolled? */
bool esi_barrier_has(struct esi_process *self, void *handle);

/* An enrolled process takes no part until it calls this with `false`. */
void esi_barrier_pause(void *handle, bool does_pause);

#endif
