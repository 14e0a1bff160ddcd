/* copy.c - measures and copies terms. */
#include "term/copy.h"

#include "base/assert.h"
#include "term/binary.h"
#include "term/simple.h"
#include "term/stale.h"
#include "term/work.h"

static inline size_t words_of_bytes(uint64_t bit_count)
{
    return (size_t)((bit_count + 63) / 64);
}

static bool is_inline(uint64_t bit_count)
{
    return bit_count <= 8 * ESI_BIN_INLINE_MAX;
}

/* The number of words of a copy of one box, including the header, without the terms to which it points. */
static size_t box_words(const uint64_t *box)
{
    switch (esi_header_kind(box[0])) {
    case ESI_BIN:
    case ESI_BIN_LENT:
    case ESI_BIN_SHARED:
    case ESI_BIN_SEGMENTS:
        return is_inline(box[1]) ? 2 + words_of_bytes(box[1]) : ESI_SHARED_WORDS;
    default:
        return 1 + (size_t)esi_box_body(box[0]);
    }
}

static inline bool is_pointer(uint64_t word)
{
    return (esi_tag(word) == ESI_TAG_BOX || esi_tag(word) == ESI_TAG_CONS) && word != 0;
}

/* Whether it is a float that Erlang does not have: infinite, or NaN. */
static inline bool is_infinite(const uint64_t *box)
{
    return esi_header_kind(box[0]) == ESI_FLOAT && !esi_float_is_finite(box);
}

/* `*freed`: the freed memory to which the term points, if that is why it cannot be copied. */
__attribute__((noinline)) static es_err measure_any(es_term term, size_t *words, uint64_t *freed)
{
    struct esi_work work;
    uint64_t word = term.w;
    size_t sum = 0;
    es_err err = ES_OK;
    if (esi_term_is_word((es_term){word})) {
        *words = 0;
        return ES_OK;
    }
    esi_work_init(&work, true);
    for (;;) {
        const uint64_t *next = NULL;
        uint64_t left = 0;
        if (!is_pointer(word) || esi_term_is_freed(word)) {
            *freed = is_pointer(word) ? word : 0;
            err = ES_EINVAL;
            break;
        }
        if (esi_tag(word) == ESI_TAG_CONS) {
            next = esi_cons(word);
            left = 2;
            sum += 2;
        } else {
            const uint64_t *box = esi_box(word);
            if (is_infinite(box)) {
                err = ES_EINVAL;
                break;
            }
            next = box + 1;
            left = esi_box_terms(box[0]);
            sum += box_words(box);
        }
        /* Skip terms that need no words. Only pointers, and terms that are not allowed, leave this loop. */
        for (;;) {
            while (left > 0 && esi_term_is_word((es_term){*next})) {
                next++;
                left--;
            }
            if (left > 0 || work.count == 0)
                break;
            next = esi_work_top(&work)->a;
            left = esi_work_top(&work)->left;
            work.count--;
        }
        if (left == 0)
            break;
        word = *next;
        if (left > 1 && !esi_work_push(&work, next + 1, NULL, left - 1, 0)) {
            err = ES_ENOMEM;
            break;
        }
    }
    esi_work_fini(&work);
    if (err == ES_OK)
        *words = sum;
    return err;
}

/* Is it a binary whose copy has the bytes in it? Many messages are no more than that. */
static inline bool is_inline_binary(uint64_t word)
{
    return (esi_is_box(word, ESI_BIN_LENT) || esi_is_box(word, ESI_BIN)) && is_inline(esi_box(word)[1]);
}

es_err esi_term_measure(es_term term, size_t *words)
{
    size_t flat = esi_term_flat_words(term);
    uint64_t freed = 0;
    if (flat == 0 && is_inline_binary(term.w))
        flat = 2 + words_of_bytes(esi_box(term.w)[1]);
    if (flat == 0) {
        es_err error = measure_any(term, words, &freed);
        if (__builtin_expect(freed != 0, 0))
            esi_freed_was_read(freed);
        return error;
    }
    *words = flat;
    return ES_OK;
}

size_t esi_term_find_invalid(es_term term)
{
    size_t words;
    for (size_t i = 0; i < es_tuple_size(term); i++)
        if (esi_term_measure(es_tuple_get(term, i), &words) == ES_EINVAL)
            return i + 1;
    return 0;
}

/* As copy_bits(), for a literal of ES_BINARY(). */
__attribute__((noinline)) static size_t copy_segments(const uint64_t *box, uint64_t *to,
                                                      struct esi_offheap **chain)
{
    uint64_t word = esi_word_of_box(box), bit_count = box[1];
    if (is_inline(bit_count)) {
        size_t count = words_of_bytes(bit_count);
        to[1 + count] = 0;
        to[0] = ESI_HEADER(ESI_BIN, count);
        to[1] = bit_count;
        esi_binary_read(word, 0, (uint8_t *)(to + 2), esi_binary_size(word));
        return 2 + count;
    }
    struct esi_shared *shared = esi_shared_new(esi_binary_size(word));
    if (shared == NULL)
        return 0;
    esi_binary_read(word, 0, esi_shared_bytes(shared), esi_binary_size(word));
    esi_shared_seal(shared);
    esi_shared_box(to, shared, esi_shared_bytes(shared), bit_count, chain);
    return ESI_SHARED_WORDS;
}

/* Copies a bitstring to `to`: the bytes if it is short, a reference otherwise. Returns 0 if there is no
 * memory. */
static size_t copy_bits(const uint64_t *box, uint64_t *to, struct esi_offheap **chain)
{
    const uint8_t *bytes = (const uint8_t *)(box + 2);
    uint64_t bit_count = box[1];
    struct esi_shared *shared;
    if (esi_header_kind(box[0]) == ESI_BIN_SEGMENTS)
        return copy_segments(box, to, chain);
    if (esi_header_kind(box[0]) != ESI_BIN)
        bytes = (const uint8_t *)(uintptr_t)box[2];
    if (is_inline(bit_count)) {
        size_t count = words_of_bytes(bit_count), size = (size_t)((bit_count + 7) / 8);
        to[0] = ESI_HEADER(ESI_BIN, count);
        to[1] = bit_count;
        if (count > 0) {
            to[1 + count] = 0;
            memcpy(to + 2, bytes, size);
        }
        return 2 + count;
    }
    if (esi_header_kind(box[0]) == ESI_BIN_SHARED) {
        shared = (struct esi_shared *)(uintptr_t)box[3];
        esi_shared_ref(shared);
    } else {
        size_t size = (size_t)((bit_count + 7) / 8);
        shared = esi_shared_new(size);
        if (shared == NULL)
            return 0;
        memcpy(esi_shared_bytes(shared), bytes, size);
        esi_shared_seal(shared);
        bytes = esi_shared_bytes(shared);
    }
    esi_shared_box(to, shared, bytes, bit_count, chain);
    return ESI_SHARED_WORDS;
}

/* Copies the box or list cell to which `word` points to `*to`, moves `*to` behind the copy, and returns the
 * new word; 0 if there is no memory. The terms in the copy still point to the source. */
static inline uint64_t copy_shallow(uint64_t word, uint64_t **to, struct esi_offheap **chain)
{
    uint64_t *at = *to;
    if (esi_tag(word) == ESI_TAG_CONS) {
        at[0] = esi_cons(word)[0];
        at[1] = esi_cons(word)[1];
        *to = at + 2;
        return esi_word_of_cons(at);
    } else {
        const uint64_t *box = esi_box(word);
        unsigned kind = esi_header_kind(box[0]);
        size_t count;
        if (kind >= ESI_BIN && kind <= ESI_BIN_SEGMENTS) {
            count = copy_bits(box, at, chain);
            if (count == 0)
                return 0;
        } else {
            count = 1 + (size_t)esi_box_body(box[0]);
            for (size_t i = 0; i < count; i++)
                at[i] = box[i];
            if (kind == ESI_MAP_LITERAL)
                at[0] = ESI_HEADER(ESI_MAP, esi_header_count(box[0]));
        }
        *to = at + count;
        return esi_word_of_box(at);
    }
}

/* Copies breadth first, as a copying garbage collector does. The copied words are also the list of the terms
 * still to be copied, so no other memory is needed. A header in this list gives the number of words that are
 * not terms; both words of a list cell are terms. */
es_term esi_term_copy(es_term term, uint64_t *to, struct esi_offheap **chain)
{
    struct esi_offheap *const before = *chain;
    uint64_t *end = to, *scan = to;
    es_term copy = {term.w};
    if (!is_pointer(term.w))
        return copy;
    if (is_inline_binary(term.w)) {
        copy_bits(esi_box(term.w), to, chain);
        return (es_term){esi_word_of_box(to)};
    }
    copy.w = copy_shallow(term.w, &end, chain);
    if (copy.w == 0)
        return es_none();
    while (scan < end) {
        uint64_t word = *scan;
        if (esi_tag(word) == ESI_TAG_HEADER) {
            scan += 1 + esi_box_body(word) - esi_box_terms(word);
        } else {
            if (is_pointer(word)) {
                *scan = copy_shallow(word, &end, chain);
                if (*scan == 0)
                    goto release;
            }
            scan++;
        }
    }
    return copy;
release:
    esi_offheap_release_until(chain, before);
    return es_none();
}

/* All pointers of the terms lead into the block, so they move with it. */
es_term esi_term_clone(const struct esi_term_block *from, uint64_t *to, struct esi_offheap **chain)
{
    const uintptr_t distance = (uintptr_t)to - (uintptr_t)from->words; /* it may wrap */
    const uint64_t *end = to + from->word_count;
    memcpy(to, from->words, from->word_count * sizeof *to);
    for (uint64_t *at = to; at < end; at++) {
        if (esi_tag(*at) == ESI_TAG_HEADER)
            at += esi_box_body(*at) - esi_box_terms(*at);
        else if (is_pointer(*at))
            *at += distance;
    }
    *chain = from->chain;
    for (struct esi_offheap **link = chain; *link; link = &(*link)->next)
        *link = (struct esi_offheap *)((uintptr_t)*link + distance);
    return (es_term){from->term.w + distance};
}
