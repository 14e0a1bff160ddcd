/* backtrace/search.h - finds a caller where the tables and the known registers do not lead to it.
 *
 * For the stacks of processes. Async-signal-safe. */
#ifndef BACKTRACE_SEARCH_H
#define BACKTRACE_SEARCH_H

#include "backtrace/unwind.h"

/* Searches for a saved frame pointer and return address from which the unwinding reaches the top of the stack.
 * For a blocked thread: /proc shows neither its frame pointer nor its link register. False: there is none, and
 * `*frame` is unchanged. */
bool esi_frame_search_caller(struct esi_frame *frame, struct esi_stack_span span);

/* Moves `*frame` to its caller. If the chain breaks off before the top of the stack, as after an overrun of a local
 * array, it moves to the nearest frame beyond the damage. That may be one of an earlier call. False: there is
 * none, and `*frame` is unchanged. */
bool esi_frame_step_or_search(struct esi_frame *frame, struct esi_stack_span span);

/* Returns the frame from which to unwind code that a signal has interrupted at `frame`. That is the caller for
 * a stub of the PLT, and for the vDSO of a kernel that gives it no tables. */
struct esi_frame esi_frame_first(struct esi_frame frame, struct esi_stack_span span);

#endif
