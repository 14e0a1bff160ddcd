/* proc/process/trapping.h - spawns a process that traps exits from its beginning.
 *
 * A new process handles its signals before its function begins. So an early exit signal ends a process whose
 * first statement is es_trap_exit(true), and the messages in its mailbox are lost. */
#ifndef PROC_PROCESS_TRAPPING_H
#define PROC_PROCESS_TRAPPING_H

#include "proc/process/process.h"

/* A bit of esi_argument.kind, only together with ESI_KIND_MARKED. */
enum { ESI_KIND_TRAPS = 2 * ESI_KIND_NO_OPTIONS };

static inline esi_argument esi_trapping(esi_argument argument)
{
    argument.kind |= ESI_KIND_MARKED | ESI_KIND_TRAPS;
    return argument;
}

/* As es_spawn_opt(), for a process of the library. */
#define esi_spawn_trapping(options, ...) ESI_LOGGED(ESI_SPAWN_AS(esi_trapping, (options), __VA_ARGS__))

#endif
