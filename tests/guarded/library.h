/* library.h - two libraries without checks and without the mark. */
#ifndef TESTS_GUARDED_LIBRARY_H
#define TESTS_GUARDED_LIBRARY_H

#include <stdbool.h>

/* Returns a block that libc has allocated for the library. */
void *library_duplicate(void);

void library_call(void (*function)(void));

/* Sets the flag, reads, and tries again after a signal. Whoever sees the flag knows that a kill must wait. */
void library_insist(int fd, _Atomic(bool) *has_begun);

/* Does the shadow forbid the first byte of `block`? */
bool library_is_freed(const volatile void *block);

/* In locking_library.c. */
void locking_lock(void);

#endif
