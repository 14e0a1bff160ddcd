/* proc/libc/sort.h - replaces qsort() by a function that ends its process in the comparison, if the stack has
 * run out in qsort().
 *
 * A comparison that sorts again would use up the reserve, too, before qsort() returns (fault/overflow.h). */
#ifndef PROC_LIBC_SORT_H
#define PROC_LIBC_SORT_H

#include "proc/libc/registry.h"

extern const struct esi_layer esi_sort_layer;

#endif
