/* table/hash.h - the entries of one shard of a set: extendible hashing, with linear probing in each segment.
 *
 * From the top, the bits of a hash choose the shard, the segment, and the slot at which the probing begins. A full
 * segment is split and two sparse ones are merged, so no call moves more than one segment's entries. The order of
 * an iteration is that of the hashes, which neither step changes.
 *
 * The caller holds the shard's lock. Source: Fagin et al., "Extendible hashing" (1979). */
#ifndef TABLE_HASH_H
#define TABLE_HASH_H

#include "table/entry.h"

enum { ESI_SHARD_BITS = 5, ESI_SHARDS = 1 << ESI_SHARD_BITS };

/* If key and value are one word each, the slot holds them, and there is no struct esi_entry. */
struct esi_hash_slot {
    uint64_t word; /* esi_search.word; 0: the slot is free */
    union {
        es_term value;
        struct esi_entry *entry;
    };
};

/* An element of the directory. A segment has 2^(the directory's depth - its own) adjacent ones. */
struct esi_hash_segment {
    struct esi_hash_slot *slots;
    uint8_t depth;  /* the number of bits that all its hashes share, after those of the shard */
    uint8_t bits;   /* it has 2^bits slots */
    uint16_t count; /* of used slots; valid in the first of its elements */
};

/* All zero: empty. */
struct esi_hash {
    struct esi_hash_segment *directory; /* 2^depth elements, or NULL */
    unsigned depth;
    size_t drained; /* the elements that esi_hash_drain() has finished */
};

ESI_INLINE uint64_t esi_hash_fold(uint64_t a, uint64_t b)
{
    const __uint128_t product = (__uint128_t)a * b;
    return (uint64_t)product ^ (uint64_t)(product >> 64);
}

/* The secret factor keeps outsiders from choosing words that collide. The second step spreads the runs that some
 * factors leave. */
ESI_INLINE uint64_t esi_hash_of(const struct esi_search *search, uint64_t word)
{
    return esi_hash_fold(esi_hash_fold(word ^ search->seed[0], search->seed[1]), 0x9e3779b97f4a7c15);
}

ESI_INLINE struct esi_entry *esi_hash_slot_entry(const struct esi_hash_slot *slot)
{
    return esi_tag(slot->value.w) == ESI_TAG_BOX ? slot->entry : NULL;
}

ESI_INLINE es_term esi_hash_slot_key(const struct esi_hash_slot *slot)
{
    return esi_tag(slot->word) == ESI_TAG_HEADER ? slot->entry->key : (es_term){slot->word};
}

ESI_INLINE es_term *esi_hash_slot_value(struct esi_hash_slot *slot)
{
    return esi_tag(slot->value.w) == ESI_TAG_BOX ? &slot->entry->value : &slot->value;
}

ESI_INLINE size_t esi_hash_index(const struct esi_hash *set, uint64_t hash)
{
    return (hash & UINT64_MAX >> ESI_SHARD_BITS) >> (64 - ESI_SHARD_BITS - set->depth);
}

ESI_INLINE size_t esi_hash_home(const struct esi_hash_segment *segment, uint64_t hash)
{
    return hash << (ESI_SHARD_BITS + segment->depth) >> (64 - segment->bits);
}

ESI_INLINE size_t esi_hash_capacity(const struct esi_hash_segment *segment)
{
    return (size_t)1 << segment->bits;
}

/* Returns the slot of the key, or NULL. */
ESI_INLINE struct esi_hash_slot *esi_hash_find(const struct esi_hash *set, struct esi_search *search)
{
    if (!set->directory)
        return NULL;
    const struct esi_hash_segment *segment = &set->directory[esi_hash_index(set, search->hash)];
    for (size_t i = esi_hash_home(segment, search->hash);; i = (i + 1) & (esi_hash_capacity(segment) - 1)) {
        struct esi_hash_slot *slot = &segment->slots[i];
        if (slot->word == search->word &&
            (esi_tag(search->word) != ESI_TAG_HEADER ||
             esi_search_compare(search, search->key, slot->entry->key, true) == 0))
            return slot;
        if (!slot->word)
            return NULL;
    }
}

/* Returns a slot for a key that the set does not have; the caller writes the value. NULL: no memory. This function
 * and the next add to `*bytes` what they allocate, and subtract what they free. */
struct esi_hash_slot *esi_hash_add(struct esi_hash *set, const struct esi_search *search, int64_t *bytes);

/* Frees the slot that `search` has found, but not its entry. */
void esi_hash_remove(struct esi_hash *set, const struct esi_search *search, struct esi_hash_slot *slot,
                     int64_t *bytes);

/* Returns the first slot after the key, or NULL. Without a key: the first from search->hash on. */
struct esi_hash_slot *esi_hash_next(const struct esi_hash *set, struct esi_search *search);

/* Frees one segment with its entries. False: nothing was left. Until then no other function may be called. */
bool esi_hash_drain(struct esi_hash *set);

#endif
