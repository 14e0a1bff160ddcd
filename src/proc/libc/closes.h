/* proc/libc/closes.h - notices when the program or a library closes a descriptor that a process owns, so that the
 * end of that process does not close the number again: process/fd_claim.h. */
#ifndef PROC_LIBC_CLOSES_H
#define PROC_LIBC_CLOSES_H

#include <stdio.h>

/* Redirects close(), fclose(), closedir(), dup2() and dup3() of all loaded modules. In a guarded build its library
 * notices these calls instead. Call from: a constructor. */
void esi_closes_redirect(void);

/* The caller is about to close `fd`; dup2() has put another file in its place. Any thread; async-signal-safe. */
void esi_closes_note(int fd);
void esi_closes_note_replaced(int fd);

/* The replacement of fclose(), for a table that takes its place. */
int esi_closes_fclose(FILE *file);

#endif
