/* fatal.c - bugs that a guarded build finds where no process can end alone. */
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
