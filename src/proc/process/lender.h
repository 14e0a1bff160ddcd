/* proc/process/lender.h - an exiting process waits for its borrowers (borrowers.h) before it releases anything.
 *
 * It waits for one second at most. If a borrower can still run then, the process exits as a zombie: its names and
 * ports are released, and its stack, memory, destructors and descriptor numbers stay until the last one is gone.
 *
 * An *impatient* process, that of an HTTP request, becomes a zombie as soon as all its borrowers are stuck. It does
 * so only if it has nothing but memory to release, since a client must not see the response before the cleanup.
 * For the same reason a child is never stuck if it has spawned, or `has_had_cleanup`: a destructor or a descriptor.
 * That bit is in the control block, because the child may free its extra part at any time. */
#ifndef PROC_PROCESS_LENDER_H
#define PROC_PROCESS_LENDER_H

#include "proc/process/process.h"

/* The calling process, which owns a resource, lends its children nothing. It will not wait for them. */
void esi_lends_nothing(void);

/* Sends the exit signal of `p` to the children that die with it. On behalf of `p`. */
void esi_lender_signal(struct esi_process *p, bool may_yield);

/* Does that, and waits. False: borrowers remain, and the sockets of `self` are closed. The process itself. */
bool esi_lender_wait(struct esi_process *self);

/* Waits without a limit, and then prepares `self` for its destructors. The zombie itself. */
void esi_lender_wait_as_zombie(struct esi_process *self);

#endif
