/* proc/process/defer.h - the es_defer() functions of a process's open blocks.
 *
 * The list lies in the runtime's memory, so that a frame that is gone cannot change what it calls. All functions:
 * on behalf of `self`, in the runtime. */
#ifndef PROC_PROCESS_DEFER_H
#define PROC_PROCESS_DEFER_H

#include "proc/process/process.h"

/* Notes that the block of `defer` is open, or has ended. False: no memory. */
ES_CHECKED bool esi_defers_add(struct esi_process *self, struct esi_defer *defer);
void esi_defers_remove(struct esi_process *self, const struct esi_defer *defer);

/* Takes the innermost one off the list. False: there is none. The process itself. */
bool esi_defers_take(struct esi_process *self, struct esi_defer *out);

/* Drops those that were added after `defer_count` of the process's extra part had that value. 0: all. */
void esi_defers_drop_after(struct esi_process *self, uint64_t defer_count);

/* Drops all, and lets a running one not return from its wait. */
void esi_defers_abandon(struct esi_process *self);

/* Sends a signal after which the es_defer() functions of `id` neither start nor return from a wait. No exit signal
 * does that after es_exit(). A kill must follow. Without memory it does nothing. Any process, in the runtime. */
void esi_defers_cancel(uint64_t id);

/* Handles the signal of esi_defers_cancel() for a doomed process. False: it has not arrived. */
bool esi_defers_take_cancel(struct esi_process *self);

#endif
