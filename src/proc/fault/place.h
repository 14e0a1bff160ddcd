/* proc/fault/place.h - finds where a thread that does not return to the runtime is blocked or runs. */
#ifndef PROC_FAULT_PLACE_H
#define PROC_FAULT_PLACE_H

#include <sys/types.h>
#include "backtrace/unwind.h"
#include "base/text.h"

/* If the thread `tid` of this OS process is blocked in a system call, appends "in fsync(2), called at
 * flush+0x1c in kv". The caller is found in marked code on `stack`. `function` is named instead if its own
 * frame no longer exists, or if the system call is hidden: "in the kernel, below kv_main". False, and nothing
 * is appended: the thread runs, or its state is unknown. Reads /proc: not for signal handlers. */
bool esi_place_of(pid_t tid, struct esi_stack_span stack, void (*function)(void), struct esi_text *out);

/* Returns the innermost place in marked code of a process that a signal has interrupted at `frame`. `function`:
 * as above. For a process without marked code it is the place of the interruption. Async-signal-safe. */
uintptr_t esi_place_of_running(struct esi_frame frame, struct esi_stack_span stack, void (*function)(void));

/* The same for a thread that is blocked at `frame`. */
uintptr_t esi_place_of_blocked(struct esi_frame frame, struct esi_stack_span stack, void (*function)(void));

/* The name of a system call, or NULL. */
const char *esi_system_call_name(long number);

/* Returns the number of the system call in which the thread is blocked, and writes its pc and sp. -1: there is
 * none. ESI_SYSTEM_CALL_HIDDEN: /proc does not tell, as in a program that is not dumpable after setuid(). */
enum { ESI_SYSTEM_CALL_HIDDEN = -2 };
long esi_system_call_of(pid_t tid, struct esi_frame *frame);

/* The same, and writes the arguments of the call. */
enum { ESI_SYSTEM_CALL_ARGUMENTS = 6 };
long esi_system_call_read(pid_t tid, struct esi_frame *frame,
                          uintptr_t arguments[static ESI_SYSTEM_CALL_ARGUMENTS]);

#endif
