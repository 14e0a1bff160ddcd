/* projection.c - makes the outline of a pattern, and fills it with the parts of a stored value. */
#include "table/projection.h"

#include "term/scan.h"

enum { WHOLE = 0 };

/* ---- the outline, outside the runtime ---- */

/* Returns NULL if too few words are left. */
static uint64_t *projection_reserve(struct esi_projection *projection, size_t count)
{
    if (count > ESI_PROJECTION_WORDS - projection->used_words)
        return NULL;
    uint64_t *words = projection->words + projection->used_words;
    projection->used_words += count;
    return words;
}

/* Writes the outlines of `count` patterns. Returns whether one of them omits something. */
ESI_INLINE bool outline_elements(struct esi_projection *projection, uint64_t *to, const uint64_t *patterns,
                                 size_t count)
{
    bool omits = false;
    for (size_t i = 0; i < count; i++) {
        if (esi_word_is_pointer(patterns[i]))
            to[i] = esi_projection_outline(projection, patterns[i]);
        else
            to[i] = patterns[i] == ESI_ANY_WORD ? ESI_ANY_WORD : WHOLE;
        omits |= to[i] != WHOLE;
    }
    return omits;
}

static __attribute__((noinline)) uint64_t outline_cons(struct esi_projection *projection,
                                                       const uint64_t *pattern)
{
    uint64_t *cell = projection_reserve(projection, 2);
    if (!cell)
        return WHOLE;
    return outline_elements(projection, cell, pattern, 2) ? esi_word_of_cons(cell) : WHOLE;
}

static uint64_t outline_tuple(struct esi_projection *projection, const uint64_t *pattern)
{
    const size_t count = esi_header_count(pattern[0]);
    uint64_t *box = projection_reserve(projection, 1 + count);
    if (!box)
        return WHOLE;
    box[0] = pattern[0];
    return outline_elements(projection, box + 1, pattern + 1, count) ? esi_word_of_box(box) : WHOLE;
}

/* The keys of a literal are sorted. They are compared under the lock, so they are scanned here. */
static __attribute__((noinline)) uint64_t outline_map(struct esi_projection *projection,
                                                      const uint64_t *pattern)
{
    const size_t count = esi_header_count(pattern[0]);
    uint64_t *box = projection_reserve(projection, 1 + 2 * count);
    if (!box)
        return WHOLE;
    box[0] = ESI_HEADER(ESI_MAP, count);
    for (size_t i = 1; i <= count; i++) {
        const es_term key = {pattern[i]};
        size_t words;
        if (!esi_term_is_word(key) && esi_scan(key, &words) != ES_OK)
            return WHOLE;
        box[i] = key.w;
    }
    outline_elements(projection, box + 1 + count, pattern + 1 + count, count);
    return esi_word_of_box(box);
}

uint64_t esi_projection_outline(struct esi_projection *projection, uint64_t pattern)
{
    const size_t used_before = projection->used_words;
    uint64_t outline = WHOLE;
    if (esi_tag(pattern) == ESI_TAG_CONS)
        outline = outline_cons(projection, esi_cons(pattern));
    else if (esi_is_box(pattern, ESI_TUPLE))
        outline = outline_tuple(projection, esi_box(pattern));
    else if (esi_is_box(pattern, ESI_MAP_LITERAL))
        outline = outline_map(projection, esi_box(pattern));
    if (outline == WHOLE)
        projection->used_words = used_before;
    return outline;
}

/* ---- the view. A term of another shape becomes [], which does not match either ---- */

ESI_INLINE uint64_t fill_element(struct esi_projection *projection, uint64_t outline, uint64_t term)
{
    if (outline == ESI_ANY_WORD)
        return ESI_NIL_WORD;
    if (outline != WHOLE)
        return esi_projection_fill(projection, outline, term);
    if (esi_word_is_pointer(term))
        projection->points_into_value = true;
    return term;
}

static __attribute__((noinline)) uint64_t fill_map(struct esi_projection *projection, uint64_t *box,
                                                   uint64_t term)
{
    const size_t count = esi_header_count(box[0]);
    const uint64_t *map = esi_box(term);
    if (!es_is_map((es_term){term}))
        return ESI_NIL_WORD;
    for (size_t i = 1; i <= count; i++) {
        bool has_failed = false;
        const uint64_t *key = esi_entry_map_find(map, (es_term){box[i]}, &has_failed);
        if (has_failed) /* the match of the copy decides */
            return fill_element(projection, WHOLE, term);
        if (!key)
            return ESI_NIL_WORD;
        box[count + i] = fill_element(projection, box[count + i], key[esi_header_count(map[0])]);
    }
    return esi_word_of_box(box);
}

uint64_t esi_projection_fill(struct esi_projection *projection, uint64_t outline, uint64_t term)
{
    if (esi_tag(outline) != esi_tag(term))
        return ESI_NIL_WORD;
    uint64_t *words = (uint64_t *)(uintptr_t)(outline - esi_tag(outline));
    const uint64_t *stored = esi_box(term - esi_tag(term));
    size_t first = 0, last = 1; /* of a list cell */
    if (esi_tag(outline) == ESI_TAG_BOX) {
        if (esi_header_kind(words[0]) == ESI_MAP)
            return fill_map(projection, words, term);
        if (words[0] != stored[0])
            return ESI_NIL_WORD;
        first = 1;
        last = esi_header_count(words[0]);
    }
    for (size_t i = first; i <= last; i++)
        words[i] = fill_element(projection, words[i], stored[i]);
    return outline;
}
