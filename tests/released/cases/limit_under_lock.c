/* limit_under_lock.c - a process exceeds its memory limit under a mutex, which its destructor would unlock. */
#include <pthread.h>
#include <string.h>
#include "support/check.h"

enum { LIMIT_BYTES = 1 << 20 };

static pthread_mutex_t mutex = PTHREAD_MUTEX_INITIALIZER;
static size_t bytes;

static void unlocks(void *lock)
{
    pthread_mutex_unlock(lock);
}

static void holder(void)
{
    pthread_mutex_lock(&mutex);
    CHECK(es_own(&mutex, unlocks) == ES_OK);
    memset(es_alloc(bytes), 1, bytes);
    es_sleep(1);
    es_exit(es_am_killed);
}

ES_MAIN(args)
{
    for (bytes = 2 * LIMIT_BYTES; bytes <= 8 * LIMIT_BYTES; bytes *= 4) {
        const es_ref monitor = es_monitor(es_spawn_opt(ES_WITH(.memory_limit_bytes = LIMIT_BYTES), holder));
        es_receive {
            es_case(ES_TUPLE(es_am_DOWN, monitor, ES_ANY, ES_ANY, ES_ANY)) {
            }
        }
        CHECK(pthread_mutex_trylock(&mutex) == 0);
        pthread_mutex_unlock(&mutex);
    }
    pass();
}
