/* tests/affinity/library.h - a shared library that knows nothing of Engset. It is built once for each way in which it
 * can keep a value. */
#ifndef TESTS_AFFINITY_LIBRARY_H
#define TESTS_AFFINITY_LIBRARY_H

#include <stdbool.h>

typedef bool library_call_function(long value, void (*callback)(void));

/* Stores `value`, calls `callback`, and returns whether the stored value is still that one. */
__attribute__((visibility("default"))) library_call_function library_call;

/* The storage. With -DKEPT_IN_DEPENDENCY another library provides it. */
__attribute__((visibility("default"))) volatile long *library_cell(void);

#endif
