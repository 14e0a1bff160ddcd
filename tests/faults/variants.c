/* variants.c - NULL in each string function of libc, at each size class and by each kind of call, ends only its
 * process. The test runs it with each variant of these functions that the processor has. Compile it with
 * -O2 -fno-builtin. */
#include <stdio.h>
#include <string.h>
#include <wchar.h>
#include <engset.h>

static char good[1 << 23];
static void *volatile bad;
static volatile size_t size;
static volatile uintptr_t sink;

/* clang-format off */
#define CALLS(X) \
    X(memset, memset, bad, 1, size) X(memcpy_to, memcpy, bad, good, size) X(memcpy_from, memcpy, good, bad, size) \
    X(memmove, memmove, bad, good, size) X(mempcpy, mempcpy, bad, good, size) X(memcmp, memcmp, bad, good, size) \
    X(memchr, memchr, bad, 1, size) X(memrchr, memrchr, bad, 1, size % 4000 + 1) \
    X(strncpy, strncpy, bad, good, size) X(stpncpy, stpncpy, bad, good, size) X(strncat, strncat, good, bad, size) \
    X(strncmp, strncmp, bad, "abc", size) X(strncasecmp, strncasecmp, bad, "abc", size) \
    X(strcasecmp, strcasecmp, bad, "abc") X(strnlen, strnlen, bad, size) X(strcpy, strcpy, bad, "abc") \
    X(strcat, strcat, good, bad) X(strchr, strchr, bad, 1) X(strrchr, strrchr, bad, 1) \
    X(strstr, strstr, bad, "abc") X(strspn, strspn, bad, "abc") X(strcspn, strcspn, bad, "abc") \
    X(strpbrk, strpbrk, bad, "abc") X(wmemset, wmemset, bad, 1, size) X(wcsnlen, wcsnlen, bad, size)
/* clang-format on */

#define CRASHERS(name, function, ...)                                                    \
    static void name##_by_a_call(void)                                                   \
    {                                                                                    \
        sink = (uintptr_t)function(__VA_ARGS__);                                         \
    }                                                                                    \
    static __attribute__((noinline)) __typeof__(function(__VA_ARGS__)) name##_last(void) \
    {                                                                                    \
        return function(__VA_ARGS__);                                                    \
    }                                                                                    \
    static void name##_by_a_tail_call(void)                                              \
    {                                                                                    \
        sink = (uintptr_t)name##_last();                                                 \
    }                                                                                    \
    static void name##_by_a_pointer(void)                                                \
    {                                                                                    \
        static __typeof__(function) *volatile pointer = function;                        \
        sink = (uintptr_t)pointer(__VA_ARGS__);                                          \
    }
CALLS(CRASHERS)

#define ROW(name, ...) name##_by_a_call, name##_by_a_tail_call, name##_by_a_pointer,
static void (*const crashers[])(void) = {CALLS(ROW)};

ES_MAIN(args)
{
    long count = 0;
    for (size = 1; size < sizeof good; size += size / 2 + 1) {
        for (size_t i = 0; i < sizeof crashers / sizeof *crashers; i++, count++) {
            es_ref monitor;
            es_term reason;
            es_spawn_monitor(&monitor, crashers[i]);
            es_receive
                es_case(ES_TUPLE(es_am_DOWN, monitor, ES_ANY, ES_ANY, &reason)) {
                    if (!es_match(reason, ES_TUPLE(es_am_signal, es_am_sigsegv, ES_ANY)))
                        es_exit(ES_TUPLE(es_am_badmatch, reason, (int)i, size));
                }
        }
    }
    printf("%ld faults\n", count);
}
