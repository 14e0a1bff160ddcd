/* guarded/shadow.c - reserves the address space of the shadow, and clears parts of it. */
#include "guarded/shadow.h"

#include <errno.h>
#include <sys/mman.h>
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

static void shadow_zero(uint8_t *at, const uint8_t *end)
{
    typedef uint64_t pair __attribute__((vector_size(16), aligned(1), may_alias));
    for (; end - at >= 4 * (ptrdiff_t)sizeof(pair); at += 4 * sizeof(pair)) {
        const pair *pairs = (const pair *)at;
        const pair all = pairs[0] | pairs[1] | pairs[2] | pairs[3];
        if (all[0] | all[1])
            memset(at, 0, 4 * sizeof(pair));
    }
    for (; at < end; at++)
        if (*at)
            *at = 0;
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
