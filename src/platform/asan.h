/* platform/asan.h - serves a program that was built with AddressSanitizer, when this library was not.
 *
 * The sanitizer needs the bounds of the running stack: for its backtraces, and to clear the red zones of the frames
 * that a throw or a longjmp() leaves. Only the program's code has red zones. So it is told before that code runs on
 * a stack, and before the thread leaves the stack, but not in the switch itself. Each call from a fast path is behind
 * a test that the path makes anyway: `is_checked` of a stack, or esi_fiber_needs_care().
 *
 * All functions do nothing unless esi_asan_is_served(). */
#ifndef PLATFORM_ASAN_H
#define PLATFORM_ASAN_H

#include "base/asan.h"
#include "platform/sanitize.h"

static inline bool esi_asan_is_served(void)
{
    return !ESI_ASAN && esi_asan_is_linked();
}

/* The calling thread now runs on [low, high). */
void esi_asan_enter_stack(const char *low, const char *high);

/* The calling thread is back on its own stack, or will be before the program's code runs again. */
void esi_asan_leave_stack(void);

/* Clears the red zones in [low, high), whose frames are gone. */
void esi_asan_clear(const char *low, const char *high);

/* Sets whether LeakSanitizer looks for pointers in [low, high). Hide only a range that was shown. */
void esi_asan_show(const char *low, const char *high, bool is_shown);

#endif
