/* link/parent_exit.h - terminates the linked children of an exiting process before it releases what it has lent. */
#ifndef LINK_PARENT_EXIT_H
#define LINK_PARENT_EXIT_H

#include "proc/process/process.h"

/* Signals each linked child that does not trap exits, and counts it as a borrower (proc/process/borrowers.h).
 * Without memory a child gets only the ordinary exit signal, later. After the reason `normal` only tasks are
 * signalled. On behalf of `self`. */
void esi_parent_exit_send(struct esi_process *self, bool may_yield);

#endif
