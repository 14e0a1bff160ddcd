/* owning.h - owning_library.c is built twice, without checks and without the mark. The tests name one of the two to
 * es_contain(). */
#ifndef TESTS_GUARDED_OWNING_H
#define TESTS_GUARDED_OWNING_H

#include <stdbool.h>
#include <stddef.h>

void *named_allocate(void), *unnamed_allocate(void), *unnamed_duplicate(void);
int named_open(void), unnamed_open(void), named_accept(int fd);

/* Each ends with a jump into libc, as optimised code does. */
void *unnamed_jump_to_malloc(void);
int unnamed_jump_to_pipe(int fds[2]);

void named_call(void (*function)(void)), unnamed_call(void (*function)(void));

/* As the functions of libc. unnamed_read() returns the pointer at an address. */
void unnamed_free(void *block), *unnamed_resize(void *block, size_t size), *unnamed_fdopen(int fd);
void *unnamed_read(const void *address);
bool unnamed_equals(const char *left, const char *right);

/* In a third library. */
void locking_lock(void);

/* Sets the flag, reads, and tries again after a signal. Whoever sees the flag knows that a kill must wait. */
void unnamed_insist(int fd, _Atomic(bool) *has_begun);

/* Does the shadow refuse the first byte of `block`? */
bool unnamed_is_refused(const volatile void *block);

#endif
