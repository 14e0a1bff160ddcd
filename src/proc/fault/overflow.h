/* proc/fault/overflow.h - lets a call finish on the stack's reserve, if the stack runs out where the process
 * must not be ended: in libc, in another library, or in the runtime.
 *
 * The handler of the fault opens the reserve and replaces the return address of the innermost function by an
 * address without code. So that function's return faults again, and the rules judge its caller as the place of
 * a stack overflow. If the process cannot end there either, the same is done with the caller. It costs nothing
 * before a stack runs out. */
#ifndef PROC_FAULT_OVERFLOW_H
#define PROC_FAULT_OVERFLOW_H

#include <signal.h>
#include "backtrace/unwind.h"
#include "platform/stack.h"

/* All of these are for the handler of a fault on `stack`; `context` is its third argument. */

/* Opens the reserve, and sets the trap. False: it is used up, or cannot be opened. */
ES_CHECKED bool esi_overflow_lend_reserve(struct esi_stack *stack, void *context);

/* Is a fault at `pc` the return of the function? */
static inline bool esi_overflow_is_trap(const struct esi_stack *stack, uintptr_t pc)
{
    return stack->is_reserve_open && pc == (uintptr_t)stack->guard_low;
}

/* After such a return: moves `context` to the caller, and returns the caller's frame. */
struct esi_frame esi_overflow_return(const struct esi_stack *stack, void *context);

/* Sets the trap for the return of that caller. If its return address is not found, the process goes on with the
 * reserve as a part of its stack. */
void esi_overflow_go_on(struct esi_stack *stack, void *context);

/* True: this SIGTRAP is a single step towards a place at which the trap can be set, and the code goes on. */
bool esi_overflow_step(struct esi_stack *stack, const siginfo_t *info, void *context);

/* Puts the return address back for the unwinder, after another fault. The code must not go on afterwards. */
void esi_overflow_remove_trap(const struct esi_stack *stack, void *context);

#endif
