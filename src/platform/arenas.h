/* platform/arenas.h - returns the free memory in the arenas of malloc() to the operating system.
 *
 * malloc_trim(3) cannot work in steps, so a thread of its own calls it. That thread delays only those calls of
 * malloc() and free() that need the arena at which it works. */
#ifndef PLATFORM_ARENAS_H
#define PLATFORM_ARENAS_H

#include <stdbool.h>

/* Requests a trim, and does not wait for it. Does nothing in a program that has always been small, or in a
 * static one whose allocator has no malloc_trim(). Unless `is_urgent`, also does nothing soon after a trim that
 * took long. One thread at a time. */
void esi_arenas_trim(bool is_urgent);

/* Shrinks the calling thread's arena at its end, which malloc_trim() does only for the main arena. */
void esi_arenas_shrink_own(void);

/* Ends the thread, if there is one. Not at the same time as esi_arenas_trim(). */
void esi_arenas_stop(void);

#endif
