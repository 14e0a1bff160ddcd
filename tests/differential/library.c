/* library.c - a shared library without engset.h that keeps a value across a callback.
 *
 * It is built once for each way to keep the value. The compiler's options choose the TLS model. */
#include <pthread.h>
#include <stdlib.h>
#include "program.h"

#if defined STATELESS

static int *cell_find(void)
{
    return NULL;
}

#elif defined KEY

static pthread_key_t key;

__attribute__((constructor)) static void key_create(void)
{
    pthread_key_create(&key, free);
}

static int *cell_find(void)
{
    if (!pthread_getspecific(key))
        pthread_setspecific(key, calloc(1, sizeof(int)));
    return pthread_getspecific(key);
}

#elif defined SELF

enum { THREADS_MAX = 1024 };

static int *cell_find(void)
{
    static _Atomic(pthread_t) owners[THREADS_MAX];
    static int cells[THREADS_MAX];
    for (int i = 0; i < THREADS_MAX; i++) {
        pthread_t owner = 0;
        const bool is_claimed = atomic_compare_exchange_strong(&owners[i], &owner, pthread_self());
        if (is_claimed || owner == pthread_self())
            return &cells[i];
    }
    abort();
}

#else

/* For a hidden variable, a compiler would replace global-dynamic by local-dynamic. */
__attribute__((visibility("default"))) _Thread_local int cell;

static int *cell_find(void)
{
    return &cell;
}

#endif

__attribute__((visibility("default"))) library_function library_call;

bool library_call(int value, void (*callback)(void *), void *argument)
{
    int *(*volatile find)(void) = cell_find; /* or the compiler would reuse the first result */
    int *before = find();
    if (before)
        *before = value;
    if (callback)
        callback(argument);
    const int *after = find();
    return after == before && (!after || *after == value);
}
