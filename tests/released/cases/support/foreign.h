/* foreign.h - a shared library that does not know Engset, and has no thread state. */
#ifndef RELEASED_FOREIGN_H
#define RELEASED_FOREIGN_H

#include <stdatomic.h>

/* Sets `*has_begun`, and returns when `*is_released` is set. A kill does not interrupt it. */
void foreign_wait(atomic_bool *has_begun, const atomic_bool *is_released);

/* Returns what `callback` returns. */
int foreign_call(int (*callback)(void));

#endif
