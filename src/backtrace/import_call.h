/* backtrace/import_call.h - finds which function of another module a call instruction has called. */
#ifndef BACKTRACE_IMPORT_CALL_H
#define BACKTRACE_IMPORT_CALL_H

#include <stdbool.h>
#include <stdint.h>

/* Returns the function that the call before `return_address` has reached through its module's global offset
 * table. 0: it is another kind of call, for example through a pointer. The module is loaded.
 * Async-signal-safe. */
uintptr_t esi_import_called(uintptr_t return_address);

/* The same for a direct call of a function in the caller's own module. */
uintptr_t esi_function_called(uintptr_t return_address);

/* Finds the jump with which `function` ends in the imported function that holds `callee`. Such a tail call leaves
 * no frame. Returns the address behind the jump, or behind the function's first byte if there are several;
 * 0: there is none. Async-signal-safe. */
uintptr_t esi_tail_call_find(uintptr_t function, uintptr_t callee);

/* Is `address` in code, directly behind a call instruction? Async-signal-safe. */
bool esi_is_behind_call(uintptr_t address);

#endif
