/* tests/support/accumulation.h - checks that a long-lived process accumulates nothing. Use it in a process.
 *
 *     EXPECT_NO_ACCUMULATION(connection, requests_a_large_response, 20);
 *
 * repeats the operation and measures the node while `connection` still runs, because its exit would free
 * what it has kept. It fails if memory or a counter of leftovers.h keeps growing, or if the process exits.
 *
 * The last argument is the number of calls before the first measurement. Choose it so that together they exceed
 * the limits of the process, and let the operation check its result: that finds a quota that is never refunded. */
#ifndef TESTS_SUPPORT_ACCUMULATION_H
#define TESTS_SUPPORT_ACCUMULATION_H

#include "leftovers.h"

enum { ACCUMULATION_SERIES_MAX = 4 }; /* a cache is full by then */

static inline void accumulation_repeat(void (*operation)(void), int count)
{
    for (int i = 0; i < count && !story_notes.failures; i++)
        operation();
}

/* glibc counts the free blocks in a thread's cache as used. Filling this thread's cache makes them a constant.
 * A test that allocates on other threads needs GLIBC_TUNABLES=glibc.malloc.tcache_count=0. */
static inline struct leftovers accumulation_measure(void)
{
    enum { CLASS_MIN_BYTES = 24, CLASS_STEP_BYTES = 16, CLASS_MAX_BYTES = 1032, BLOCKS = 32 };
    void *volatile blocks[BLOCKS];
    for (size_t size = CLASS_MIN_BYTES; size <= CLASS_MAX_BYTES; size += CLASS_STEP_BYTES) {
        for (int i = 0; i < BLOCKS; i++)
            blocks[i] = malloc(size);
        for (int i = 0; i < BLOCKS; i++)
            free(blocks[i]);
    }
    return leftovers_of_memory();
}

/* False: something accumulates, and `text` says what. Waits at most `timeout_ms` after each series. */
static inline bool accumulation_is_absent(es_pid pid, void (*operation)(void), int count, int64_t timeout_ms,
                                          char *text, size_t size)
{
    const struct leftovers any = {
        .processes = INT32_MAX, .timers = INT32_MAX, .descriptors = INT32_MAX, .bytes_max = INT32_MAX};
    accumulation_repeat(operation, count);
    if (!leftovers_go(any, timeout_ms, text, size))
        return false;
    struct leftovers limit = leftovers_now();
    limit.checks_signals = true;
    limit.bytes_max = any.bytes_max;

    /* Each series is as long as all before it, so an array that doubles its capacity grows in every one. */
    for (int series = 0; series < ACCUMULATION_SERIES_MAX; series++, count *= 2) {
        const int64_t before_bytes = accumulation_measure().bytes_max;
        accumulation_repeat(operation, count);
        if (!leftovers_go(limit, timeout_ms, text, size))
            return false;
        const int64_t growth_bytes = accumulation_measure().bytes_min - before_bytes;
        if (!es_is_alive(pid)) {
            snprintf(text, size, "the long-lived process has exited");
            return false;
        }
        if (growth_bytes < count) /* a leak is at least a byte per call */
            return true;
        snprintf(text, size, "accumulated: %lld bytes in %d calls", (long long)growth_bytes, count);
    }
    return false;
}

static inline bool accumulation_expect_none(es_pid pid, void (*operation)(void), int count, const char *file,
                                            int line)
{
    char text[80] = "";
    const bool is_absent =
        accumulation_is_absent(pid, operation, count, STORY_PATIENCE_MS, text, sizeof text);
    return story_expect(is_absent, text, file, line);
}

#define EXPECT_NO_ACCUMULATION(pid, operation, count) \
    accumulation_expect_none((pid), (operation), (count), __FILE__, __LINE__)

#endif
