/* worst.c - where do the guarded build and engset-preempt cost most? scripts/bench-features runs each build of it.
 * Prints the nanoseconds for 1,000 iterations of a vectorisable loop, and those for a malloc() and its free(). */
#include <engset.h>
#include <stdio.h>
#include <time.h>

enum { BYTES = 16 << 10, ROUNDS = 20000, BLOCKS = 1000000 };

static double processor_ns(void)
{
    struct timespec now;
    clock_gettime(CLOCK_PROCESS_CPUTIME_ID, &now);
    return (double)now.tv_sec * 1e9 + (double)now.tv_nsec;
}

static void keep(void *memory)
{
    __asm__ volatile("" ::"r"(memory) : "memory");
}

static __attribute__((noinline)) void mask(uint8_t *restrict to, const uint8_t *restrict from)
{
    for (int i = 0; i < BYTES; i++)
        to[i] = from[i] ^ 0x5a;
}

ES_MAIN(args)
{
    uint8_t *from = es_alloc(BYTES), *to = es_alloc(BYTES);
    double start_ns = processor_ns();
    for (int i = 0; i < ROUNDS; i++) {
        mask(to, from);
        keep(to);
    }
    printf("%.1f\n", (processor_ns() - start_ns) / ROUNDS / BYTES * 1000);

    start_ns = processor_ns();
    for (int i = 0; i < BLOCKS; i++) {
        void *block = malloc(32);
        keep(block);
        free(block);
    }
    printf("%.1f\n", (processor_ns() - start_ns) / BLOCKS);
}
