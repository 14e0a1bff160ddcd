/* backtrace/import_call.h - finds which function of another module a call instruction has called. */
#ifndef BACKTRACE_IMPORT_CALL_H
#define BACKTRACE_IMPORT_CALL_H

#include <stdint.h>

/* Returns the function that the call before `return_address` has reached through its module's global offset
 * table. 0: it is another kind of call, for example through a pointer. The module is loaded.
 * Async-signal-safe. */
uintptr_t esi_import_called(uintptr_t return_address);

#endif
