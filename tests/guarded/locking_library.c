/* locking_library.c - a library with a lock. */
#include <pthread.h>
#include "library.h"

void locking_lock(void)
{
    static pthread_mutex_t lock = PTHREAD_MUTEX_INITIALIZER;
    pthread_mutex_lock(&lock);
    pthread_mutex_unlock(&lock);
}
