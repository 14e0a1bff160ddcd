/* proc/libc/lookups.h - replaces the functions that look up a user, a group or a host, so that each process has
 * its own result. A bad pointer faults before libc takes a lock. */
#ifndef PROC_LIBC_LOOKUPS_H
#define PROC_LIBC_LOOKUPS_H

#include "platform/imports.h"

extern const struct esi_import esi_lookup_imports[];

#endif
