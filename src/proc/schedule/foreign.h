/* proc/schedule/foreign.h - code that does not expect its thread to change.
 *
 * Code that includes engset.h reads errno and pthread_self() again after each wait. Other modules (shared
 * objects) may keep a thread's data in a register. Such a module is on a process's stack when it has
 * called back into the process's code and that code waits. */
#ifndef PROC_SCHEDULE_FOREIGN_H
#define PROC_SCHEDULE_FOREIGN_H

#include "backtrace/unwind.h"
#include "proc/process/process.h"

/* Is a function of a module without Engset's mark on the stack of `p`? libc and its loader do not count.
 * `p` does not run and is not hibernated. The function reads the used part of the stack. Where code has no
 * tables for unwinding, it takes each word that looks like a return address for one, and may return true by
 * mistake. Always false where all code is one module. On behalf of `p`. */
bool esi_stands_in_foreign_code(const struct esi_process *p);

/* The same for the running process, from `frame` on. */
bool esi_frames_are_foreign(struct esi_frame frame, struct esi_stack_span stack);

#endif
