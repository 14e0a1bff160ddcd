/* guarded/opening_calls.h - defines the functions of libc that return a descriptor, a stream, or a block that libc
 * has allocated. So a process with .owns_allocations owns their results. For all other callers they pass the call
 * on. */
#ifndef GUARDED_OPENING_CALLS_H
#define GUARDED_OPENING_CALLS_H

#include "proc/libc/registry.h"

extern const struct esi_layer esi_opening_layer, esi_keeping_layer;

/* Finds libc's functions. Afterwards a call is async-signal-safe if libc's is. */
void esi_opening_calls_start(void);

#endif
