/* guarded/calls.h - what a guarded module calls in place of functions that access its memory without checks.
 *
 * The functions of stdio are in proc/libc/stdio_checks.c, which asks the shadow too. */
#ifndef GUARDED_CALLS_H
#define GUARDED_CALLS_H

#include "platform/imports.h"

extern const struct esi_import esi_call_imports[];  /* calls.c */
extern const struct esi_import esi_print_imports[]; /* print_calls.c */
extern const struct esi_import esi_scan_imports[];  /* scan_calls.c */

/* The calls of the first table that may wait, once more: for a module with ES_COOPERATE. */
extern const struct esi_import esi_waiting_imports[];

#endif
