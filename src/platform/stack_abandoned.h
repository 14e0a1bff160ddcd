/* platform/stack_abandoned.h - keeps stacks out of use on which a library's frames never returned.
 *
 * The library may still point to its local variables, from a list of waiters or from a thread of its own. So such a
 * stack stays readable and writable, also after its node has stopped. Any thread may call these functions. */
#ifndef PLATFORM_STACK_ABANDONED_H
#define PLATFORM_STACK_ABANDONED_H

#include "platform/stack.h"

enum { ESI_ABANDONED_STACKS_MAX = 1024 };

/* Takes `stack`, which has `is_abandoned`. Beyond the limit it returns the oldest one, and otherwise NULL. */
struct esi_stack *esi_abandoned_stack_give(struct esi_stack *stack);

/* Returns the oldest stack, or NULL. The caller closes the result of both functions. */
struct esi_stack *esi_abandoned_stack_take(void);

#endif
