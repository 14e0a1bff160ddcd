/* fatal.c - bugs that a guarded build finds where no process can end alone, or only with a larger quarantine. */
#include <assert.h>
#include <pthread.h>
#include <stdlib.h>
#include <sys/mman.h>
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

/* A larger quarantine keeps no pages of large blocks. */
static void frees_large_block(void)
{
    enum { BYTES = 1 << 20 };
    unsigned char state;
    char *block = memset(hide(valloc(BYTES)), 1, BYTES);
    free(hide(block));
    assert(mincore(hide(block), 1, &state) == 0);
    assert(!(state & 1));
}

CASE(long_after_the_free, frees_large_block(); char *block = hide(malloc(10)); free(hide(block));
     for (int i = 0; i < 4000; i++) free(hide(malloc(1000))); sink = *block)
