/* proc/process/tentative.h - changes to a process's memory that can be taken back.
 *
 * While self->defers_frees is set, es_free() and es_drop() only mark a block. Afterwards one of the two
 * functions here ends the changes. On behalf of `self`. */
#ifndef PROC_PROCESS_TENTATIVE_H
#define PROC_PROCESS_TENTATIVE_H

#include "proc/process/process.h"

/* Frees the marked blocks. */
void esi_tentative_keep(struct esi_process *self);

/* Removes the marks, and frees `first` and all blocks that the process has got after it. */
void esi_tentative_undo(struct esi_process *self, struct esi_message *first);

#endif
