/* chan/barrier_count.h - the members of a barrier.
 *
 * A barrier uses the memory of a channel: `capacity` is the number of enrolled processes, `count` the
 * number of those that take no part for now, and `first` the number of those that have arrived and wait at
 * the end ESI_CHAN_IN. */
#ifndef CHAN_BARRIER_COUNT_H
#define CHAN_BARRIER_COUNT_H

#include "chan/chan.h"

/* All functions: with the lock of the barrier. */

/* Releases the members if all that take part have arrived. */
void esi_barrier_count_check(struct esi_chan *barrier);

/* An enrolled process leaves for good. The caller removes the process's own record. */
void esi_barrier_count_leave(struct esi_chan *barrier);

#endif
