/* guarded.c - where does a guarded build cost most? scripts/bench-kv runs this as a plain and as a guarded program. */
#include <engset.h>
#include <stdio.h>
#include <string.h>
#include <time.h>

enum { BYTES = 16 << 10, ROUNDS = 20000, BLOCKS = 1000000, PROCESSES = 20000 };

static double processor_ns(void)
{
    struct timespec now;
    clock_gettime(CLOCK_PROCESS_CPUTIME_ID, &now);
    return (double)now.tv_sec * 1e9 + (double)now.tv_nsec;
}

/* With the page tables. */
static long memory_kib(void)
{
    long sum = 0;
    char line[200];
    FILE *file = fopen("/proc/self/status", "re");
    if (!file)
        abort();
    while (fgets(line, sizeof line, file))
        if (strncmp(line, "VmRSS:", 6) == 0 || strncmp(line, "VmPTE:", 6) == 0)
            sum += strtol(line + 6, NULL, 10);
    fclose(file);
    return sum;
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

static es_pid parent;

static void waits(void)
{
    es_send(parent, ES_TUPLE(es_am_ok, 1));
    es_sleep(ES_INFINITY);
}

ES_MAIN(args)
{
    uint8_t *from = es_alloc(BYTES), *to = es_alloc(BYTES);
    double start_ns = processor_ns();
    for (int i = 0; i < ROUNDS; i++) {
        mask(to, from);
        keep(to);
    }
    printf("a loop over bytes that the compiler can vectorise, ns for 1,000\t%.0f\n",
           (processor_ns() - start_ns) / ROUNDS / BYTES * 1000);

    start_ns = processor_ns();
    for (int i = 0; i < BLOCKS; i++) {
        void *block = malloc(32);
        keep(block);
        free(block);
    }
    printf("`malloc(32)` and `free()`, ns\t%.0f\n", (processor_ns() - start_ns) / BLOCKS);

    const long start_kib = memory_kib();
    parent = es_self();
    for (int i = 0; i < PROCESSES; i++) {
        es_spawn(waits);
        es_receive {
            es_case(ES_ANY) {
            }
        }
    }
    printf("a process that waits with a stack, bytes\t%ld\n", (memory_kib() - start_kib) * 1024 / PROCESSES);
}
