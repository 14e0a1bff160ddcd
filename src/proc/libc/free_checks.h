/* proc/libc/free_checks.h - replaces free() and realloc() by functions that refuse an address on the calling
 * process's stack.
 *
 * glibc would take the words before it for a block's header. It may abort, or accept the block and hand it to
 * another process. */
#ifndef PROC_LIBC_FREE_CHECKS_H
#define PROC_LIBC_FREE_CHECKS_H

#include "proc/libc/registry.h"

extern const struct esi_layer esi_free_layer;

/* Does not return if `block` is on the stack of the calling process. */
void esi_check_not_on_stack(const void *block);

#endif
