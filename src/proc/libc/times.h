/* proc/libc/times.h - replaces localtime(), gmtime(), asctime() and ctime(), so that each process has its own
 * result. A bad pointer faults before libc takes the lock of the time zone, also in localtime_r() and
 * gmtime_r(). */
#ifndef PROC_LIBC_TIMES_H
#define PROC_LIBC_TIMES_H

#include "proc/libc/registry.h"

extern const struct esi_layer esi_time_layer;

#endif
