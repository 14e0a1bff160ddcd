/* platform/stack_guard.c - guards by MADV_GUARD_INSTALL, or by mprotect where the kernel is older than 6.13.
 *
 * A guard by madvise is stored in the page tables and leaves the mapping in one piece. A guard by mprotect is
 * a mapping of its own and splits off another one. The whole OS process has vm.max_map_count mappings,
 * including those of malloc and the libraries, so this module stops before it uses them all. */
#include "platform/stack_guard.h"

#include <errno.h>
#include <pthread.h>
#include <stdatomic.h>
#include <stdio.h>
#include <sys/mman.h>
#include <unistd.h>
#include "base/unmap.h"
#include "platform/advise.h"
#include "platform/stack.h"

#ifndef MADV_GUARD_INSTALL
#define MADV_GUARD_INSTALL 102
#define MADV_GUARD_REMOVE  103
#endif
#ifndef MADV_POPULATE_READ
#define MADV_POPULATE_READ 22
#endif

#define MAPPINGS_FOR_OTHERS 4096

static pthread_once_t probed = PTHREAD_ONCE_INIT;
/* relaxed everywhere below: written under `probed` or while no stack is open, and counts need no order. */
static _Atomic int kind;
static _Atomic size_t guard_limit;
static _Atomic size_t guard_count; /* current guards by mprotect */

long esi_kernel_mappings_max(void)
{
    long mappings = -1;
    FILE *file = fopen("/proc/sys/vm/max_map_count", "re");
    if (!file)
        return -1;
    if (fscanf(file, "%ld", &mappings) != 1)
        mappings = -1;
    (void)fclose(file); /* was only read */
    return mappings;
}

static size_t limit_from_kernel(void)
{
    long mappings = esi_kernel_mappings_max();
    if (mappings < 0)
        mappings = 65530; /* the kernel's own default */
    /* Each guard costs two mappings: itself, and the stack that it separates from its neighbour. */
    size_t others = mappings > 4 * MAPPINGS_FOR_OTHERS ? MAPPINGS_FOR_OTHERS : (size_t)mappings / 4;
    return ((size_t)mappings - others) / 2;
}

/* qemu-user accepts the advice and does nothing. So the kernel is asked to read the page, which must fail. */
static bool guard_by_advice_works(void *page, size_t bytes)
{
    if (madvise(page, bytes, MADV_GUARD_INSTALL) != 0)
        return false;
    return madvise(page, bytes, MADV_POPULATE_READ) != 0 && errno == EFAULT;
}

static void probe(void)
{
    size_t page = (size_t)sysconf(_SC_PAGESIZE);
    int found = ESI_GUARD_MPROTECT;
    void *memory = mmap(NULL, page, PROT_READ | PROT_WRITE, MAP_PRIVATE | MAP_ANONYMOUS, -1, 0);
    if (memory != MAP_FAILED) {
        if (guard_by_advice_works(memory, page))
            found = ESI_GUARD_MADVISE;
        esi_unmap(memory, page);
    }
    atomic_store_explicit(&guard_limit, limit_from_kernel(), memory_order_relaxed);
    atomic_store_explicit(&kind, found, memory_order_relaxed);
}

enum esi_guard_kind esi_stack_guard_kind(void)
{
    pthread_once(&probed, probe);
    return (enum esi_guard_kind)atomic_load_explicit(&kind, memory_order_relaxed);
}

void esi_stack_guard_counts(size_t *used, size_t *limit)
{
    pthread_once(&probed, probe);
    *used = atomic_load_explicit(&guard_count, memory_order_relaxed);
    *limit = atomic_load_explicit(&guard_limit, memory_order_relaxed);
}

void esi_stack_guard_use(enum esi_guard_kind wanted, size_t limit_count)
{
    pthread_once(&probed, probe);
    atomic_store_explicit(&kind, (int)wanted, memory_order_relaxed);
    atomic_store_explicit(&guard_limit, limit_count ? limit_count : limit_from_kernel(),
                          memory_order_relaxed);
}

static es_err install_by_mprotect(char *low, size_t bytes)
{
    size_t before = atomic_fetch_add_explicit(&guard_count, 1, memory_order_relaxed);
    if (before < atomic_load_explicit(&guard_limit, memory_order_relaxed)) {
        if (mprotect(low, bytes, PROT_NONE) == 0)
            return ES_OK;
    }
    atomic_fetch_sub_explicit(&guard_count, 1, memory_order_relaxed);
    return ES_ELIMIT;
}

es_err esi_guard_install(char *low, size_t bytes, bool *costs_mapping)
{
    /* madvise fails if there is no memory for page tables, and if the program has locked its memory. */
    *costs_mapping =
        esi_stack_guard_kind() == ESI_GUARD_MPROTECT || madvise(low, bytes, MADV_GUARD_INSTALL) != 0;
    return *costs_mapping ? install_by_mprotect(low, bytes) : ES_OK;
}

bool esi_guard_may_batch(void)
{
    return esi_stack_guard_kind() == ESI_GUARD_MADVISE && esi_advise_may_work();
}

bool esi_guard_install_batch(const struct iovec *ranges, size_t count)
{
    return esi_guard_may_batch() && esi_advise_ranges(ranges, count, MADV_GUARD_INSTALL);
}

bool esi_guard_open(char *low, size_t bytes, enum esi_guard_kind made_by)
{
    if (made_by == ESI_GUARD_MPROTECT)
        return mprotect(low, bytes, PROT_READ | PROT_WRITE) == 0;
    return madvise(low, bytes, MADV_GUARD_REMOVE) == 0;
}

void esi_guard_close(char *low, size_t bytes, enum esi_guard_kind made_by)
{
    /* The advice fails if the program has locked its memory. The rest of the guard still holds then. */
    if (made_by == ESI_GUARD_MADVISE) {
        (void)madvise(low, bytes, MADV_GUARD_INSTALL); /* see above */
        return;
    }
    (void)madvise(low, bytes, MADV_DONTNEED); /* see above */
    (void)mprotect(low, bytes, PROT_NONE);    /* only moves the border between two mappings */
}

void esi_guard_forget(size_t count)
{
    atomic_fetch_sub_explicit(&guard_count, count, memory_order_relaxed);
}
