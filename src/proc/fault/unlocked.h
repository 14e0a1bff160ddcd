/* proc/fault/unlocked.h - the functions of libc that hold no lock while they follow their caller's pointers.
 *
 * Unlike the leaf functions (leaf.h) they may take a lock for other work: in malloc(), or to load a locale. So
 * a bad pointer in one of them is the process's own fault (rule 5 in fault_rules.h), but a stack overflow or a
 * kill, which can come anywhere, must not end the process there. */
#ifndef PROC_FAULT_UNLOCKED_H
#define PROC_FAULT_UNLOCKED_H

#include "proc/fault/libc_code.h"

/* Finds the functions. Call it after esi_module_kinds_start(), while no process runs. */
void esi_unlocked_start(void);

/* Is `call` one of such a function, and outside what it calls with a lock? Async-signal-safe. */
bool esi_unlocked_is(const struct esi_libc_call *call);

#endif
