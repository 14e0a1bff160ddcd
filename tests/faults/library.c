/* library.c - a shared library that knows nothing of Engset. */
#include <assert.h>
#include <pthread.h>
#include <stdlib.h>

static pthread_mutex_t lock = PTHREAD_MUTEX_INITIALIZER;
static volatile int sink;

int library_read(const int *address)
{
    return *address;
}

void library_assert(int condition)
{
    assert(condition);
}

void library_abort(void)
{
    abort();
}

void library_exit(int status)
{
    exit(status);
}

/* Holds its lock at the bottom. */
__attribute__((noinline)) int library_recurse(int depth)
{
    volatile char frame[300];
    frame[0] = 1;
    if (depth > 0)
        return library_recurse(depth - 1) + frame[0];
    pthread_mutex_lock(&lock);
    sink = atoi("1");
    pthread_mutex_unlock(&lock);
    return 0;
}

/* An overrun in the callback destroys this frame, and not the next. */
static __attribute__((noinline)) void library_call(void (*callback)(void))
{
    volatile char frame[200];
    frame[0] = 1;
    callback();
    sink = frame[0];
}

void library_call_unlocked(void (*callback)(void))
{
    library_call(callback);
}

void library_call_locked(void (*callback)(void))
{
    pthread_mutex_lock(&lock);
    library_call(callback);
    pthread_mutex_unlock(&lock);
}
