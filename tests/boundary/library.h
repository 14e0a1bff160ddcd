/* tests/boundary/library.h - a shared library that knows nothing of Engset. */
#ifndef TESTS_BOUNDARY_LIBRARY_H
#define TESTS_BOUNDARY_LIBRARY_H

#pragma GCC visibility push(default)

/* Calls `callback`; the second holds a mutex meanwhile. */
void library_call(void (*callback)(void));
void library_call_locked(void (*callback)(void));

/* Reads eight bytes. Returns 0 or errno. */
int library_read(int fd);

/* Returns the name of the function of libc that has this address, or "unknown". */
const char *library_name_of(const void *function);

#pragma GCC visibility pop

#endif
