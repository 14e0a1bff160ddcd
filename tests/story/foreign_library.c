/* foreign_library.c - a library that does not include engset.h and calls back. */
#include "foreign_library.h"

int call_back(int (*callback)(void *), void *argument)
{
    return callback(argument) + 1; /* the addition keeps this function's frame on the stack */
}

int call_back_with_state(int (*callback)(void *), void *argument)
{
    static __thread volatile int depth;
    const int own_depth = ++depth;
    const int result = callback(argument);
    return depth-- == own_depth ? result + 1 : -1;
}

int call_back_locked(pthread_mutex_t *lock, int (*callback)(void *), void *argument)
{
    pthread_mutex_lock(lock);
    const int result = callback(argument);
    return pthread_mutex_unlock(lock) == 0 ? result : -1;
}

long recurse_in_library(long bytes)
{
    volatile char frame[1024];
    frame[0] = 1;
    __asm__ volatile("" ::"r"(frame) : "memory"); /* or clang keeps only the byte that is used */
    return bytes <= 0 ? 0 : recurse_in_library(bytes - (long)sizeof frame) + frame[0];
}
