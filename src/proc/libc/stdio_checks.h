/* proc/libc/stdio_checks.h - replaces the functions of stdio that lock a stream by ones that check their
 * arguments first (check.h). */
#ifndef PROC_LIBC_STDIO_CHECKS_H
#define PROC_LIBC_STDIO_CHECKS_H

#include "proc/libc/registry.h"

extern const struct esi_layer esi_stdio_layer;

/* Returns only if `file` is an open stream. */
void esi_check_stream(const void *file);

#endif
