/* guarded/stacks.h - clears the red zones of frames that never return, and reads the descriptions of frames.
 *
 * A function clears its own red zones when it returns. The runtime tells when it leaves a stack (base/shadow.h).
 * This file finds the other ways out, also in code without checks: it replaces longjmp(), the throw of an exception,
 * pthread_create() and pthread_cancel(). */
#ifndef GUARDED_STACKS_H
#define GUARDED_STACKS_H

#include "guarded/globals.h"

/* Call from: the first thread, before others exist. */
void esi_stacks_start(void);

/* The caller is about to jump to an older frame. Those that stay lose their red zones too. Async-signal-safe. */
void esi_stacks_before_jump(void);

/* Finds the local variable that is nearest to `address` in its frame. False: there is none. */
bool esi_stacks_find(uintptr_t address, struct esi_variable *out);

#endif
