/* platform/arenas.c - returns the free memory of malloc() to the kernel, in a thread of its own. */
#include "platform/arenas.h"

#include <malloc.h>
#include <stdatomic.h>
#include <stdlib.h>
#include <sys/param.h>
#include <sys/resource.h>
#include "platform/clock.h"
#include "platform/park.h"
#include "platform/thread.h"

/* A strong reference would pull glibc's allocator into a static program that has its own. */
#pragma weak malloc_trim

enum {
    SMALL_PROGRAM_KIB = 32 << 10,
    PAUSE_FACTOR = 1000, /* the pause after a trim, as a multiple of its duration */
    PAUSE_MAX_S = 60,
    SHRINKING_FREE_BYTES = 64 << 10, /* glibc shrinks an arena only in a free() of at least this size */
};

static struct {
    struct esi_thread thread;
    struct esi_park park;
    bool is_started;
    _Atomic(bool) is_stopping;
    _Atomic(uint64_t) pause_end_ns;
} trimmer;

static void arenas_main(void *unused)
{
    (void)unused;
    while (!trimmer.is_stopping) {
        const uint64_t start_ns = esi_clock_now_ns();
        (void)malloc_trim(0); /* 0 means only that nothing was free */
        const uint64_t end_ns = esi_clock_now_ns();
        trimmer.pause_end_ns = end_ns + MIN((end_ns - start_ns) * PAUSE_FACTOR, PAUSE_MAX_S * ESI_NS_PER_S);
        esi_park_wait(&trimmer.park, ESI_NO_DEADLINE);
    }
}

void esi_arenas_trim(bool is_urgent)
{
    struct rusage usage;
    if (!malloc_trim)
        return;
    if (trimmer.is_started) {
        if (is_urgent || esi_clock_now_ns() >= trimmer.pause_end_ns)
            esi_park_wake(&trimmer.park);
    } else if (getrusage(RUSAGE_SELF, &usage) == 0 && usage.ru_maxrss > SMALL_PROGRAM_KIB) {
        esi_park_init(&trimmer.park);
        trimmer.is_stopping = false;
        /* After a failure the next request tries again. */
        trimmer.is_started =
            esi_thread_open_small(arenas_main, NULL, "engset-trim", NULL, &trimmer.thread) == ES_OK;
    }
}

void esi_arenas_shrink_own(void)
{
    void *volatile block = malloc(SHRINKING_FREE_BYTES); /* volatile: the compiler would omit both calls */
    free(block);
}

void esi_arenas_stop(void)
{
    if (!trimmer.is_started)
        return;
    trimmer.is_stopping = true;
    esi_park_wake(&trimmer.park);
    esi_thread_join(&trimmer.thread);
    trimmer.is_started = false;
}
