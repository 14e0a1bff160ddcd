/* platform/tasks.h - counts the kernel's tasks, that is, the threads of all OS processes. */
#ifndef PLATFORM_TASKS_H
#define PLATFORM_TASKS_H

#include <stdbool.h>
#include <stdint.h>

/* Returns how many more tasks this user may have under a limit of `max`. If at least `enough` are left, it may return
 * a smaller number that is still that large. Tasks that /proc hides are not counted. -1: it cannot be found out. */
int64_t esi_tasks_left(int64_t max, int64_t enough);

/* Is the program privileged, so that the kernel may ignore its RLIMIT_NPROC? In a user namespace it still applies. */
bool esi_tasks_may_be_unlimited(void);

/* False: the calling thread is the parent of no OS process. */
bool esi_task_may_have_child(void);

#endif
