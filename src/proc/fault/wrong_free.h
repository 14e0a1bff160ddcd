/* proc/fault/wrong_free.h - recognises the SIGABRT by which glibc's free() refuses memory of the runtime.
 *
 * The word before the payload of a block makes free() take it for a mapping of its own that is no whole
 * number of pages (proc/mailbox/message.h). free() needs no arena for a mapping, so it aborts with no lock
 * held, and the fault is the process's own, as in a leaf function (rule 5 in fault_rules.h). What is not
 * recognised stays an abort in libc, which ends the node. */
#ifndef PROC_FAULT_WRONG_FREE_H
#define PROC_FAULT_WRONG_FREE_H

#include "proc/fault/libc_code.h"

struct esi_process;

/* Finds free() in libc. Call it after esi_module_kinds_start(), while no process runs. */
void esi_wrong_free_start(void);

/* Is `call` one of free() that has aborted because its argument is memory that `p` owns? The frames of libc
 * must not be returned to afterwards. In the thread that runs `p`, which is not in the runtime.
 * Async-signal-safe. */
bool esi_wrong_free_find(const struct esi_process *p, const struct esi_libc_call *call);

#endif
