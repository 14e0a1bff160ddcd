/* proc/schedule/hibernate.h - a process that waits long gives its stack's pages back and gets them again at
 * the same address.
 *
 * The worker thread calls these functions while no thread runs on the stack. */
#ifndef PROC_SCHEDULE_HIBERNATE_H
#define PROC_SCHEDULE_HIBERNATE_H

#include "proc/process/process.h"

/* `p` has left its stack. Copies the used part of the stack into a block and gives all its pages back.
 * Does nothing when other threads hold pointers into the stack, when the process is pinned, or when there
 * is no memory. */
void esi_hibernate_stack(struct esi_process *p);

/* Frees the copied part of the stack of a process that never runs again. On its behalf. */
void esi_hibernate_forget(struct esi_process *p);

/* Restores the stack, if it was hibernated. Call it before any use of p->fiber or of the stack, also
 * before the process is ended. */
void esi_hibernate_restore(struct esi_process *p);

#endif
