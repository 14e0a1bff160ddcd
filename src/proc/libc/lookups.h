/* proc/libc/lookups.h - replaces the functions that look up a user, a group or a host, so that each process has
 * its own result. A bad pointer faults before libc takes a lock. */
#ifndef PROC_LIBC_LOOKUPS_H
#define PROC_LIBC_LOOKUPS_H

#include "proc/libc/registry.h"

extern const struct esi_layer esi_lookup_layer;

#endif
