/* proc/libc/locks.h - counts the locks of pthreads, C11, stdio and C++ that a process holds.
 *
 * Such a lock belongs to a thread. So a process that holds one must block its thread when a library waits:
 * schedule/library_wait.h. No module calls these replacements before the first es_cooperate(). */
#ifndef PROC_LIBC_LOCKS_H
#define PROC_LIBC_LOCKS_H

#include "platform/imports.h"

extern const struct esi_import esi_lock_imports[];

/* The caller takes a lock, or gives one back. For a module whose calls another table has redirected. Any thread. */
void esi_lock_count_take(void);
void esi_lock_count_release(void);

#endif
