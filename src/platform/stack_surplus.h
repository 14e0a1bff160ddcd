/* platform/stack_surplus.h - gives the pages of closed stacks back to the kernel, at once or after a delay.
 *
 * The surplus is the warm stacks that fit neither a cache nor the pool. While they wait, new processes take
 * them, and their neighbours join them, so that one system call frees a whole slab's pages.
 *
 * A chain is closed stacks of one class, linked through `next`; NULL is empty. Any thread may call each
 * function. */
#ifndef PLATFORM_STACK_SURPLUS_H
#define PLATFORM_STACK_SURPLUS_H

#include "platform/stack.h"

#define ESI_SURPLUS_DELAY_NS UINT64_C(1000000000)

/* The stack of a guarded HTTP request. Larger ones never wait, since each may hold much memory. */
#define ESI_SURPLUS_STACK_MAX (4u << 20)

/* Lets stacks wait from now on, unless the OS process has a limit of address space or data, which they would
 * use up. The caller must call esi_surplus_release_due() regularly until esi_surplus_stop(). */
void esi_surplus_start(void);

/* Lets no further stack wait. esi_stack_pool_trim() frees those that do. */
void esi_surplus_stop(void);

/* Frees the stacks that are due at `now_ns`, slab by slab, until `budget_ns` have passed. */
void esi_surplus_release_due(uint64_t now_ns, uint64_t budget_ns);

/* Returns how many stacks wait. */
uint64_t esi_surplus_count(void);

/* The following are for stack.c. */

/* Gives the pages of `chain` back to the kernel now, and its slots to the slabs. */
void esi_surplus_release(struct esi_stack *chain);

/* The same for all stacks that wait. False: there were none. */
bool esi_surplus_release_all(void);

/* Lets `chain` wait if it may; else as esi_surplus_release(). */
void esi_surplus_give(struct esi_stack *chain);

/* Takes up to `wanted` stacks of the slab that has waited least, as a chain. Writes their number to
 * `*got`. */
struct esi_stack *esi_surplus_take(unsigned size_class, uint32_t wanted, uint32_t *got);

#endif
