/* proc/schedule/idle_stacks.h - gives back the stack pages below the frames of processes that have long been waiting.
 *
 * Nothing moves, so every pointer to a live variable stays valid. This is a stage of trim.c. */
#ifndef PROC_SCHEDULE_IDLE_STACKS_H
#define PROC_SCHEDULE_IDLE_STACKS_H

#include <stdbool.h>

/* Forgets the passes of an earlier node. */
void esi_idle_stacks_start(void);

/* Does a short part of a pass. False: the pass is complete. Call from: a worker that holds a scheduler, one at a
 * time. */
bool esi_idle_stacks_trim_step(void);

#endif
