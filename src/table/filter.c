/* filter.c - matches stored entries in place, with the patterns of a key and a value. */
#include "table/filter.h"

#include "base/assert.h"
#include "term/binary.h"
#include "term/match.h"
#include "term/scan.h"

/* As in es_match(), what lies deeper in a pattern is a term. */
enum { DEPTH_MAX = 64 };

enum shape { SHAPE_TERM, SHAPE_ANY, SHAPE_BINDER, SHAPE_CONS, SHAPE_TUPLE, SHAPE_MAP };

ESI_INLINE enum shape pattern_shape(uint64_t pattern, unsigned depth)
{
    if (pattern == ESI_ANY_WORD)
        return SHAPE_ANY;
    if (esi_tag(pattern) == ESI_TAG_BINDER)
        return SHAPE_BINDER;
    if (depth >= DEPTH_MAX)
        return SHAPE_TERM;
    if (esi_tag(pattern) == ESI_TAG_CONS)
        return SHAPE_CONS;
    if (esi_is_box(pattern, ESI_TUPLE))
        return SHAPE_TUPLE;
    return esi_is_box(pattern, ESI_MAP_LITERAL) ? SHAPE_MAP : SHAPE_TERM;
}

static uint64_t binder_kind(uint64_t binder)
{
    return esi_box(binder - ESI_TAG_BINDER)[0];
}

static void *binder_variable(uint64_t binder)
{
    return (void *)(uintptr_t)esi_box(binder - ESI_TAG_BINDER)[1];
}

static unsigned filter_key_depth(const struct esi_filter *filter)
{
    return filter->is_key_term ? DEPTH_MAX : 0;
}

ESI_INLINE int filter_compare(struct esi_filter *filter, uint64_t a, uint64_t b, bool is_exact)
{
    struct esi_search search = {0};
    const int order = esi_search_compare(&search, (es_term){a}, (es_term){b}, is_exact);
    filter->has_failed |= search.has_failed;
    return order;
}

/* ---- checking, outside the runtime ---- */

static void filter_check_term(struct esi_filter *filter, uint64_t term)
{
    if (esi_term_is_word((es_term){term}))
        return;
    size_t words = 0;
    const es_err error = esi_scan((es_term){term}, &words);
    filter->matches_nothing |= error == ES_EINVAL;
    filter->has_failed |= error == ES_ENOMEM;
    filter->bytes += es_is_bitstring((es_term){term}) ? esi_binary_size(term) : words * sizeof term;
}

static void filter_set_front_bytes(struct esi_filter *filter, const struct esi_segments *segments)
{
    size_t count = 0; /* of the first values that end at a whole byte */
    int64_t bits = 0;
    for (size_t i = 0; i < segments->count; i++) {
        const esi_segment *segment = &segments->first[i];
        if (esi_is_wildcard(segment->value) || esi_is_wildcard(segment->count))
            break;
        bits += segment->bits == ES_VARINT ? 0 : segment->bits;
        if (bits % 8 == 0)
            count = i + 1;
    }
    if (count > 0)
        esi_binary(filter->front_bytes, segments->first, count);
}

ESI_INLINE void variable_touch(volatile uint8_t *variable)
{
    const uint8_t byte = *variable;
    *variable = byte;
}

static void filter_check_binder(struct esi_filter *filter, uint64_t binder)
{
    if (binder_kind(binder) != ESI_BIND_SEGMENTS) {
        variable_touch(binder_variable(binder));
        return;
    }
    const struct esi_segments *segments = esi_segments_of(binder);
    filter->has_segments = true;
    for (size_t i = 0; i < segments->count; i++) {
        const esi_segment *segment = &segments->first[i];
        if (esi_tag(segment->count.w) == ESI_TAG_BINDER)
            filter_check_binder(filter, segment->count.w);
        if (esi_tag(segment->value.w) == ESI_TAG_BINDER)
            filter_check_binder(filter, segment->value.w);
        else if (segment->value.w != ESI_ANY_WORD)
            filter_check_term(filter, segment->value.w);
    }
}

/* Writes the part that ends the front to `*open`, unless that has one. */
static void filter_check(struct esi_filter *filter, uint64_t pattern, unsigned depth, uint64_t *open)
{
    for (; pattern_shape(pattern, depth) == SHAPE_CONS; pattern = esi_cons(pattern)[1])
        filter_check(filter, esi_cons(pattern)[0], depth + 1, open);
    const enum shape shape = pattern_shape(pattern, depth);
    filter->bytes += sizeof pattern;
    if (!*open && shape != SHAPE_TERM && shape != SHAPE_TUPLE)
        *open = pattern;
    if (shape == SHAPE_TERM) {
        filter_check_term(filter, pattern);
    } else if (shape == SHAPE_BINDER) {
        filter_check_binder(filter, pattern);
    } else if (shape != SHAPE_ANY) {
        const uint64_t *box = esi_box(pattern);
        const uint64_t count = esi_header_count(box[0]), keys = shape == SHAPE_MAP ? count : 0;
        for (uint64_t i = 1; i <= keys; i++)
            filter_check_term(filter, box[i]);
        for (uint64_t i = 1; i <= count; i++)
            filter_check(filter, box[keys + i], depth + 1, open);
    }
}

/* Returns the part that ends the front, or 0. The usual patterns of a loop need no call. */
ESI_INLINE uint64_t filter_check_whole(struct esi_filter *filter, uint64_t pattern, unsigned depth)
{
    if (esi_tag(pattern) == ESI_TAG_BINDER && binder_kind(pattern) != ESI_BIND_SEGMENTS) {
        variable_touch(binder_variable(pattern));
        return pattern;
    }
    uint64_t open = pattern == ESI_ANY_WORD ? pattern : 0;
    if (!open && !esi_term_is_word((es_term){pattern}))
        filter_check(filter, pattern, depth, &open);
    return open;
}

void esi_filter_init(struct esi_filter *filter, es_term key, bool is_key_term, es_term value)
{
    *filter = (struct esi_filter){.key = key, .value = value, .is_key_term = is_key_term};
    const uint64_t open_in_key = filter_check_whole(filter, key.w, filter_key_depth(filter));
    const uint64_t open_in_value = filter_check_whole(filter, value.w, 0);
    filter->is_key_bound = !open_in_key;
    filter->is_value_bound = !open_in_value;
    filter->has_front = open_in_key != key.w || filter->has_segments;
    if (esi_tag(open_in_key) == ESI_TAG_BINDER && binder_kind(open_in_key) == ESI_BIND_SEGMENTS)
        filter_set_front_bytes(filter, esi_segments_of(open_in_key));
}

/* ---- matching ---- */

static bool filter_match_nested(struct esi_filter *filter, uint64_t term, uint64_t pattern, unsigned depth);

ESI_INLINE bool filter_match_binder(const struct esi_filter *filter, uint64_t term, uint64_t binder)
{
    const uint64_t kind = binder_kind(binder);
    if (filter->has_segments)
        return esi_match_decide(term, binder, filter->bindings);
    if (kind == ESI_BIND_TERM || (kind == ESI_BIND_I64 && esi_tag(term) == ESI_TAG_INT))
        return true;
    es_ref unused; /* the largest type of a variable */
    return esi_bind(term, kind, &unused);
}

ESI_INLINE bool filter_match(struct esi_filter *filter, uint64_t term, uint64_t pattern, unsigned depth)
{
    if (esi_term_is_word((es_term){pattern}))
        return term == pattern;
    if (esi_tag(pattern) == ESI_TAG_BINDER)
        return filter_match_binder(filter, term, pattern);
    return pattern == ESI_ANY_WORD || filter_match_nested(filter, term, pattern, depth);
}

static bool filter_match_map(struct esi_filter *filter, uint64_t term, const uint64_t *map, unsigned depth)
{
    const uint64_t count = esi_header_count(map[0]);
    bool matches = es_is_map((es_term){term});
    for (uint64_t i = 1; matches && i <= count; i++) {
        const uint64_t *stored = esi_box(term);
        const uint64_t *key = esi_entry_map_find(stored, (es_term){map[i]}, &filter->has_failed);
        matches = key && filter_match(filter, key[esi_header_count(stored[0])], map[count + i], depth);
    }
    return matches;
}

ESI_INLINE bool tuple_has_size_of(uint64_t term, uint64_t tuple)
{
    return esi_tag(term) == ESI_TAG_BOX && esi_box(term)[0] == esi_box(tuple)[0];
}

static bool filter_match_nested(struct esi_filter *filter, uint64_t term, uint64_t pattern, unsigned depth)
{
    for (; pattern_shape(pattern, depth) == SHAPE_CONS; pattern = esi_cons(pattern)[1]) {
        if (esi_tag(term) != ESI_TAG_CONS ||
            !filter_match(filter, esi_cons(term)[0], esi_cons(pattern)[0], depth + 1))
            return false;
        term = esi_cons(term)[1];
    }
    switch (pattern_shape(pattern, depth)) {
    case SHAPE_ANY:
        return true;
    case SHAPE_BINDER:
        return filter_match_binder(filter, term, pattern);
    case SHAPE_MAP:
        return filter_match_map(filter, term, esi_box(pattern), depth + 1);
    case SHAPE_TUPLE:
        if (!tuple_has_size_of(term, pattern))
            return false;
        for (uint64_t i = 1; i <= esi_header_count(esi_box(pattern)[0]); i++)
            if (!filter_match(filter, esi_box(term)[i], esi_box(pattern)[i], depth + 1))
                return false;
        return true;
    default:
        return filter_compare(filter, term, pattern, true) == 0;
    }
}

ESI_INLINE bool filter_match_entry(struct esi_filter *filter, es_term key, es_term value)
{
    return filter_match(filter, key.w, filter->key.w, filter_key_depth(filter)) &&
           filter_match(filter, value.w, filter->value.w, 0);
}

struct candidate {
    struct esi_filter *filter;
    es_term key, value;
};

static bool candidate_attempt(struct esi_bindings *bindings, void *context)
{
    const struct candidate *candidate = context;
    candidate->filter->bindings = bindings;
    return filter_match_entry(candidate->filter, candidate->key, candidate->value);
}

bool esi_filter_accepts(struct esi_filter *filter, es_term key, es_term value)
{
    esi_check(!filter->matches_nothing); /* the check of such a pattern has stopped early */
    filter->work += 1 + filter->bytes / ESI_WORK_BYTES;
    if (filter->has_segments)
        return esi_bindings_try(candidate_attempt, &(struct candidate){filter, key, value});
    return filter_match_entry(filter, key, value);
}

ESI_INLINE bool leaf_is_sure(uint64_t pattern, uint64_t term)
{
    static const struct esi_filter without_segments = {0};
    if (esi_tag(pattern) != ESI_TAG_BINDER)
        return pattern == ESI_ANY_WORD || pattern == term;
    return binder_kind(pattern) != ESI_BIND_SEGMENTS && filter_match_binder(&without_segments, term, pattern);
}

bool esi_filter_is_sure(es_term pattern, es_term term)
{
    if (!esi_is_box(pattern.w, ESI_TUPLE))
        return leaf_is_sure(pattern.w, term.w);
    const uint64_t count = esi_header_count(esi_box(pattern.w)[0]);
    bool is_sure = count <= ESI_SHORT_TUPLE_MAX && tuple_has_size_of(term.w, pattern.w);
    for (uint64_t i = 1; is_sure && i <= count; i++)
        is_sure = leaf_is_sure(esi_box(pattern.w)[i], esi_box(term.w)[i]);
    return is_sure;
}

/* ---- the front of the key ---- */

struct front {
    struct esi_filter *filter;
    bool is_exact, has_ended;
};

static int front_compare_bytes(struct esi_filter *filter, uint64_t term)
{
    const uint64_t bytes = esi_word_of_box(filter->front_bytes);
    esi_assert(esi_is_box(bytes, ESI_BIN_SEGMENTS));
    const bool is_long_enough = es_is_bitstring((es_term){term}) && esi_box(term)[1] >= esi_box(bytes)[1];
    return is_long_enough ? esi_binary_compare(term, bytes, esi_binary_size(bytes))
                          : filter_compare(filter, term, bytes, true);
}

static int front_compare(struct front *front, uint64_t term, uint64_t pattern, unsigned depth)
{
    while (pattern_shape(pattern, depth) == SHAPE_CONS && esi_tag(term) == ESI_TAG_CONS) {
        const int order = front_compare(front, esi_cons(term)[0], esi_cons(pattern)[0], depth + 1);
        if (order != 0 || front->has_ended)
            return order;
        term = esi_cons(term)[1];
        pattern = esi_cons(pattern)[1];
    }
    const enum shape shape = pattern_shape(pattern, depth);
    if (shape == SHAPE_ANY || shape == SHAPE_BINDER || shape == SHAPE_MAP) {
        front->has_ended = true;
        return front->filter->front_bytes[0] ? front_compare_bytes(front->filter, term) : 0;
    }
    /* For a tuple or a list the type or the size decides here, so no variable is compared. */
    if (shape != SHAPE_TUPLE || !tuple_has_size_of(term, pattern))
        return filter_compare(front->filter, term, pattern, front->is_exact);
    int order = 0;
    for (uint64_t i = 1; order == 0 && !front->has_ended && i <= esi_header_count(esi_box(pattern)[0]); i++)
        order = front_compare(front, esi_box(term)[i], esi_box(pattern)[i], depth + 1);
    return order;
}

int esi_filter_compare_front(struct esi_filter *filter, es_term key, bool is_exact)
{
    if (filter->is_key_bound)
        return filter_compare(filter, key.w, filter->key.w, is_exact);
    struct front front = {.filter = filter, .is_exact = is_exact};
    return front_compare(&front, key.w, filter->key.w, filter_key_depth(filter));
}
