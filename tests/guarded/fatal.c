/* fatal.c - bugs that a guarded build finds where no process can end alone, or only with a larger quarantine. */
#include <pthread.h>
#include <stdlib.h>
#include "cases.h"

void plain_free(void *block);

static void *overflows(void *unused)
{
    ((char *)hide(malloc(10)))[ten] = 1; /* in a thread */
    return unused;
}

CASE(in_a_thread, pthread_t thread; pthread_create(&thread, NULL, overflows, NULL);
     pthread_join(thread, NULL))
CASE(in_a_library, void *block = malloc(10); free(hide(block)); plain_free(block))

CASE(long_after_the_free, char *block = hide(malloc(10)); free(hide(block));
     for (int i = 0; i < 4000; i++) free(hide(malloc(1000))); sink = *block)
