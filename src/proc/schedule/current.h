/* proc/schedule/current.h - what the calling thread is, and what it runs. None of these functions enters the runtime,
 * and any thread may call them. A result is valid until the caller waits. */
#ifndef PROC_SCHEDULE_CURRENT_H
#define PROC_SCHEDULE_CURRENT_H

#include <stdbool.h>
#include <stdint.h>

struct esi_process;

enum { ESI_SCHEDULERS_MAX = 256 };

/* In place of an index, for the holder of a lock whose thread has lost its scheduler. */
enum { ESI_NO_SCHEDULER = -1 };

/* The reductions of a turn. */
enum { ESI_BUDGET = 4000 };

bool esi_is_worker_thread(void);

/* Returns the process that the calling thread runs, or NULL. */
struct esi_process *esi_current_process(void);

/* Returns the id of that process, or 0. */
uint64_t esi_current_id(void);

/* Is the calling thread a worker that is in the runtime? */
bool esi_current_is_in_runtime(void);

/* Returns the index of the scheduler that the calling thread holds, or ESI_NO_SCHEDULER. Outside the runtime it is a
 * hint, because the watchdog may take the scheduler. */
int esi_current_scheduler(void);

/* Read and write errno, and leave no copy of its address on the stack: affinity/errno_search.h. */
int esi_errno_get(void);
void esi_errno_set(int value);

#endif
