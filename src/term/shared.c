/* shared.c - bytes that many terms share, with a reference count.
 *
 *   at the same time   ref   unref   read
 *   ref, unref, read   yes   yes     yes     (each caller holds a reference)
 *
 * I1  The count is the number of references. A thread that holds one may read the bytes and add references.
 * I2  The bytes do not change after esi_shared_seal(). */
#include "term/copy.h"

#include <stdatomic.h>
#include <stdlib.h>
#include "base/alloc.h"
#include "base/assert.h"
#include "term/spare.h"

struct esi_shared {
    _Atomic uint64_t count;
    size_t size, room; /* room: of the whole memory */
    uint64_t checksum;
    uint8_t bytes[];
};

/* All cores would write `live` for each long binary. So it counts only after a test has asked for it. relaxed,
 * both: they publish no other data. */
static _Atomic int64_t live;
static _Atomic bool is_counted;

static void shared_count(int64_t change)
{
    if (atomic_load_explicit(&is_counted, memory_order_relaxed))
        atomic_fetch_add_explicit(&live, change, memory_order_relaxed);
}

static uint64_t checksum_of(uint64_t sum, const uint8_t *bytes, size_t size)
{
    uint64_t word;
    size_t i = 0;
    for (; i + sizeof word <= size; i += sizeof word) {
        memcpy(&word, bytes + i, sizeof word);
        sum = (sum ^ word) * 1099511628211u;
        sum ^= sum >> 29;
    }
    for (; i < size; i++)
        sum = (sum ^ bytes[i]) * 1099511628211u;
    return sum;
}

/* Of long ones only the start and the end: all of it would take longer than the copies of a connection. */
static uint64_t checksum(const struct esi_shared *shared)
{
    enum { ENDS = ESI_CHECK_IS_ON ? 2048 : 32 };
    uint64_t sum = 14695981039346656037u;
    if (shared->size <= (size_t)2 * ENDS)
        return checksum_of(sum, shared->bytes, shared->size);
    sum = checksum_of(sum, shared->bytes, ENDS);
    return checksum_of(sum, shared->bytes + shared->size - ENDS, ENDS);
}

struct esi_shared *esi_shared_new(size_t size)
{
    size_t room = sizeof(struct esi_shared) + size;
    if (room < size)
        return NULL;
    struct esi_shared *shared = esi_spare_take(room, &room);
    if (shared == NULL)
        shared = esi_alloc(room);
    if (shared == NULL)
        return NULL;
    shared->room = room;
    atomic_init(&shared->count, 1);
    shared->size = size;
    shared->checksum = 0;
    shared_count(1);
    return shared;
}

uint8_t *esi_shared_bytes(struct esi_shared *shared)
{
    return shared->bytes;
}

size_t esi_shared_size(const struct esi_shared *shared)
{
    return shared->size;
}

void esi_shared_cut(struct esi_shared *shared, size_t size)
{
    esi_assert(size <= shared->size);
    shared->size = size;
}

void esi_shared_seal(struct esi_shared *shared)
{
#ifndef NDEBUG
    shared->checksum = checksum(shared);
#else
    (void)checksum;
    (void)shared;
#endif
}

void esi_shared_ref(struct esi_shared *shared)
{
    /* relaxed: the caller holds a reference, so the object exists and stays. */
    atomic_fetch_add_explicit(&shared->count, 1, memory_order_relaxed);
}

void esi_shared_unref(struct esi_shared *shared)
{
    /* release: the reads of this thread come before. acquire, for the last release: comes after the reads of
     * all other threads, whose decrements are in the release sequence of this one. */
    if (atomic_fetch_sub_explicit(&shared->count, 1, memory_order_acq_rel) != 1)
        return;
#ifndef NDEBUG
    /* 0: the bytes were given up before they were complete */
    esi_assert(shared->checksum == 0 || shared->checksum == checksum(shared));
#endif
    if (!esi_spare_put(shared, shared->room))
        esi_free(shared);
    shared_count(-1);
}

int64_t esi_shared_live(void)
{
    atomic_store_explicit(&is_counted, true, memory_order_relaxed);
    return atomic_load_explicit(&live, memory_order_relaxed);
}

es_term esi_shared_box(uint64_t *to, struct esi_shared *shared, const uint8_t *bytes, uint64_t bit_count,
                       struct esi_offheap **chain)
{
    struct esi_offheap *box = (struct esi_offheap *)(void *)to;
    es_term term = {esi_word_of_box(to)};
    box->header = ESI_HEADER(ESI_BIN_SHARED, 0);
    box->bit_count = bit_count;
    box->bytes = bytes;
    box->shared = shared;
    box->next = *chain;
    *chain = box;
    return term;
}

size_t esi_offheap_bytes(const struct esi_offheap *chain, const struct esi_offheap *before)
{
    size_t bytes = 0;
    for (; chain != before; chain = chain->next)
        bytes += (size_t)((chain->bit_count + 7) / 8);
    return bytes;
}

/* relaxed: the chain keeps its own reference, so no count reaches 0. */
void esi_offheap_add_references(const struct esi_offheap *chain, int64_t count)
{
    for (; chain && count != 0; chain = chain->next)
        atomic_fetch_add_explicit(&chain->shared->count, (uint64_t)count, memory_order_relaxed);
}

void esi_offheap_release_until(struct esi_offheap **chain, const struct esi_offheap *before)
{
    while (*chain != before) {
        struct esi_offheap *box = *chain;
        *chain = box->next;
        esi_shared_unref(box->shared);
    }
}

void esi_offheap_release(struct esi_offheap *chain)
{
    esi_offheap_release_until(&chain, NULL);
}

es_err es_shared_bin_make(const void *bytes, size_t size, es_shared_bin *out)
{
    struct esi_shared *shared = esi_shared_new(size);
    if (shared == NULL)
        return ES_ENOMEM;
    if (size > 0)
        memcpy(shared->bytes, bytes, size);
    esi_shared_seal(shared);
    out->shared = shared;
    return ES_OK;
}

void es_shared_bin_release(es_shared_bin bin)
{
    if (bin.shared != NULL)
        esi_shared_unref(bin.shared);
}

es_bin es_shared_bin_bytes(es_shared_bin bin)
{
    return es_bytes(bin.shared->bytes, bin.shared->size);
}
