/* guarded/heap.c - lays out blocks with their red zones, and keeps their shadow.
 *
 *     glibc's size | padding | links, if any | header | the block | trailer | spare bytes
 *     left red zone                                   |           | right red zone
 *
 * The trailer is written when the block is freed. So code without checks damages nothing if it overruns a block a
 * little, or writes to a freed one.
 *
 * I1  The distance from glibc's block to ours is a power of two, so the header keeps only its logarithm.
 * I2  The capacity follows from the size, and has space for the trailer. So a block changes its size in place
 *     only if its capacity stays.
 * I3  A block goes from LIVE through FREEING to FREED or RELEASED, once. Only the thread that has set FREEING
 *     writes the trailer. So of two frees at the same time, one is reported.
 * I4  glibc gets a block back only from the quarantine, under the lock of a shard, and with a cleared shadow.
 *     So a search that holds all these locks reads no header that is gone.
 *
 * No assertion tests a header or a trailer: code without checks may have overwritten it. */
#include "guarded/heap.h"

#include <errno.h>
#include <stdatomic.h>
#include <sys/mman.h>
#include <unistd.h>
#include "base/assert.h"
#include "guarded/quarantine.h"

void *esi_libc_calloc(size_t count, size_t bytes) __asm__("__libc_calloc");
void *esi_libc_memalign(size_t alignment, size_t bytes) __asm__("__libc_memalign");

enum {
    SIZE_BITS = ESI_HEAP_SIZE_BITS,
    SMALL_BYTES = 256,
    LARGE_BYTES = 256 << 10, /* such a block gives its pages back when it is freed */
    RIGHT_BYTES_MAX = 2048,
    POISONED_BYTES_MAX = 4 << 20, /* of a freed block */
    FILL_BYTE = 0xbe,             /* eight of them are no valid pointer */
    GLIBC_HEADER_BYTES = sizeof(size_t),
};

#define SIZE_MASK ((UINT64_C(1) << SIZE_BITS) - 1)

enum state { STATE_LIVE, STATE_FREEING, STATE_FREED, STATE_RELEASED };

struct header {
    struct esi_call_site allocated;
    uint64_t size : SIZE_BITS;
    uint64_t has_links : 1;
    uint64_t left_log2 : 6; /* the distance from glibc's block to ours */
    uint64_t kind : 2;
    _Atomic(uint8_t) state;
};
_Static_assert(sizeof(struct header) == ESI_HEAP_HEADER_BYTES,
               "a power of two, and a multiple of the alignment");
_Static_assert(ESI_HEAP_LINKS_BYTES == ESI_HEAP_HEADER_BYTES, "I1: their sum is a power of two");

struct trailer {
    struct esi_quarantined entry;
    struct esi_call_site freed;
};

/* ---- the layout ---- */

static struct header *header_of(const void *block)
{
    return (struct header *)(uintptr_t)block - 1;
}

static struct trailer *trailer_of(uintptr_t start, size_t size)
{
    return (struct trailer *)esi_granule_up(start + size);
}

/* The bytes from a block's start to the end of glibc's, which has 8 more than a multiple of 16. All but small sizes
 * are rounded up by at most an eighth, so that a block that grows seldom moves. */
static size_t capacity_of(size_t size)
{
    const size_t step = size <= SMALL_BYTES ? ESI_GRANULE : (size_t)1 << (63 - __builtin_clzl(size) - 3);
    return (((size + step - 1) & ~(step - 1)) + sizeof(struct trailer)) | ESI_GRANULE;
}

static uintptr_t right_zone_end(uintptr_t start, size_t size)
{
    const size_t capacity = capacity_of(size), most = esi_granule_up(size) + RIGHT_BYTES_MAX;
    return start + (capacity < most ? capacity : most);
}

static size_t poisoned_bytes(size_t size)
{
    return size < POISONED_BYTES_MAX ? esi_granule_up(size) : POISONED_BYTES_MAX;
}

/* The memory that a block holds in the quarantine. */
static size_t cost_of(const struct header *header)
{
    const size_t size = header->size, left = (size_t)1 << header->left_log2;
    return left + (size < LARGE_BYTES ? capacity_of(size) : poisoned_bytes(size) / ESI_GRANULE);
}

/* ---- the life of a block ---- */

static void *heap_take(const struct esi_heap_request *request, size_t bytes)
{
    if (request->alignment > ESI_HEAP_ALIGNMENT) {
        esi_assert((request->alignment & (request->alignment - 1)) == 0); /* I1 */
        esi_assert(!request->is_zeroed);
        return esi_libc_memalign(request->alignment, bytes);
    }
    if (request->is_zeroed || request->size >= LARGE_BYTES) /* calloc() touches no new page */
        return esi_libc_calloc(1, bytes);
    return esi_libc_malloc(bytes);
}

/* A new block of the program shows no old contents. The runtime writes its own blocks whole. */
static void heap_fill(const struct esi_heap_request *request, void *block)
{
    const bool is_large = request->size >= LARGE_BYTES;
    const bool is_zeroed = request->alignment <= ESI_HEAP_ALIGNMENT && (request->is_zeroed || is_large);
    if (!is_zeroed && request->kind == ESI_KIND_MALLOC)
        memset(block, is_large ? 0 : FILL_BYTE, request->size);
}

void *esi_heap_alloc(const struct esi_heap_request *request)
{
    const size_t size = request->size;
    const size_t ours = sizeof(struct header) + (request->has_links ? ESI_HEAP_LINKS_BYTES : 0);
    const size_t left = request->alignment > ours ? request->alignment : ours;
    if (__builtin_expect(!esi_address_end, 0))
        esi_shadow_map();
    if ((size | left) >> SIZE_BITS) {
        errno = ENOMEM;
        return NULL;
    }
    const uintptr_t base = (uintptr_t)heap_take(request, left + capacity_of(size));
    if (!base)
        return NULL;
    const uintptr_t start = base + left;
    *header_of((void *)start) = (struct header){.allocated = request->site,
                                                .size = size & SIZE_MASK,
                                                .has_links = request->has_links,
                                                .left_log2 = __builtin_ctzl(left) & 63,
                                                .kind = request->kind & 3};
    heap_fill(request, (void *)start);
    if (request->has_links)
        memset((void *)(start - ours), 0, ESI_HEAP_LINKS_BYTES);
    atomic_thread_fence(memory_order_release); /* esi_heap_find() reads the shadow, and then the header */
    esi_shadow_set(base - GLIBC_HEADER_BYTES, start, ESI_POISON_HEAP_LEFT);
    esi_shadow_set_behind(start + size, right_zone_end(start, size), ESI_POISON_HEAP_RIGHT);
    return (void *)start;
}

static size_t heap_give_back(void *block)
{
    const struct header *header = header_of(block);
    const uintptr_t start = (uintptr_t)block, base = start - ((size_t)1 << header->left_log2);
    const size_t size = header->size, cost = cost_of(header);
    if (size < LARGE_BYTES) {
        esi_shadow_set(base - GLIBC_HEADER_BYTES, right_zone_end(start, size), 0);
    } else {
        esi_shadow_release(base - GLIBC_HEADER_BYTES, right_zone_end(start, size));
    }
    esi_libc_free((void *)base);
    return cost;
}

static void heap_drop_pages(uintptr_t start, size_t size)
{
    const uintptr_t page = (uintptr_t)getpagesize();
    const uintptr_t low = (start + page - 1) & ~(page - 1), high = (start + size) & ~(page - 1);
    const int saved_errno = errno;
    (void)madvise((void *)low, high - low, MADV_DONTNEED); /* locked pages stay */
    errno = saved_errno;
}

static inline bool heap_free_as(void *block, const struct esi_call_site *site, enum state final)
{
    struct header *header = header_of(block);
    const size_t size = header->size,
                 cost = cost_of(header); /* a read behind the exchange would wait for it */
    const bool is_message = header->kind != ESI_KIND_MALLOC;
    uint8_t state = STATE_LIVE;
    /* relaxed: it only chooses one of two that free at once. */
    if (!atomic_compare_exchange_strong_explicit(&header->state, &state, STATE_FREEING, memory_order_relaxed,
                                                 memory_order_relaxed))
        return false;
    const uintptr_t start = (uintptr_t)block;
    struct trailer *trailer = trailer_of(start, size);
    *trailer = (struct trailer){.entry.block = block, .freed = *site};
    /* release: pairs with the acquire in heap_read(), which then reads the trailer. */
    atomic_store_explicit(&header->state, final, memory_order_release);
    esi_shadow_set(start, start + poisoned_bytes(size), ESI_POISON_FREED);
    if (size >= LARGE_BYTES)
        heap_drop_pages(start, size);
    esi_quarantine_add(&trailer->entry, cost, is_message, heap_give_back);
    return true;
}

bool esi_heap_free(void *block, const struct esi_call_site *site)
{
    return heap_free_as(block, site, STATE_FREED);
}

void esi_heap_release(void *block, uint64_t process)
{
    heap_free_as(block, &(struct esi_call_site){.process = process}, STATE_RELEASED);
}

bool esi_heap_resize(void *block, size_t size)
{
    struct header *header = header_of(block);
    const uintptr_t start = (uintptr_t)block;
    const size_t old_size = header->size;
    if (size <= SMALL_BYTES || size >> SIZE_BITS || capacity_of(size) != capacity_of(old_size))
        return false;
    esi_shadow_set((start + old_size) & ~(uintptr_t)(ESI_GRANULE - 1), right_zone_end(start, old_size), 0);
    if (size > old_size)
        memset((char *)block + old_size, FILL_BYTE, size - old_size);
    esi_assert(esi_granule_up(size) + sizeof(struct trailer) <= capacity_of(size)); /* I2 */
    header->size = size & SIZE_MASK;
    esi_shadow_set_behind(start + size, right_zone_end(start, size), ESI_POISON_HEAP_RIGHT);
    return true;
}

bool esi_heap_is_freed(const void *block)
{
    return atomic_load_explicit(&header_of(block)->state, memory_order_relaxed) != STATE_LIVE;
}

bool esi_heap_has_links(const void *block)
{
    return header_of(block)->has_links;
}

size_t esi_heap_footprint(const void *block)
{
    return ((size_t)1 << header_of(block)->left_log2) + capacity_of(header_of(block)->size);
}

size_t esi_heap_size(const void *block)
{
    return header_of(block)->size;
}

void esi_heap_set_kind(void *block, enum esi_block_kind kind)
{
    header_of(block)->kind = kind & 3;
    if (kind == ESI_KIND_OWNED)
        esi_shadow_set((uintptr_t)block, (uintptr_t)block + ESI_OWNED_HEADER_BYTES,
                       ESI_POISON_MESSAGE_HEADER);
}

/* ---- finding a block ---- */

static bool is_left_zone(uintptr_t address)
{
    return esi_shadow_reach(address) && *esi_shadow_of(address) == ESI_POISON_HEAP_LEFT;
}

/* Returns the start of the block whose left red zone holds `address` or is the next one below it; 0: none is near. */
static uintptr_t heap_search_start(uintptr_t address)
{
    const size_t near_bytes = 1 << 20, far_bytes = (size_t)1 << 30;
    uintptr_t at = address & ~(uintptr_t)(ESI_GRANULE - 1);
    const size_t limit = *esi_shadow_of(at) ? far_bytes : near_bytes;
    for (; !is_left_zone(at); at -= ESI_GRANULE)
        if (address - at > limit || !esi_shadow_reach(at))
            return 0;
    while (is_left_zone(at))
        at += ESI_GRANULE;
    return at;
}

static void heap_read(uintptr_t start, struct esi_heap_block *out)
{
    const struct header *header = header_of((void *)start);
    const size_t hidden = header->kind >= ESI_KIND_OWNED ? ESI_OWNED_HEADER_BYTES : 0;
    const enum state state = atomic_load_explicit(&header->state, memory_order_acquire);
    *out = (struct esi_heap_block){.start = start + hidden,
                                   .size = (size_t)header->size - hidden,
                                   .kind = header->kind,
                                   .is_freed = state != STATE_LIVE,
                                   .is_released = state == STATE_RELEASED,
                                   .allocated = header->allocated};
    if (state == STATE_FREED || state == STATE_RELEASED)
        out->freed = trailer_of(start, header->size)->freed;
}

bool esi_heap_find(uintptr_t address, struct esi_heap_block *out)
{
    if (!esi_shadow_reach(address))
        return false;
    esi_quarantine_lock_all();
    const uintptr_t start = heap_search_start(address);
    atomic_thread_fence(memory_order_acquire); /* pairs with the fence in esi_heap_alloc() */
    const bool is_found = start && address < right_zone_end(start, esi_heap_size((void *)start));
    if (is_found)
        heap_read(start, out);
    esi_quarantine_unlock_all();
    return is_found;
}
