/* guarded/runtime.h - the functions of libengset that this library calls, and how it replaces those of others. */
#ifndef GUARDED_RUNTIME_H
#define GUARDED_RUNTIME_H

#include "proc/fault/guarded.h"
#include "proc/libc/check.h"

#define ESI_EXPORTED __attribute__((visibility("default")))

/* Until start.c fills it, there is no process, and a violation aborts the program. */
extern struct esi_guarded_runtime esi_runtime;

/* Writes "engset: " and the sentence, and ends the program with status 1. */
__attribute__((noreturn, format(printf, 1, 2))) void esi_guarded_refuse(const char *format, ...);

/* Returns the function that this library's own one with that name hides. `*known` remembers it, and then the call
 * is async-signal-safe. The first call discards the text of dlerror(), so make it when the library starts. */
esi_function *esi_next_function(_Atomic(esi_function *) *known, const char *name);

#endif
