/* proc/affinity/errno_search.h - searches a process for the address of its thread's errno or h_errno.
 *
 * libc declares the functions that return these addresses as `const`. So compiled code keeps such an address across a
 * call, in a register or on the stack. A word that only looks like it costs a thread, and changes no result. */
#ifndef PROC_AFFINITY_ERRNO_SEARCH_H
#define PROC_AFFINITY_ERRNO_SEARCH_H

#include "proc/process/process.h"

/* Do the registers or the stack of the calling process hold one? In the runtime. */
bool esi_errno_search(const struct esi_worker *worker, const struct esi_process *self);

#endif
