/* foreign_library.h - the functions of foreign_library.c. */
#ifndef TESTS_STORY_FOREIGN_LIBRARY_H
#define TESTS_STORY_FOREIGN_LIBRARY_H

#include <pthread.h>

/* Calls `callback` with `argument` and returns its result plus one. */
__attribute__((visibility("default"))) int call_back(int (*callback)(void *), void *argument);

/* The same, and counts the calls in progress in a thread-local variable. -1: the count has changed meanwhile. */
__attribute__((visibility("default"))) int call_back_with_state(int (*callback)(void *), void *argument);

/* Calls `callback` with `lock` held, and returns its result. -1: the lock could not be released. */
__attribute__((visibility("default"))) int call_back_locked(pthread_mutex_t *lock, int (*callback)(void *),
                                                            void *argument);

/* Uses at least `bytes` of stack. */
__attribute__((visibility("default"))) long recurse_in_library(long bytes);

#endif
