/* proc/fault/fortify.h - recognises the SIGABRT by which a check of _FORTIFY_SOURCE refuses a call.
 *
 * Such a check aborts before a byte is written beyond the buffer. If the function holds no lock then, the
 * fault is the process's own, as in a leaf function (rule 5 in fault_rules.h). */
#ifndef PROC_FAULT_FORTIFY_H
#define PROC_FAULT_FORTIFY_H

#include "proc/fault/libc_code.h"

/* Finds the functions. Call it after esi_module_kinds_start(), while no process runs. */
void esi_fortify_start(void);

/* Has `call` aborted because of a check, and with no lock held? Async-signal-safe. */
bool esi_fortify_has_refused(const struct esi_libc_call *call);

#endif
