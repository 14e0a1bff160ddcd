/* library.c - keeps a value across a callback, in the place that a macro selects. */
#include "library.h"

#include <errno.h>
#include <pthread.h>
#include <stddef.h>

#if defined(KEPT_ON_STACK)
bool library_call(long value, void (*callback)(void))
{
    volatile long kept = value;
    callback();
    return kept == value;
}
#elif defined(KEPT_IN_ERRNO)
bool library_call(long value, void (*callback)(void))
{
    int *volatile kept = &errno;
    callback();
    *kept = (int)value;
    int *(*volatile locate)(void) = __errno_location; /* the compiler would reuse the address */
    return *locate() == (int)value;
}
#elif defined(KEPT_BY_KEY)
static pthread_key_t key;

__attribute__((constructor)) static void library_init(void)
{
    pthread_key_create(&key, NULL);
}

bool library_call(long value, void (*callback)(void))
{
    pthread_setspecific(key, (void *)value);
    callback();
    return pthread_getspecific(key) == (void *)value;
}
#else
#ifndef KEPT_IN_DEPENDENCY
__attribute__((noinline)) volatile long *library_cell(void)
{
    static __thread volatile long cell;
    return &cell;
}
#endif

bool library_call(long value, void (*callback)(void))
{
    *library_cell() = value;
    callback();
    return *library_cell() == value;
}
#endif

#ifdef REGISTERS_ITSELF
extern library_call_function *registered_call;

__attribute__((constructor)) static void library_register(void)
{
    registered_call = library_call;
}
#endif
