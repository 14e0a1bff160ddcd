/* proc/fault/chain.h - passes a fault that is not contained to the handler that was there before the node's.
 *
 * Collectors, virtual machines and crash reporters handle faults themselves. The node's handler stays installed
 * and calls theirs, so containment stays on if theirs recovers. Meanwhile a process counts as in the runtime: no
 * kill interrupts the handler, and an abort() in it ends the node.
 *
 * All functions but the first and the last are async-signal-safe. */
#ifndef PROC_FAULT_CHAIN_H
#define PROC_FAULT_CHAIN_H

#include <signal.h>
#include <stdbool.h>

/* Installs `action` for each signal of a fault, and keeps the earlier actions. After esi_module_kinds_start(). */
void esi_chain_start(const struct sigaction *action);

/* Gives the signal to its earlier action. True: the thread continues. False: the node must end, and the earlier
 * handler has either given up or not run. It does not return if that handler jumps out. */
bool esi_chain_pass(siginfo_t *info, void *context);

/* The calling thread is about to longjmp(), which may leave an earlier handler. */
void esi_chain_before_jump(void);

/* The calling thread leaves its process for good, and so runs no earlier handler any more. */
void esi_chain_forget(void);

/* Installs the earlier action of one signal again. Returns whether that has a handler. */
bool esi_chain_restore(int signo);

/* The same for all signals. */
void esi_chain_stop(void);

#endif
