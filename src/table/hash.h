/* table/hash.h - the entries of one shard of a set: extendible hashing, with linear probing in each segment.
 *
 * From the top, the bits of a hash choose the shard, the segment, and the slot at which the probing begins. A full
 * segment is split and two sparse ones are merged, so no call moves more than one segment's entries. The order of
 * an iteration is that of the hashes, which neither step changes.
 *
 * The caller holds the shard's lock. Source: Fagin et al., "Extendible hashing" (1979). */
#ifndef TABLE_HASH_H
#define TABLE_HASH_H

#include "table/filter.h"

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
    uint8_t depth;       /* the number of bits that all its hashes share, after those of the shard */
    uint8_t bits;        /* it has 2^bits slots */
    uint8_t shift, mask; /* follow from these two: for esi_hash_home() */
    uint16_t count;      /* of used slots; valid in the first of its elements */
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
    return esi_hash_fold(word ^ search->seed[0], search->seed[1]) * 0x9e3779b97f4a7c15;
}

ESI_INLINE uint64_t esi_hash_load(const uint8_t *bytes, size_t size)
{
    uint64_t word = 0;
    memcpy(&word, bytes, size);
    return word;
}

/* The digest of a short binary, for which SipHash would be a third of a lookup. Both factors of each product are
 * secret, as in the maps of Go. Loads overlap where the size is odd. */
ESI_INLINE uint64_t esi_hash_bytes(es_bin key, const uint64_t secret[2])
{
    const uint8_t *at = key.data;
    uint64_t a = 0, b = 0, state = secret[1];
    if (key.size >= 8) {
        const uint8_t *end = at + key.size;
        for (; end - at > 16; at += 16)
            state += esi_hash_fold(esi_hash_load(at, 8) ^ secret[0], esi_hash_load(at + 8, 8) ^ state);
        a = esi_hash_load(key.size > 16 ? end - 16 : at, 8);
        b = esi_hash_load(end - 8, 8);
    } else if (key.size >= 4) {
        a = esi_hash_load(at, 4);
        b = esi_hash_load(at + key.size - 4, 4);
    } else if (key.size) {
        a = (uint64_t)(at[0] | at[key.size / 2] << 8 | at[key.size - 1] << 16);
    }
    return esi_hash_fold(a ^ secret[0], b ^ state) + (key.size << 3);
}

/* Compares the first and the last `width` of `size` bytes. */
ESI_INLINE bool esi_hash_ends_are_equal(const uint8_t *a, const uint8_t *b, size_t size, size_t width)
{
    return esi_hash_load(a, width) == esi_hash_load(b, width) &&
           esi_hash_load(a + size - width, width) == esi_hash_load(b + size - width, width);
}

ESI_INLINE bool esi_hash_has_key(const struct esi_entry *entry, struct esi_search *search)
{
    if (!search->bytes.data)
        return esi_search_compare(search, search->key, entry->key, true) == 0;
    const uint8_t *own = (const uint8_t *)(entry->words + 2), *other = search->bytes.data;
    const size_t size = search->bytes.size;
    if (entry->words[0] != ESI_HEADER(ESI_BIN, (size + 7) / 8) || entry->words[1] != 8 * size)
        return false;
    if (size >= 8 && size <= 16)
        return esi_hash_ends_are_equal(own, other, size, 8);
    if (size >= 4 && size < 8)
        return esi_hash_ends_are_equal(own, other, size, 4);
    if (size >= 2 && size < 4)
        return esi_hash_ends_are_equal(own, other, size, 2);
    return memcmp(own, other, size) == 0;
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
    return hash >> segment->shift & segment->mask;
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
    for (size_t i = esi_hash_home(segment, search->hash);; i = (i + 1) & segment->mask) {
        struct esi_hash_slot *slot = &segment->slots[i];
        if (slot->word == search->word && (search->is_word || esi_hash_has_key(slot->entry, search)))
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

/* Returns the first slot after the key that `filter`, if given, accepts; without a key, from search->hash on.
 * NULL: the segment of that hash has none. */
struct esi_hash_slot *esi_hash_next(const struct esi_hash *set, struct esi_search *search,
                                    struct esi_filter *filter);

/* Returns the first hash behind the segment of `hash`. It may be of the next shard, and is 0 behind the last. */
uint64_t esi_hash_segment_end(const struct esi_hash *set, uint64_t hash);

/* Frees one segment with its entries. False: nothing was left. Until then no other function may be called. */
bool esi_hash_drain(struct esi_hash *set);

#endif
