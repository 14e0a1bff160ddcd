/* hash.c - keeps the entries of one shard of a set, by extendible hashing.
 *
 * Only a segment of depth 0 has fewer than 2^BITS_MAX slots. */
#include "table/hash.h"

#include "base/assert.h"
#include "proc/mailbox/message.h"

enum { BITS_MIN = 2, BITS_MAX = 8, DENSE_DEPTH = 3, MERGED_COUNT_MAX = (1 << BITS_MAX) / 4 };
enum { PREFETCH_SLOTS = 16, CACHE_LINE_BYTES = 64 };

/* ---- segments ---- */

static size_t segment_bytes(const struct esi_hash_segment *segment)
{
    return sizeof(struct esi_hash_slot) << segment->bits;
}

/* A set that fits the cache stays sparse: there a further probe is a large part of a lookup. */
static size_t segment_count_max(const struct esi_hash_segment *segment)
{
    return esi_hash_capacity(segment) * (segment->depth < DENSE_DEPTH ? 3 : 6) / 8;
}

static bool segment_init(struct esi_hash_segment *segment, unsigned depth, unsigned bits, int64_t *bytes)
{
    *segment = (struct esi_hash_segment){.depth = (uint8_t)depth,
                                         .bits = (uint8_t)bits,
                                         .shift = (uint8_t)(64 - ESI_SHARD_BITS - depth - bits),
                                         .mask = (uint8_t)((1 << bits) - 1)};
    segment->slots = esi_block_alloc_zeroed(segment_bytes(segment));
    if (segment->slots)
        *bytes += (int64_t)segment_bytes(segment);
    return segment->slots;
}

static void segment_fini(const struct esi_hash_segment *segment, int64_t *bytes)
{
    *bytes -= (int64_t)segment_bytes(segment);
    esi_block_free(segment->slots, segment_bytes(segment));
}

static inline struct esi_hash_slot *segment_add(struct esi_hash_segment *segment, uint64_t hash)
{
    size_t i = esi_hash_home(segment, hash);
    while (segment->slots[i].word)
        i = (i + 1) & (esi_hash_capacity(segment) - 1);
    segment->count++;
    return &segment->slots[i];
}

/* Moves each slot to `low` or `high`, by the next bit of its hash, and frees `from`. */
static void segment_move(const struct esi_hash_segment *from, struct esi_hash_segment *low,
                         struct esi_hash_segment *high, const struct esi_search *search, int64_t *bytes)
{
    for (size_t i = 0; i < esi_hash_capacity(from); i++) {
        if (!from->slots[i].word)
            continue;
        const uint64_t hash = esi_hash_of(search, from->slots[i].word);
        /* The first bit after those that have chosen the shard and the segment. */
        const bool is_high = (hash << (ESI_SHARD_BITS + from->depth)) >> 63;
        *segment_add(is_high ? high : low, hash) = from->slots[i];
    }
    segment_fini(from, bytes);
}

/* Later slots move into the gap, so that no probing ends too early. Source: Knuth, Algorithm 6.4R. */
static void segment_remove(struct esi_hash_segment *segment, const struct esi_search *search, size_t gap)
{
    const size_t mask = esi_hash_capacity(segment) - 1;
    for (size_t i = (gap + 1) & mask; segment->slots[i].word; i = (i + 1) & mask) {
        const size_t home = esi_hash_home(segment, esi_hash_of(search, segment->slots[i].word));
        if (((i - home) & mask) >= ((i - gap) & mask)) {
            segment->slots[gap] = segment->slots[i];
            gap = i;
        }
    }
    segment->slots[gap] = (struct esi_hash_slot){0};
    segment->count--;
}

ESI_INLINE bool slot_is_after(const struct esi_hash_slot *slot, uint64_t hash, struct esi_search *search)
{
    if (hash != search->hash || es_is_none(search->key))
        return hash >= search->hash;
    return esi_search_compare(search, esi_hash_slot_key(slot), search->key, true) > 0;
}

ESI_INLINE void slot_prefetch(const struct esi_hash_slot *slot)
{
    const uintptr_t entry = (uintptr_t)esi_hash_slot_entry(slot);
    if (!entry)
        return;
    __builtin_prefetch((const void *)entry);
    __builtin_prefetch((const void *)(entry + CACHE_LINE_BYTES));
}

/* All hashes behind a free slot are greater than those before it. Slots that have wrapped around count as behind
 * the end. */
ESI_INLINE struct esi_hash_slot *segment_next(const struct esi_hash_segment *segment,
                                              struct esi_search *search, struct esi_filter *filter)
{
    const size_t capacity = esi_hash_capacity(segment);
    struct esi_hash_slot *best = NULL;
    uint64_t best_hash = 0;
    for (size_t i = esi_hash_home(segment, search->hash);; i++) {
        struct esi_hash_slot *slot = &segment->slots[i & (capacity - 1)];
        if (filter)
            slot_prefetch(&segment->slots[(i + PREFETCH_SLOTS) & (capacity - 1)]);
        if (!slot->word && (best || i >= capacity))
            return best;
        if (!slot->word)
            continue;
        const uint64_t hash = esi_hash_of(search, slot->word);
        if (esi_hash_home(segment, hash) > i || !slot_is_after(slot, hash, search))
            continue;
        const bool is_earlier = !best || hash < best_hash ||
                                (hash == best_hash && esi_search_compare(search, esi_hash_slot_key(slot),
                                                                         esi_hash_slot_key(best), true) < 0);
        if (is_earlier &&
            (!filter || esi_filter_accepts(filter, esi_hash_slot_key(slot), *esi_hash_slot_value(slot)))) {
            best = slot;
            best_hash = hash;
        }
    }
}

/* ---- the directory ---- */

static size_t directory_bytes(unsigned depth)
{
    return sizeof(struct esi_hash_segment) << depth;
}

static size_t directory_span(const struct esi_hash *set, const struct esi_hash_segment *segment)
{
    return (size_t)1 << (set->depth - segment->depth);
}

/* The first element of the segment of `hash`. */
static size_t directory_first(const struct esi_hash *set, uint64_t hash)
{
    const size_t index = esi_hash_index(set, hash);
    return index & ~(directory_span(set, &set->directory[index]) - 1);
}

static void directory_put(struct esi_hash *set, size_t first, const struct esi_hash_segment *segment)
{
    esi_assert(segment->depth <= set->depth);
    esi_assert(first % directory_span(set, segment) == 0);
    for (size_t i = 0; i < directory_span(set, segment); i++)
        set->directory[first + i] = *segment;
}

static void directory_free(struct esi_hash *set, int64_t *bytes)
{
    *bytes -= (int64_t)directory_bytes(set->depth);
    esi_block_free(set->directory, directory_bytes(set->depth));
    *set = (struct esi_hash){0};
}

/* `depth` is the present one plus 1, or 0 if there is at most one segment. */
static bool directory_resize(struct esi_hash *set, unsigned depth, int64_t *bytes)
{
    struct esi_hash_segment *directory = esi_block_alloc(directory_bytes(depth));
    if (!directory)
        return false;
    if (set->directory) {
        for (size_t i = 0; i < (size_t)1 << depth; i++)
            directory[i] = set->directory[i / 2];
        directory_free(set, bytes);
    }
    *set = (struct esi_hash){.directory = directory, .depth = depth};
    *bytes += (int64_t)directory_bytes(depth);
    return true;
}

/* ---- growing and shrinking. False: no memory, or nothing to do ---- */

static bool hash_start(struct esi_hash *set, int64_t *bytes)
{
    if (directory_resize(set, 0, bytes) && !segment_init(set->directory, 0, BITS_MIN, bytes))
        directory_free(set, bytes);
    return set->directory;
}

static bool hash_enlarge(struct esi_hash *set, const struct esi_search *search, int64_t *bytes)
{
    struct esi_hash_segment larger;
    esi_assert(set->directory->depth == 0);
    if (!segment_init(&larger, 0, set->directory->bits + 1u, bytes))
        return false;
    segment_move(set->directory, &larger, &larger, search, bytes);
    directory_put(set, 0, &larger);
    return true;
}

static bool hash_split(struct esi_hash *set, const struct esi_search *search, int64_t *bytes)
{
    const unsigned depth = set->directory[esi_hash_index(set, search->hash)].depth + 1u;
    struct esi_hash_segment low, high;
    if ((depth > set->depth && !directory_resize(set, depth, bytes)) ||
        !segment_init(&low, depth, BITS_MAX, bytes))
        return false;
    if (!segment_init(&high, depth, BITS_MAX, bytes)) {
        segment_fini(&low, bytes);
        return false;
    }
    const size_t first = directory_first(set, search->hash);
    segment_move(&set->directory[first], &low, &high, search, bytes);
    esi_assert(low.count + high.count == set->directory[first].count);
    directory_put(set, first, &low);
    directory_put(set, first + directory_span(set, &low), &high);
    return true;
}

static bool hash_merge(struct esi_hash *set, const struct esi_search *search, int64_t *bytes)
{
    const size_t first = directory_first(set, search->hash);
    const struct esi_hash_segment *segment = &set->directory[first];
    if (segment->depth == 0)
        return false;
    const size_t span = directory_span(set, segment);
    const struct esi_hash_segment *buddy = &set->directory[first ^ span];
    struct esi_hash_segment merged;
    if (buddy->depth != segment->depth || segment->count + buddy->count > MERGED_COUNT_MAX ||
        !segment_init(&merged, segment->depth - 1u, BITS_MAX, bytes))
        return false;
    segment_move(segment, &merged, &merged, search, bytes);
    segment_move(buddy, &merged, &merged, search, bytes);
    directory_put(set, first & ~span, &merged);
    return merged.depth > 0 || directory_resize(set, 0, bytes);
}

struct esi_hash_slot *esi_hash_add(struct esi_hash *set, const struct esi_search *search, int64_t *bytes)
{
    if (!set->directory && !hash_start(set, bytes))
        return NULL;
    for (;;) {
        struct esi_hash_segment *segment = &set->directory[directory_first(set, search->hash)];
        if (segment->count < segment_count_max(segment)) {
            struct esi_hash_slot *slot = segment_add(segment, search->hash);
            slot->word = search->word;
            return slot;
        }
        if (!(segment->bits < BITS_MAX ? hash_enlarge(set, search, bytes) : hash_split(set, search, bytes)))
            return NULL;
    }
}

void esi_hash_remove(struct esi_hash *set, const struct esi_search *search, struct esi_hash_slot *slot,
                     int64_t *bytes)
{
    struct esi_hash_segment *segment = &set->directory[directory_first(set, search->hash)];
    esi_assert((size_t)(slot - segment->slots) < esi_hash_capacity(segment));
    segment_remove(segment, search, (size_t)(slot - segment->slots));
    while (hash_merge(set, search, bytes)) {
    }
    if (set->directory->depth == 0 && set->directory->count == 0) {
        segment_fini(set->directory, bytes);
        directory_free(set, bytes);
    }
}

struct esi_hash_slot *esi_hash_next(const struct esi_hash *set, struct esi_search *search,
                                    struct esi_filter *filter)
{
    if (!set->directory)
        return NULL;
    esi_assert(set->drained == 0);
    const struct esi_hash_segment *segment = &set->directory[directory_first(set, search->hash)];
    if (!segment->count)
        return NULL;
    return filter ? segment_next(segment, search, filter) : segment_next(segment, search, NULL);
}

uint64_t esi_hash_segment_end(const struct esi_hash *set, uint64_t hash)
{
    const unsigned depth = set->directory ? set->directory[esi_hash_index(set, hash)].depth : 0;
    const uint64_t last = hash | UINT64_MAX >> (ESI_SHARD_BITS + depth);
    return last + 1;
}

bool esi_hash_drain(struct esi_hash *set)
{
    if (!set->directory)
        return false;
    const struct esi_hash_segment *segment = &set->directory[set->drained];
    int64_t bytes = 0;
    for (size_t i = 0; i < esi_hash_capacity(segment); i++)
        if (esi_hash_slot_entry(&segment->slots[i]))
            esi_entry_free(segment->slots[i].entry);
    segment_fini(segment, &bytes);
    set->drained += directory_span(set, segment);
    if (set->drained == (size_t)1 << set->depth)
        directory_free(set, &bytes);
    return true;
}
