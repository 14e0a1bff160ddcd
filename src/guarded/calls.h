/* guarded/calls.h - what a guarded module calls in place of functions that access its memory without checks.
 *
 * The functions of stdio are in proc/libc/stdio_checks.c, which asks the shadow too. */
#ifndef GUARDED_CALLS_H
#define GUARDED_CALLS_H

#include "proc/libc/registry.h"

extern const struct esi_layer esi_guarded_call_layer;  /* calls.c */
extern const struct esi_layer esi_guarded_print_layer; /* print_calls.c */
extern const struct esi_layer esi_guarded_scan_layer;  /* scan_calls.c */

/* The calls of the first layer that may wait, once more: for a module with ES_COOPERATE. */
extern const struct esi_layer esi_guarded_wait_layer;

bool esi_calls_have_made_coroutine(void);

#endif
