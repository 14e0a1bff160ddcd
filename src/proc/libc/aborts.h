/* proc/libc/aborts.h - replaces the functions of libc by which code gives up, so that they end only the
 * calling process. */
#ifndef PROC_LIBC_ABORTS_H
#define PROC_LIBC_ABORTS_H

#include "proc/libc/registry.h"

/* A failed assert(), and a frame that the stack protector finds overwritten. */
extern const struct esi_layer esi_assert_layer;

/* abort() in a file that does not include engset.h. The runtime's own is base/abort.h. */
extern const struct esi_layer esi_abort_layer;

#endif
