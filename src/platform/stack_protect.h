/* platform/stack_protect.h - makes an access to the used part of a stopped stack fault.
 *
 * That part is the pages from `sp` to the top. Its states:
 *
 *     usable --forbid_writes--> read-only --discard--> discarded --reopen--> usable, and zero
 *                               read-only --allow_writes--> usable
 *
 * Only a read-only part costs mappings. Where guards are mappings (before Linux 6.13), a discarded part joins
 * the guard above it, and the border between two mappings moves. Call from: the owner of the stack. */
#ifndef PLATFORM_STACK_PROTECT_H
#define PLATFORM_STACK_PROTECT_H

#include "platform/stack.h"

/* False, and nothing has changed: no mapping is left, or the reserve is open. */
ES_CHECKED bool esi_stack_forbid_writes(const struct esi_stack *stack, const void *sp);
void esi_stack_allow_writes(const struct esi_stack *stack, const void *sp);

/* Gives the pages back. False: the kernel refuses; the part is usable, and each page is zero or as it was. */
ES_CHECKED bool esi_stack_discard(const struct esi_stack *stack, const void *sp);

/* Pages that the program has locked are not zero, but as they were. */
void esi_stack_reopen(const struct esi_stack *stack, const void *sp);

/* The same for a stack that no process needs. False: the kernel refuses. */
ES_CHECKED bool esi_stack_try_reopen(const struct esi_stack *stack, const void *sp);

#endif
