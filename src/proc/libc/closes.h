/* proc/libc/closes.h - notices when the program or a library closes a descriptor that a process owns, so that the
 * end of that process does not close the number again: process/fd_claim.h. */
#ifndef PROC_LIBC_CLOSES_H
#define PROC_LIBC_CLOSES_H

#include "proc/libc/registry.h"

extern const struct esi_layer esi_close_layer;

/* Call it after modules have got the layer. */
void esi_closes_note_modules(void);

/* Has the caller the descriptors of the node? A child of vfork() has not. Any thread; async-signal-safe. */
bool esi_closes_are_ours(void);

/* The caller is about to close `fd`. Any thread; async-signal-safe. */
void esi_closes_note(int fd);

#endif
