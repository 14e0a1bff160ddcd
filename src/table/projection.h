/* table/projection.h - selects the parts of a stored value that a pattern needs, so that only those are copied.
 *
 * The view of a value has [] wherever the pattern has ES_ANY, and of a map only the keys that the pattern names.
 * It matches the pattern if and only if the value does, and binds the variables to equal terms. */
#ifndef TABLE_PROJECTION_H
#define TABLE_PROJECTION_H

#include "table/entry.h"

/* A part of a pattern for which the words do not suffice selects all that lies under it. Each level takes at least
 * two, so no selection is deeper than es_match() looks for ES_ANY. The number is small, since a read
 * may have several projections on its stack. */
enum { ESI_PROJECTION_WORDS = 40 };

/* A term with the pattern's shape. Its leaves are ES_ANY, and es_none() for "all of it". */
struct esi_projection {
    uint64_t root;
    size_t used_words;
    bool points_into_value; /* false: the view stays valid when the value is freed */
    uint64_t words[ESI_PROJECTION_WORDS];
};

/* The slow paths of the functions below. */
uint64_t esi_projection_outline(struct esi_projection *projection, uint64_t pattern);
uint64_t esi_projection_fill(struct esi_projection *projection, uint64_t outline, uint64_t term);

/* Reads the pattern. Outside the runtime, where an invalid pointer ends only the caller. es_none() selects all. */
ESI_INLINE void esi_projection_init(struct esi_projection *projection, es_term pattern)
{
    projection->root = pattern.w == ESI_ANY_WORD ? ESI_ANY_WORD : 0;
    projection->used_words = 0;
    projection->points_into_value = false;
    if (esi_word_is_pointer(pattern.w) && !es_is_none(pattern))
        projection->root = esi_projection_outline(projection, pattern.w);
}

ESI_INLINE bool esi_projection_is_whole(const struct esi_projection *projection)
{
    return projection->root == 0;
}

/* Returns the view of `value`, which may point into it, into `projection` and into the pattern. Once after each
 * esi_projection_init(). It never ends its caller, which may hold a lock. */
ESI_INLINE es_term esi_projection_view(struct esi_projection *projection, es_term value)
{
    if (esi_projection_is_whole(projection))
        return value;
    if (projection->root == ESI_ANY_WORD)
        return es_nil();
    return (es_term){esi_projection_fill(projection, projection->root, value.w)};
}

#endif
