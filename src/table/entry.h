/* table/entry.h - a stored key with its value, and the key that a call searches. In the runtime. */
#ifndef TABLE_ENTRY_H
#define TABLE_ENTRY_H

#include <engset/match.h>
#include "term/build.h"
#include "term/compare.h"

struct esi_entry {
    es_term key, value;
    struct esi_offheap *offheap;
    uint64_t prefix_bytes : 8; /* of its block, in front of this struct: for the nodes of trees */
    uint64_t block_bytes : 56;
    uint64_t words[];
};

/* Copies both terms, which need `key_words` and `value_words`. NULL: no memory. */
struct esi_entry *esi_entry_new(size_t prefix_bytes, es_term key, size_t key_words, es_term value,
                                size_t value_words);
void esi_entry_free(struct esi_entry *entry);

/* The memory that counts for `entry`, which may be NULL. */
static inline int64_t esi_entry_bytes(const struct esi_entry *entry)
{
    if (!entry)
        return 0;
    return (int64_t)((size_t)entry->block_bytes +
                     (entry->offheap ? esi_offheap_bytes(entry->offheap, NULL) : 0));
}

/* Returns the number of words of the value, which is a box or a list. They are the last of the entry. */
ESI_INLINE size_t esi_entry_value_words(const struct esi_entry *entry)
{
    const char *end = (const char *)entry - entry->prefix_bytes + entry->block_bytes;
    return (size_t)((const uint64_t *)end - esi_box(entry->value.w & ~(uint64_t)7));
}

/* As esi_message_copy() for such a value, and faster for a long one. */
struct esi_message;
ES_CHECKED es_err esi_entry_copy_value(const struct esi_entry *entry, struct esi_message **out);

/* Inline functions pass no pointer into it to other functions, so that it stays in registers. */
struct esi_search {
    es_term key;
    /* In a set: the key if it is one word, else its digest with ESI_TAG_HEADER. `hash` is made from it and `seed`. */
    uint64_t word, hash, seed[2];
    es_bin bytes;    /* in a set: of a key that is a short binary. Otherwise `data` is NULL */
    bool is_word;    /* the key is one word */
    bool has_failed; /* a comparison had no memory: what was found means nothing */
};

/* As esi_compare_try(), and faster for tuples that first differ in a small integer. */
int esi_entry_compare(es_term a, es_term b, bool is_exact, bool *has_failed);

/* Compares as es_compare() or, if `is_exact`, as esi_compare_keys(). It never ends the caller, which holds a lock. */
ESI_INLINE int esi_search_compare(struct esi_search *search, es_term a, es_term b, bool is_exact)
{
    if (esi_tag(a.w) == ESI_TAG_INT && esi_tag(b.w) == ESI_TAG_INT)
        return ((int64_t)a.w > (int64_t)b.w) - ((int64_t)a.w < (int64_t)b.w);
    es_bin x, y;
    if (es_get_bin(a, &x) && es_get_bin(b, &y) && x.size == y.size && x.size)
        return memcmp(x.data, y.data, x.size);
    bool has_failed = false;
    const int order = esi_entry_compare(a, b, is_exact, &has_failed);
    search->has_failed |= has_failed;
    return order;
}

/* Returns the address of `key` in the box of a map, or NULL. Unlike es_map_get(), it never ends the caller. */
const uint64_t *esi_entry_map_find(const uint64_t *map, es_term key, bool *has_failed);

#endif
