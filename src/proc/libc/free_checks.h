/* proc/libc/free_checks.h - replaces free() and realloc() by functions that refuse an address on the calling
 * process's stack.
 *
 * glibc would take the words before it for a block's header. It may abort, or accept the block and hand it to
 * another process. */
#ifndef PROC_LIBC_FREE_CHECKS_H
#define PROC_LIBC_FREE_CHECKS_H

#include "platform/imports.h"

extern const struct esi_import esi_free_imports[];

#endif
