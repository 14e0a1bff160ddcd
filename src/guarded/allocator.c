/* guarded/allocator.c - defines malloc(), free() and the related functions for the whole OS process. */
#include "guarded/allocator.h"

#include <dlfcn.h>
#include <errno.h>
#include <malloc.h>
#include <stdlib.h>
#include <unistd.h>
#include "guarded/access.h"
#include "guarded/counting.h"
#include "guarded/violation.h"
#include "guarded/owner.h"

/* ---- blocks without an owner ---- */

/* The block comes first, so that an impossible size fails as it does without a memory limit. */
ESI_CHECK_INLINE void *malloc_counted(const struct esi_heap_request *request)
{
    void *block = esi_heap_alloc(request);
    if (!block || !request->site.process || esi_counting_begin(block))
        return block;
    esi_counting_end(block);
    esi_heap_free(block, &request->site);
    esi_runtime.exit_over_limit();
}

/* ---- for a process with .owns_allocations ---- */

/* About the red zones of a small block. The limit is checked against the exact figure. */
enum { OVERHEAD_BYTES = 128 };

/* False, with errno: the memory limit refuses `size` more. An impossible size fails in the heap. */
ESI_CHECK_INLINE bool malloc_admit(struct esi_allocations *owner, size_t size, bool may_end)
{
    if (size >> ESI_HEAP_SIZE_BITS)
        return true;
    owner->admitted_bytes -= (int64_t)size + OVERHEAD_BYTES;
    if (owner->admitted_bytes >= 0 || esi_runtime.admit(size, may_end))
        return true;
    errno = ENOMEM;
    return false;
}

ESI_CHECK_CODE void *esi_malloc_owned(struct esi_allocations *owner, size_t size)
{
    struct esi_heap_request request = {.size = size};
    esi_runtime.find_site(__builtin_frame_address(0), &request.site);
    malloc_admit(owner, size, true);
    return esi_owner_alloc(owner, &request);
}

/* The caller may be the program, or code that allocates for itself. */
static ESI_CHECK_CODE __attribute__((noinline)) void *
malloc_in_owner(struct esi_allocations *owner, const void *frame, struct esi_heap_request *request)
{
    if (!esi_runtime.owner(frame, ESI_OWNED_BLOCK)) {
        request->has_links = owner->is_opening;
        return owner->is_opening ? esi_heap_alloc(request) : malloc_counted(request);
    }
    malloc_admit(owner, request->size, true);
    return esi_owner_alloc(owner, request);
}

/* ---- new blocks ---- */

/* Inline, so that the search for the site begins at the program's call. */
ESI_CHECK_INLINE void *malloc_as(struct esi_heap_request request)
{
    const void *frame = __builtin_frame_address(0);
    struct esi_allocations *owner = esi_runtime.find_site(frame, &request.site);
    return owner ? malloc_in_owner(owner, frame, &request) : malloc_counted(&request);
}

void *esi_malloc_for_runtime(size_t bytes, bool is_zeroed)
{
    struct esi_heap_request request = {.size = bytes, .is_zeroed = is_zeroed, .kind = ESI_KIND_RUNTIME};
    esi_runtime.find_site(__builtin_frame_address(0), &request.site);
    return esi_heap_alloc(&request);
}

ESI_EXPORTED ESI_CHECK_CODE void *malloc(size_t size)
{
    return malloc_as((struct esi_heap_request){.size = size});
}

ESI_EXPORTED ESI_CHECK_CODE void *calloc(size_t count, size_t size)
{
    return malloc_as((struct esi_heap_request){.size = esi_access_bytes(count, size), .is_zeroed = true});
}

/* ---- aligned blocks ---- */

/* As glibc's, it rounds the alignment up to a power of two. */
ESI_EXPORTED ESI_CHECK_CODE void *memalign(size_t alignment, size_t size)
{
    size_t power = 1;
    while (power < alignment && power <= SIZE_MAX / 2)
        power *= 2;
    return malloc_as((struct esi_heap_request){.size = size, .alignment = power});
}

ESI_EXPORTED ESI_CHECK_CODE void *aligned_alloc(size_t alignment, size_t size)
{
    return memalign(alignment, size);
}

ESI_EXPORTED ESI_CHECK_CODE int posix_memalign(void **out, size_t alignment, size_t size)
{
    if (alignment < sizeof *out || (alignment & (alignment - 1)) != 0)
        return EINVAL;
    void *block = memalign(alignment, size);
    if (!block)
        return ENOMEM;
    *out = block;
    return 0;
}

ESI_EXPORTED ESI_CHECK_CODE void *valloc(size_t size)
{
    return memalign((size_t)getpagesize(), size);
}

ESI_EXPORTED ESI_CHECK_CODE void *pvalloc(size_t size)
{
    const size_t page = (size_t)getpagesize();
    return memalign(page, esi_access_bytes(size / page + (size % page != 0), page));
}

/* ---- functions that get a block ---- */

static ESI_CHECK_CODE __attribute__((noinline, noreturn)) void free_fail(const char *function,
                                                                         const void *block)
{
    struct esi_violation violation;
    esi_violation_of_free(function, (uintptr_t)block, &violation);
    esi_runtime.fail(&violation);
}

/* May the caller free a block that is freed already? Only if an exit has released it, which the caller cannot know. */
static ESI_CHECK_CODE __attribute__((noinline)) bool free_is_tolerated(const void *block)
{
    const struct esi_call_site *allocated = esi_heap_released_site(block);
    return allocated && esi_runtime.tolerate_free(allocated);
}

ESI_CHECK_INLINE void free_for(const char *function, void *block, const struct esi_call_site *site)
{
    if (!esi_heap_is_block(block))
        free_fail(function, block);
    esi_counting_end(block);
    const bool was_live =
        esi_heap_has_links(block) ? esi_owner_free(block, site) : esi_heap_free(block, site);
    if (!was_live && !free_is_tolerated(block))
        free_fail(function, block);
}

ESI_EXPORTED ESI_CHECK_CODE void free(void *block)
{
    struct esi_call_site site;
    if (!block)
        return;
    esi_heap_prefetch(block);
    esi_runtime.find_site(__builtin_frame_address(0), &site);
    free_for("free", block, &site);
}

static ESI_CHECK_CODE __attribute__((noinline)) void *realloc_freed(const void *block,
                                                                    const struct esi_heap_request *request)
{
    if (!esi_heap_is_block(block) || !free_is_tolerated(block))
        free_fail("realloc", block);
    const size_t old_size = esi_heap_size(block);
    void *copy = request->size > 0 ? esi_heap_alloc(request) : NULL;
    if (copy)
        memcpy(copy, block, request->size < old_size ? request->size : old_size);
    return copy;
}

/* Changes the size of a live block, which moves whenever that is cheap, so that a use of the old address is found. */
ESI_CHECK_INLINE void *realloc_live(void *block, struct esi_heap_request *request)
{
    const size_t size = request->size, old_size = esi_heap_size(block);
    const bool has_links = esi_heap_has_links(block);
    if (has_links ? esi_owner_resize(block, size) : esi_heap_resize(block, size))
        return block;
    void *moved = NULL;
    if (size > 0) { /* as in glibc, 0 frees the block */
        moved = has_links ? esi_owner_alloc_beside(block, request) : esi_heap_alloc(request);
        if (!moved)
            return NULL;
        memcpy(moved, block, size < old_size ? size : old_size);
    }
    free_for("realloc", block, &request->site);
    return moved;
}

/* The same for a block that counts for a process. If that is another one, the block is shared, and counts for none
 * from now on. Over its limit the caller is doomed, but gets the result: other code may point to the old block. */
static ESI_CHECK_CODE __attribute__((noinline)) void *realloc_counted(void *block,
                                                                      struct esi_heap_request *request)
{
    const bool is_own = esi_counted_process(block) == request->site.process;
    esi_counting_end(block);
    void *result = realloc_live(block, request);
    void *live = result || request->size == 0 ? result : block;
    if (is_own && live)
        esi_counting_begin(live);
    return result;
}

ESI_EXPORTED ESI_CHECK_CODE void *realloc(void *block, size_t size)
{
    struct esi_heap_request request = {.size = size};
    const void *frame = __builtin_frame_address(0);
    if (block)
        esi_heap_prefetch(block);
    struct esi_allocations *owner = esi_runtime.find_site(frame, &request.site);
    if (!block)
        return owner ? malloc_in_owner(owner, frame, &request) : malloc_counted(&request);
    if (!esi_heap_is_block(block) || esi_heap_is_freed(block))
        return realloc_freed(block, &request);
    if (esi_counted_process(block))
        return realloc_counted(block, &request);
    const size_t old_size = esi_heap_size(block);
    /* libc or another library may hold a lock here, so the limit ends only a process whose own code has called. */
    const bool is_limited = owner && size > old_size && esi_owner_has(owner, block);
    if (is_limited &&
        !malloc_admit(owner, size - old_size, esi_runtime.owner(frame, ESI_OWNED_BLOCK) != NULL))
        return NULL;
    return realloc_live(block, &request);
}

ESI_EXPORTED ESI_CHECK_CODE void *reallocarray(void *block, size_t count, size_t size)
{
    return realloc(block, esi_access_bytes(count, size));
}

ESI_EXPORTED size_t malloc_usable_size(void *block)
{
    return esi_heap_is_block(block) ? esi_heap_size(block) : 0;
}

/* ---- other allocators ---- */

static const char *module_name_of(const void *address)
{
    Dl_info info;
    return dladdr(address, &info) && info.dli_fname[0] ? info.dli_fname : "the program";
}

/* A block shows whose malloc() comes first. Its address would not: that may be a stub in the program. */
void esi_malloc_start(void)
{
    void *(*first)(size_t) = (void *(*)(size_t))dlsym(RTLD_DEFAULT, "malloc");
    const void *other = dlsym(RTLD_NEXT, "malloc");
    void *block = first(1);
    if (!esi_heap_is_block(block))
        other = (const void *)first;
    if (other && other != dlsym(RTLD_DEFAULT, "__libc_malloc"))
        esi_guarded_refuse(
            "a guarded build needs its own malloc(), and %s has another: leave that allocator out, or "
            "use the plain build",
            module_name_of(other));
    if (!esi_heap_is_block(block))
        esi_guarded_refuse(
            "a guarded build needs its own malloc(), and libc's comes first: link the program itself "
            "with $(pkg-config --libs engset-guarded), before any -lc");
    free(block);
}
