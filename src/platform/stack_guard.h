/* platform/stack_guard.h - memory around a stack that faults when touched.
 *
 * The guards are for stack.c and stack_slab.c. stack.h has the functions about guards for other modules. */
#ifndef PLATFORM_STACK_GUARD_H
#define PLATFORM_STACK_GUARD_H

#include <stdbool.h>
#include <stddef.h>
#include <sys/uio.h>
#include "platform/stack.h"

/* Returns vm.max_map_count; negative: it cannot be read. Any thread. */
long esi_kernel_mappings_max(void);

/* Makes an access to [low, low + bytes), whole pages, fault. `*costs_mapping`: whether the guard counts
 * against the limit. ES_ELIMIT: no mappings left for it; nothing changed. Any thread. */
ES_CHECKED es_err esi_guard_install(char *low, size_t bytes, bool *costs_mapping);

/* False: esi_guard_install_batch() would fail. Any thread. */
bool esi_guard_may_batch(void);

/* Installs guards of ESI_GUARD_MADVISE by one system call. False: some or all are missing, and the caller
 * uses esi_guard_install() for each. Any thread. */
ES_CHECKED bool esi_guard_install_batch(const struct iovec *ranges, size_t count);

/* Makes the upper end of a guard of that kind usable. This costs no mapping. False: the kernel refuses.
 * Async-signal-safe. */
ES_CHECKED bool esi_guard_open(char *low, size_t bytes, enum esi_guard_kind made_by);

/* Undoes esi_guard_open(), and gives the pages back. If the kernel refuses, the guard stays that much
 * smaller. Any thread. */
void esi_guard_close(char *low, size_t bytes, enum esi_guard_kind made_by);

/* Notes that `count` guards that cost mappings are gone with their memory. Any thread. */
void esi_guard_forget(size_t count);

#endif
