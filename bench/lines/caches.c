/* lines/caches.c - knows which cores hold each line of 64 bytes, and counts the lines that move.
 *
 * The library is compiled with -fsanitize=thread and calls the functions at the end of this file at each
 * access, in place of that sanitizer's library. A *move* is a write to a line that another core holds, or a
 * read of a line that another core has written since this one held it. A cache never evicts a line. */
#include <stdio.h>
#include <sys/mman.h>
#include "machine.h"

enum { LINE_BITS = 6, REGION_BITS = 26, ADDRESS_BITS = 47, CAUSES = 1 << 16 };
enum { REGION_LINES = 1 << (REGION_BITS - LINE_BITS) };

/* The program is not position-independent: its code and its static variables have addresses of 32 bits. */
extern char __executable_start[], _end[];

struct line {
    uint64_t holders[MACHINE_CORES_MAX / 64]; /* a bit for each core */
    uint32_t writer;                          /* the code that wrote last; 0: none has */
};
static struct line *regions[1 << (ADDRESS_BITS - REGION_BITS)];

static struct cause {
    uint32_t variable, writer, reader;
    uint64_t moves; /* 0: the place is free */
} causes[CAUSES];
static int cause_count;
static bool is_counting;

void caches_begin(void)
{
    is_counting = true;
}

void caches_print(void)
{
    for (struct cause *c = causes; c < causes + CAUSES; c++)
        if (c->moves)
            printf("%llu %x %x %x\n", (unsigned long long)c->moves, c->variable, c->writer, c->reader);
}

static void caches_count(uintptr_t at, uint32_t writer, uint32_t reader)
{
    machine_now_ns += MOVE_NS;
    if (!is_counting)
        return;
    uint32_t variable = at >= (uintptr_t)__executable_start && at < (uintptr_t)_end ? (uint32_t)at : 0;
    for (uint32_t i = (variable * 31 + writer) * 2654435761u + reader;; i++) {
        struct cause *c = &causes[i % CAUSES];
        if (!c->moves && ++cause_count == CAUSES)
            machine_fail("the moves have more causes than CAUSES");
        if (!c->moves || (c->variable == variable && c->writer == writer && c->reader == reader)) {
            *c = (struct cause){variable, writer, reader, c->moves + 1};
            return;
        }
    }
}

static struct line *caches_new_region(void)
{
    void *region = mmap(NULL, REGION_LINES * sizeof(struct line), PROT_READ | PROT_WRITE,
                        MAP_PRIVATE | MAP_ANONYMOUS | MAP_NORESERVE, -1, 0);
    if (region == MAP_FAILED)
        machine_fail("no memory for the state of the cache lines");
    return region;
}

static inline void caches_touch(uintptr_t at, bool is_write, uint32_t pc)
{
    struct line **region = &regions[at >> REGION_BITS];
    if (!*region)
        *region = caches_new_region();
    struct line *line = &(*region)[(at >> LINE_BITS) % REGION_LINES];
    _Static_assert(MACHINE_CORES_MAX == 128, "`holders` has two words");
    uint64_t bit = UINT64_C(1) << (machine_core & 63);
    uint64_t *own = &line->holders[machine_core >> 6], *other = &line->holders[!(machine_core >> 6)];
    if (is_write) {
        if ((*own & ~bit) || *other)
            caches_count(at, pc, 0);
        *own = bit;
        *other = 0;
        line->writer = pc;
    } else if (!(*own & bit)) {
        if (line->writer)
            caches_count(at, line->writer, pc);
        *own |= bit;
    }
}

void caches_access(const volatile void *at, size_t size_bytes, bool is_write, const void *pc)
{
    uintptr_t end = (uintptr_t)at + size_bytes;
    machine_spend(ACCESS_NS);
    for (uintptr_t next = (uintptr_t)at; next < end; next = ((next >> LINE_BITS) + 1) << LINE_BITS)
        caches_touch(next, is_write, (uint32_t)(uintptr_t)pc);
}

void caches_forget(const void *at, size_t size_bytes)
{
    for (uintptr_t next = (uintptr_t)at; next < (uintptr_t)at + size_bytes; next += 1 << LINE_BITS) {
        struct line *region = regions[next >> REGION_BITS];
        struct line *line = region ? &region[(next >> LINE_BITS) % REGION_LINES] : NULL;
        if (line && (line->holders[0] || line->holders[1]))
            *line = (struct line){0};
    }
}

/* ---- what the compiler calls; the names and types are those of gcc/sanitizer.def ---- */

#define ACCESS(at, size, is_write) caches_access(at, size, is_write, __builtin_return_address(0))

#define HOOK(type, name, ...)        \
    type __tsan_##name(__VA_ARGS__); \
    __attribute__((flatten)) type __tsan_##name(__VA_ARGS__)

#define PLAIN(size)                   \
    HOOK(void, read##size, void *at)  \
    {                                 \
        ACCESS(at, size, false);      \
    }                                 \
    HOOK(void, write##size, void *at) \
    {                                 \
        ACCESS(at, size, true);       \
    }
PLAIN(1)
PLAIN(2)
PLAIN(4)
PLAIN(8)
PLAIN(16)

HOOK(void, read_range, void *at, size_t size)
{
    ACCESS(at, size, false);
}

HOOK(void, write_range, void *at, size_t size)
{
    ACCESS(at, size, true);
}

/* One OS thread runs all cores, so plain operations are atomic and in order. */
#define CHANGE(bits, name, result)                                                                   \
    HOOK(uint##bits##_t, atomic##bits##_##name, uint##bits##_t *at, uint##bits##_t value, int order) \
    {                                                                                                \
        (void)order;                                                                                 \
        ACCESS(at, sizeof *at, true);                                                                \
        uint##bits##_t before = *at;                                                                 \
        *at = (result);                                                                              \
        return before;                                                                               \
    }

/* A comparison that fails takes the line, too. */
#define COMPARE(bits, name)                                                                          \
    HOOK(bool, atomic##bits##_compare_exchange_##name, uint##bits##_t *at, uint##bits##_t *expected, \
         uint##bits##_t value, int order, int failure_order)                                         \
    {                                                                                                \
        (void)order, (void)failure_order;                                                            \
        ACCESS(at, sizeof *at, true);                                                                \
        bool is_equal = *at == *expected;                                                            \
        if (is_equal)                                                                                \
            *at = value;                                                                             \
        else                                                                                         \
            *expected = *at;                                                                         \
        return is_equal;                                                                             \
    }

#define ATOMIC(bits)                                                               \
    HOOK(uint##bits##_t, atomic##bits##_load, const uint##bits##_t *at, int order) \
    {                                                                              \
        (void)order;                                                               \
        ACCESS(at, sizeof *at, false);                                             \
        return *at;                                                                \
    }                                                                              \
    CHANGE(bits, store, value)                                                     \
    CHANGE(bits, exchange, value)                                                  \
    CHANGE(bits, fetch_add, before + value)                                        \
    CHANGE(bits, fetch_sub, before - value)                                        \
    CHANGE(bits, fetch_and, (before & value))                                      \
    CHANGE(bits, fetch_or, before | value)                                         \
    CHANGE(bits, fetch_xor, before ^ value)                                        \
    COMPARE(bits, strong)                                                          \
    COMPARE(bits, weak)
ATOMIC(8)
ATOMIC(16)
ATOMIC(32)
ATOMIC(64)

HOOK(void, atomic_thread_fence, int order)
{
    (void)order;
}

HOOK(void, atomic_signal_fence, int order)
{
    (void)order;
}

HOOK(void, init, void)
{
}
