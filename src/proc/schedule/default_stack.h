/* default_stack.h - the size of the stack of each process that asks for none.
 *
 * While a node runs, the size only grows. relaxed, for all accesses: a process that must get the new size is
 * spawned after the change, and its spawn orders memory. */
#ifndef ESI_PROC_SCHEDULE_DEFAULT_STACK_H
#define ESI_PROC_SCHEDULE_DEFAULT_STACK_H

#include <stdatomic.h>
#include "platform/stack.h"

/* The class of the stacks that a scheduler may pass from one such process to the next; or no class at all. */
extern _Atomic(uint8_t) esi_default_stack_class __attribute__((visibility("hidden")));

/* Sets the size, which is at most ESI_STACK_MAX. Call while a node starts, before it has threads. */
void esi_default_stack_init(size_t size_bytes);

/* Makes the size at least `size_bytes`, which is at most ESI_STACK_MAX. Any thread. */
void esi_default_stack_raise(size_t size_bytes);

/* Any thread, and signal handlers. */
size_t esi_default_stack_bytes(void);

/* Whether `stack` can serve a process that asks for no size, without being closed and opened. */
static inline bool esi_default_stack_fits(const struct esi_stack *stack)
{
    return stack->size_class == atomic_load_explicit(&esi_default_stack_class, memory_order_relaxed);
}

#endif
