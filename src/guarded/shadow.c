/* guarded/shadow.c - reserves the address space of the shadow, and clears parts of it. */
#include "guarded/shadow.h"

#include <errno.h>
#include <sys/mman.h>
#include <sys/param.h>
#include <sys/resource.h>
#include <unistd.h>
#include "platform/valgrind.h"

enum { SCAN_BYTES_MAX = 2 << 20 };

uintptr_t esi_address_end;
struct esi_high_memory esi_high_memory;

static __attribute__((noreturn)) void shadow_refuse(size_t bytes, int error)
{
    struct rlimit limit;
    const char *cause = "the kernel denies that: set vm.overcommit_memory to 0 or 1";
    if (getrlimit(RLIMIT_AS, &limit) == 0 && limit.rlim_cur != RLIM_INFINITY)
        cause = "`ulimit -v` allows less: limit the memory with a cgroup (MemoryMax=) instead";
    else if (error == EEXIST || error == EINVAL)
        cause = "these addresses are taken: run it without valgrind and without a sanitizer";
    esi_guarded_refuse("a guarded build reserves %zu GiB of address space, and %s, or use the plain build",
                       bytes >> 30, cause);
}

/* The kernel counts a mapping that grows down as a stack, and so not against `ulimit -d`. It never grows. */
static void *shadow_reserve(void *start, size_t bytes)
{
    const int flags = MAP_PRIVATE | MAP_ANONYMOUS | MAP_NORESERVE | MAP_FIXED_NOREPLACE;
    void *mapped = mmap(start, bytes, PROT_READ | PROT_WRITE, flags | MAP_GROWSDOWN, -1, 0);
    return mapped == MAP_FAILED ? mmap(start, bytes, PROT_READ | PROT_WRITE, flags, -1, 0) : mapped;
}

/* aarch64 has 39, 42, 47 or 48 bits, and valgrind gives its client 37. The first stack lies near the end. */
static uintptr_t shadow_find_address_end(void)
{
#if defined(__x86_64__)
    const bool is_memcheck = esi_valgrind_make_defined(&esi_address_end, sizeof esi_address_end);
    if (!esi_valgrind_is_running() || is_memcheck) /* it has its own malloc(), and the mapping must fail */
        return (uintptr_t)1 << 47;
#endif
    return (uintptr_t)1 << (64 - __builtin_clzl((uintptr_t)__builtin_frame_address(0)));
}

void esi_shadow_map(void)
{
    if (esi_address_end)
        return;
    const uintptr_t end = shadow_find_address_end();
    uint8_t *start = esi_shadow_of(0);
    const size_t bytes = end / ESI_GRANULE;
    const void *mapped = shadow_reserve(start, bytes);
    if (mapped != start)
        shadow_refuse(bytes, mapped == MAP_FAILED ? errno : EEXIST);
    /* Protect the shadow of the shadow, so that the check of a wild pointer into the shadow faults. */
    (void)mprotect(esi_shadow_of((uintptr_t)start), bytes / ESI_GRANULE, PROT_NONE);
    (void)madvise(start, bytes, MADV_DONTDUMP);   /* it only keeps a core file small */
    (void)madvise(start, bytes, MADV_NOHUGEPAGE); /* it only saves memory */
    esi_address_end = end;
    esi_high_memory.start = (uintptr_t)esi_shadow_of(end);
    esi_high_memory.bytes = end - (uintptr_t)getpagesize() - esi_high_memory.start;
}

typedef uint64_t shadow_vector __attribute__((vector_size(16), may_alias));
enum { LINE_VECTORS = 4, LINE_BYTES = LINE_VECTORS * sizeof(shadow_vector), GROUP_BYTES = 8 * LINE_BYTES };

/* `at` is aligned to a vector. */
static inline __attribute__((always_inline)) bool shadow_is_zero(const uint8_t *at, size_t bytes)
{
    const shadow_vector *vectors = (const shadow_vector *)(const void *)at;
    shadow_vector all = vectors[0];
#pragma GCC unroll 32
    for (size_t i = 1; i < bytes / sizeof all; i++)
        all |= vectors[i];
    return !(all[0] | all[1]);
}

/* For a part of one line. It reads all of that line, which is in the same page. */
static void shadow_zero_bytes(uint8_t *at, const uint8_t *end)
{
    if (at == end || shadow_is_zero(at - (uintptr_t)at % LINE_BYTES, LINE_BYTES))
        return;
    for (; at < end; at++)
        if (*at)
            *at = 0;
}

/* Writes no page that is 0. The poison of a stack lies at its top, so whole groups are skipped up to the first. */
static void shadow_zero(uint8_t *at, const uint8_t *end)
{
    const ptrdiff_t unaligned = MIN((ptrdiff_t)(-(uintptr_t)at % LINE_BYTES), end - at);
    shadow_zero_bytes(at, at + unaligned);
    at += unaligned;
    while (end - at >= GROUP_BYTES && shadow_is_zero(at, GROUP_BYTES))
        at += GROUP_BYTES;
    for (; end - at >= LINE_BYTES; at += LINE_BYTES) {
        if (!shadow_is_zero(at, LINE_BYTES))
            memset(at, 0, LINE_BYTES);
    }
    shadow_zero_bytes(at, end);
}

void esi_shadow_clear(uintptr_t low, uintptr_t high)
{
    if (high - low > SCAN_BYTES_MAX)
        esi_shadow_release(low, high);
    else
        shadow_zero(esi_shadow_of(low), esi_shadow_of(high));
}

void esi_shadow_release(uintptr_t low, uintptr_t high)
{
    const uintptr_t page = (uintptr_t)getpagesize();
    const int saved_errno = errno;
    uint8_t *start = esi_shadow_of(low), *end = esi_shadow_of(high);
    uint8_t *first_page = (uint8_t *)(((uintptr_t)start + page - 1) & ~(page - 1));
    uint8_t *last_page = (uint8_t *)((uintptr_t)end & ~(page - 1));
    if (first_page < last_page && madvise(first_page, (size_t)(last_page - first_page), MADV_DONTNEED) == 0) {
        shadow_zero(start, first_page);
        start = last_page;
    }
    shadow_zero(start, end);
    errno = saved_errno;
}
