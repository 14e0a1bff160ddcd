/* costs.c - `costs WHAT COUNT` repeats snprintf(), malloc() and free(), or a lock and an unlock in a process.
 * With -DES_NO_MARK the calls go straight to libc. */
#include <dlfcn.h>
#include <pthread.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <valgrind/callgrind.h>
#include <engset.h>

static const char *volatile name = "colour";
static void *volatile block;

static pthread_mutex_t mutex = PTHREAD_MUTEX_INITIALIZER;

static void lock_often(long count)
{
#ifdef ES_NO_MARK /* the locks of every module are counted */
    int (*pthread_mutex_lock)(pthread_mutex_t *) = dlsym(RTLD_DEFAULT, "pthread_mutex_lock");
    int (*pthread_mutex_unlock)(pthread_mutex_t *) = dlsym(RTLD_DEFAULT, "pthread_mutex_unlock");
#endif
    CALLGRIND_TOGGLE_COLLECT;
    for (; count > 0; count--) {
        pthread_mutex_lock(&mutex);
        pthread_mutex_unlock(&mutex);
    }
    CALLGRIND_TOGGLE_COLLECT;
}

ES_MAIN(args)
{
    char bytes[64];
    es_pin(); /* callgrind counts for one thread */
    if (strcmp(args.values[1], "lock") == 0) {
        lock_often(strtol(args.values[2], NULL, 10));
        return;
    }
    const bool prints = strcmp(args.values[1], "snprintf") == 0;
    CALLGRIND_TOGGLE_COLLECT;
    for (long i = strtol(args.values[2], NULL, 10); i > 0; i--) {
        if (prints) {
            block = (void *)(uintptr_t)snprintf(bytes, sizeof bytes, "%s=%d", name, 12345);
        } else {
            block = malloc(32);
            free(block);
        }
    }
    CALLGRIND_TOGGLE_COLLECT;
}
