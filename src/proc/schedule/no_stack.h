/* proc/schedule/no_stack.h - reports that stacks run short, and that a process has got none.
 *
 * A process gets its stack when it runs, so es_spawn() has returned long before. All functions: a worker
 * thread, in the runtime. */
#ifndef PROC_SCHEDULE_NO_STACK_H
#define PROC_SCHEDULE_NO_STACK_H

#include <engset/base.h>

struct esi_process;

/* Logs a warning when the guards of stacks come near to what vm.max_map_count allows. It warns again only
 * after their number has fallen to a half of that limit. */
void esi_no_stack_check_guards(void);

/* Records that esi_stack_open() has failed for `p`, for the calls below in the same thread. */
void esi_no_stack_note(const struct esi_process *p, es_err error);

/* Queues `p` again. If it waits for a stack, the log says so, once a second for all processes. */
void esi_no_stack_retry(struct esi_process *p);

/* Dooms `p` with system_limit, unless it is doomed already. Its end has a crash report with the cause. */
void esi_no_stack_doom(struct esi_process *p);

#endif
