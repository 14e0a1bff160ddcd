/* proc/fault/library_frame.h - finds a function of a library among the callers of a process's code.
 *
 * Such a function has called back, and may hold a lock until the callback returns. libc counts as a library,
 * except for qsort() and the other functions that are known to hold no lock. Libraries that es_contain() names
 * and the C++ runtime do not count. */
#ifndef PROC_FAULT_LIBRARY_FRAME_H
#define PROC_FAULT_LIBRARY_FRAME_H

#include "backtrace/unwind.h"
#include "base/text.h"

/* Call it after esi_module_kinds_start(), while no process runs. */
void esi_library_frames_start(void);

/* Returns a place in the function by which the innermost such library was entered. 0: there is none, the
 * tables do not lead to it, or libc is linked statically. Frames of libc at `frame` itself do not count.
 * Async-signal-safe. */
uintptr_t esi_library_frame_find(const struct esi_frame *frame, struct esi_stack_span stack);

/* Is `pc` in one of those functions of libc that hold no lock? */
bool esi_libc_frame_is_lock_free(uintptr_t pc);

/* Appends "sqlite3_exec+0x1c in libsqlite3.so.0" for such a place. Reads files. */
void esi_library_frame_text(uintptr_t pc, struct esi_text *text);

#endif
