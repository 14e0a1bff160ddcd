/* table/filter.h - matches stored entries in place, with the patterns of a key and a value.
 *
 * It decides as es_match(), but runs with a shard's lock held, so it never ends its caller. The caller binds the
 * variables afterwards, by es_match() on a copy.
 *
 * The front of a pattern is what precedes its first variable, ES_ANY or ES_MAP. The keys that have this front are
 * adjacent in a tree. */
#ifndef TABLE_FILTER_H
#define TABLE_FILTER_H

#include "table/entry.h"
#include "term/bindings.h"

/* Work is counted in small entries. So many bytes that are compared or copied count as one more. */
enum { ESI_WORK_BYTES = 256 };

struct esi_filter {
    es_term key, value;
    bool is_key_term;                  /* `key` is not a pattern, so an ES_MAP in it has no further keys */
    bool is_key_bound, is_value_bound; /* only one term matches */
    bool has_front;                    /* false: the front of `key` is empty */
    bool matches_nothing;
    bool has_segments; /* of an ES_BINARY(), whose counts may be variables that the pattern binds */
    bool has_failed;   /* there was no memory: results mean nothing */
    size_t bytes;      /* the size of both patterns */
    size_t work;       /* grows with each call of esi_filter_accepts() */
    struct esi_bindings *bindings; /* with `has_segments`, during esi_filter_accepts() */
    uint64_t front_bytes[4]; /* if the key's front ends within an ES_BINARY(): that part, as a literal */
};

/* Touches all memory that the other functions use. Outside the runtime, where an invalid pointer ends only the
 * caller. */
void esi_filter_init(struct esi_filter *filter, es_term key, bool is_key_term, es_term value);

/* Returns whether both match. Writes no variable. */
bool esi_filter_accepts(struct esi_filter *filter, es_term key, es_term value);

enum { ESI_SHORT_TUPLE_MAX = 32 };

/* Returns true only if `term` matches. It decides ES_ANY, a word, a variable and a short tuple of these; other
 * patterns give false. Needs no filter, and touches no variable. */
bool esi_filter_is_sure(es_term pattern, es_term term);

/* Returns true only if `term` does not match. It compares a word, and the words of a short tuple. */
ESI_INLINE bool esi_filter_differs(es_term pattern, es_term term)
{
    if (esi_tag(pattern.w) == ESI_TAG_BINDER)
        return false;
    if (!esi_is_box(pattern.w, ESI_TUPLE))
        return esi_term_is_word(pattern) && pattern.w != term.w;
    const uint64_t *wanted = esi_box(pattern.w), *stored = esi_box(term.w);
    if (esi_tag(term.w) != ESI_TAG_BOX || stored[0] != wanted[0])
        return true;
    const uint64_t count = esi_header_count(wanted[0]);
    if (count > ESI_SHORT_TUPLE_MAX)
        return false;
    for (uint64_t i = 1; i <= count; i++)
        if (esi_term_is_word((es_term){wanted[i]}) && wanted[i] != stored[i])
            return true;
    return false;
}

ESI_INLINE void esi_filter_touch_leaf(uint64_t pattern)
{
    if (esi_tag(pattern) == ESI_TAG_BINDER)
        (void)*(const volatile uint64_t *)esi_box(pattern - ESI_TAG_BINDER);
}

/* Touches the memory of `pattern` that these two functions read. Outside the runtime, as esi_filter_init(). */
ESI_INLINE void esi_filter_touch(es_term pattern)
{
    esi_filter_touch_leaf(pattern.w);
    if (!esi_is_box(pattern.w, ESI_TUPLE))
        return;
    const uint64_t *tuple = esi_box(pattern.w);
    const uint64_t count = esi_header_count(tuple[0]);
    if (count > ESI_SHORT_TUPLE_MAX)
        return;
    for (uint64_t i = 1; i <= count; i++)
        esi_filter_touch_leaf(tuple[i]);
}

/* Returns whether `key` is before (< 0), among (0) or after (> 0) the keys with the front of the key's pattern.
 * `is_exact`: see esi_search_compare(). */
int esi_filter_compare_front(struct esi_filter *filter, es_term key, bool is_exact);

#endif
