/* proc/process/table.h - creates and empties the table of control blocks. The functions that use it are in
 * proc/process/process.h. */
#ifndef PROC_PROCESS_TABLE_H
#define PROC_PROCESS_TABLE_H

#include <engset/base.h>

struct esi_process;
struct esi_scheduler;

/* ---- the reserve: places above the limit, 1 % of it and 64 more ----
 *
 * A supervisor could not restart a child in a full table if another process took the free place first.
 * Therefore the children that a supervisor starts, and the processes that the runtime starts for itself,
 * may take a place of the reserve. For all others the limit is exact. The number of processes may exceed
 * the limit. */

/* Sets or clears ESI_FLAG_RESERVE of the calling process and returns its old value. A process that
 * esi_spawn_serving() starts inherits the flag until it is ready, for the processes that its init function
 * spawns. Process only. */
bool esi_reserve_use(bool may_use);

/* Clears that flag: `self` is ready. The process itself, in the runtime. */
void esi_reserve_leave(struct esi_process *self);

/* As esi_table_take(), but may use the reserve. */
struct esi_process *esi_table_take_reserved(void);

/* ---- the table ---- */

/* Chooses the range of addresses; `limit` is how many processes may exist. A later node in the same OS process
 * gets no more than the first one chose: its limit, or 16,777,216. Where the address space is too small
 * for `limit`, esi_table_limit() is the greatest limit that fits. With `may_be_less` the log says so,
 * once; otherwise the result is ES_ELIMIT. ES_ENOMEM: no memory. Call it before the first worker thread
 * starts. */
ES_CHECKED es_err esi_table_start(int64_t limit, bool may_be_less);

/* Call it after esi_table_take() returned NULL. True: there was no memory. False: the limit is reached. */
bool esi_table_lacks_memory(void);

/* Gives the blocks in a scheduler's cache back to the table. The thread that holds the scheduler, or any
 * thread when no worker thread runs. */
void esi_table_flush_cache(struct esi_scheduler *scheduler);

/* The same for a scheduler that ends: the table also takes over its count of processes. */
void esi_table_flush(struct esi_scheduler *scheduler);

/* Gives some pages that have only free blocks back to the kernel. `*cursor` is 0 at first. False: it has
 * reached the end of the table. Any thread. */
bool esi_table_trim_step(int64_t *cursor);

#endif
