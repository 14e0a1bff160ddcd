/* proc/fault/loader.h - detects code that the dynamic loader has called and waits for.
 *
 * The loader runs code of modules while it holds its lock: constructors in dlopen(), destructors in
 * dlclose(), functions that choose a variant (IFUNC), callbacks of dl_iterate_phdr(). exit() does the same
 * with exit handlers, and fork() with its handlers. If a process left its stack there, the lock would stay
 * locked: no module could be loaded any more, and the OS process could not end. So a process that must end
 * there ends the node. */
#ifndef PROC_FAULT_LOADER_H
#define PROC_FAULT_LOADER_H

#include <stdbool.h>
#include "backtrace/unwind.h"

/* Finds the functions. Call it after esi_module_kinds_start(), while no process runs. */
void esi_loader_start(void);

/* Was the function at `frame`, or one of its callers, called by the loader? False also if an overrun has
 * destroyed all frames of the loader. Async-signal-safe. */
bool esi_loader_calls(struct esi_frame frame, struct esi_stack_span stack);

#endif
