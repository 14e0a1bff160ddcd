/* base/abort.h - the runtime's abort().
 *
 * With libengset.a the runtime shares the program's slot for abort(), whose replacement ends only the calling
 * process (proc/libc/aborts.h). So no other file of the runtime calls abort() itself. */
#ifndef BASE_ABORT_H
#define BASE_ABORT_H

#include <engset/base.h>

/* libc's abort(). Set before the first slot is redirected; until then NULL. */
extern void (*esi_abort_original)(void);

/* Ends the OS process by SIGABRT. Async-signal-safe. Any thread. */
ES_NORETURN void esi_abort_node(void);

#endif
