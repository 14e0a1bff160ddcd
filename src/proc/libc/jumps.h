/* proc/libc/jumps.h - replaces setjmp() and longjmp(), so that a jump closes the blocks of Engset that it leaves.
 *
 * A jump runs no cleanup of a block. The contents of a jmp_buf are glibc's, so setjmp() notes beside it what the
 * process has open. longjmp() closes what was opened since then, while those frames still exist. */
#ifndef PROC_LIBC_JUMPS_H
#define PROC_LIBC_JUMPS_H

#include <setjmp.h>
#include "proc/libc/registry.h"

extern const struct esi_layer esi_jump_layer;

/* As longjmp(buffer, 1), but it closes nothing. */
_Noreturn void esi_jump_unnoticed(jmp_buf buffer);

#endif
