/* platform/keeper.h - the node's side of `engset run --keep-pid`. The keeper is the OS process that keeps the
 * first pid; cli/keep_pid.c has its design.
 *
 * The variable ES_KEEPER has "PID LIFELINE REPORTS": the keeper's pid, and two descriptors. The node only
 * holds LIFELINE open. To REPORTS it writes a pid_t for each successor: its pid when it has started, and the
 * negated pid when the node has reaped it. Any thread. */
#ifndef PLATFORM_KEEPER_H
#define PLATFORM_KEEPER_H

#include <spawn.h>
#include <stdbool.h>
#include <sys/types.h>

/* Returns 0 if this OS process has no keeper. The other functions then do nothing. Safe in a signal
 * handler. */
pid_t esi_keeper_pid(void);

/* Lets a successor inherit the descriptors. False: no memory. */
bool esi_keeper_pass_on(posix_spawn_file_actions_t *actions);

/* Returns "ES_KEEPER=..." for the environment of a successor, or NULL. */
char *esi_keeper_variable(void);

/* False: the keeper does not know the successor, and errno has the cause. */
bool esi_keeper_add(pid_t successor);
void esi_keeper_remove(pid_t successor);

#endif
