/* storm.c - `storm COUNT [BUG]` runs so many bugs at random depths of their stacks, beside processes that check
 * their data, print and allocate. Fails if one does not end its process, if data is damaged, or if memory keeps
 * growing. */
#include <inttypes.h>
#include <stdatomic.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/param.h>
#include <unistd.h>
#include "bugs.h"

enum { AT_ONCE = 8, WORKERS = 4, STACK_BYTES = 64 << 10, GROWTH_KIB_MAX = 2048 };

static const struct bug *repeating[200];
static size_t repeating_count;
static _Atomic(bool) is_over;
static _Atomic(long) rounds_worked;

static void fail(const char *what)
{
    fprintf(stderr, "storm: %s\n", what);
    es_halt(1);
}

/* Half of the bugs begin in the last 6 KiB, so that the stack runs out at all places on their way. */
static void crasher(void *argument)
{
    const uint64_t number = (uintptr_t)argument;
    const uint64_t random = (number + 1) * 0x9e3779b97f4a7c15 >> 20;
    const size_t depth = number % 2 ? random % STACK_BYTES : STACK_BYTES - 1 - random % (6 << 10);
    volatile char *used = __builtin_alloca(depth + 1);
    *used = 0;
    repeating[number / 2 % repeating_count]->run();
    *used = 1;
}

static void worker(void)
{
    for (int round = 0; !is_over; round++, rounds_worked++) {
        const size_t bytes = 1 + (size_t)round * 37 % 5000;
        char local[500], *block = malloc(bytes);
        if (!block)
            fail("no memory");
        memset(block, round, bytes);
        memset(local, round, sizeof local);
        fprintf(output, "%d %f %s\n", round, 1.0 * round, "text");
        es_yield();
        for (size_t i = 0; i < bytes; i++) {
            if (block[i] != (char)round || local[i % sizeof local] != (char)round)
                fail("a worker's data is damaged");
        }
        free(block);
    }
}

static long resident_pages(uintptr_t start, uintptr_t end, size_t page_bytes)
{
    static unsigned char is_resident[1 << 16];
    long pages = 0;
    for (uintptr_t at = start; at < end; at += sizeof is_resident * page_bytes) {
        const size_t count = MIN((end - at) / page_bytes, sizeof is_resident);
        /* Another thread may have removed the mapping. */
        if (mincore((void *)at, count * page_bytes, is_resident) != 0)
            break;
        for (size_t i = 0; i < count; i++)
            pages += is_resident[i] & 1;
    }
    return pages;
}

/* Of the writable mappings. VmRSS would include an emulator's own memory, which grows with each spare thread. */
static long resident_kib(void)
{
    const size_t page_bytes = (size_t)sysconf(_SC_PAGESIZE);
    long pages = 0;
    uintptr_t start, end;
    char rights[5];
    FILE *file = fopen("/proc/self/maps", "re");
    while (file && fscanf(file, "%" SCNxPTR "-%" SCNxPTR " %4s%*[^\n]", &start, &end, rights) == 3) {
        if (rights[1] == 'w')
            pages += resident_pages(start, end, page_bytes);
    }
    if (!file || fclose(file) != 0 || pages == 0)
        fail("/proc/self/maps cannot be read");
    return pages * (long)(page_bytes / 1024);
}

static void await_end(bool is_crash)
{
    es_term reason;
    es_receive
        es_case(ES_TUPLE(es_am_DOWN, ES_ANY, ES_ANY, ES_ANY, &reason)) {
            if (es_is(es_tuple_get(reason, 0), es_am_signal) != is_crash)
                fail(is_crash ? "a bug has not ended its process" : "a worker has crashed");
        }
}

static void crash_many(uint64_t first, uint64_t count)
{
    for (uint64_t i = 0; i < count + AT_ONCE; i++) {
        es_ref monitor;
        if (i < count)
            es_spawn_opt(ES_WITH(.monitor = &monitor, .stack_size_bytes = STACK_BYTES), crasher,
                         (void *)(uintptr_t)(first + i));
        if (i >= AT_ONCE)
            await_end(true);
    }
    locks_take();
}

ES_MAIN(args)
{
    const uint64_t count = args.count > 1 ? strtoull(args.values[1], NULL, 10) : 0;
    for (const struct bug *it = bugs_start; it < bugs_end; it++) {
        const bool is_chosen = args.count <= 2 || strcmp(it->name, args.values[2]) == 0;
        if ((it->flags & BUG_REPEATS) && is_chosen)
            repeating[repeating_count++] = it;
    }
    neighbour_start();
    for (int i = 0; i < WORKERS; i++)
        es_monitor(es_spawn(worker));
    crash_many(0, count / 4);
    const long early_kib = resident_kib();
    crash_many(count / 4, count - count / 4);
    const long late_kib = resident_kib();
    is_over = true;
    for (int i = 0; i < WORKERS; i++)
        await_end(false);
    printf(
        "%llu faults of %zu kinds, %ld rounds of the workers; %ld KiB after a quarter, %ld KiB at the end\n",
        (unsigned long long)count, repeating_count, rounds_worked, early_kib, late_kib);
    if (!neighbour_is_whole())
        fail("the neighbour's data is damaged");
    if (late_kib - early_kib > GROWTH_KIB_MAX)
        fail("memory grows");
}
