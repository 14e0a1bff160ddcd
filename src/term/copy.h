/* term/copy.h - copies a term into one block of words, and counts the references to shared bytes.
 *
 * The caller measures the term, allocates that many words, and copies. The copy has absolute pointers, so it
 * cannot be moved. The owner of the words must release the chain of shared binaries before it frees them. All
 * functions: any thread, any depth of term; the source must not change during the call. */
#ifndef TERM_COPY_H
#define TERM_COPY_H

#include <engset/term.h>

/* A shared binary in a block of words: the box of kind ESI_BIN_SHARED. */
struct esi_offheap {
    uint64_t header;
    uint64_t bit_count;
    const uint8_t *bytes;
    struct esi_shared *shared;
    struct esi_offheap *next;
};

enum { ESI_SHARED_WORDS = sizeof(struct esi_offheap) / sizeof(uint64_t) };

/* The number of words that follow the header of a box. */
static inline uint64_t esi_box_body(uint64_t header)
{
    uint64_t count = esi_header_count(header);
    switch (esi_header_kind(header)) {
    case ESI_MAP:
    case ESI_MAP_LITERAL:
        return 2 * count;
    case ESI_BIN:
        return 1 + count;
    case ESI_BIN_LENT:
        return 2;
    case ESI_BIN_SHARED:
        return ESI_SHARED_WORDS - 1;
    case ESI_REF:
        return 3;
    default:
        return count;
    }
}

/* How many of the words that follow the header are terms: all or none. */
static inline uint64_t esi_box_terms(uint64_t header)
{
    switch (esi_header_kind(header)) {
    case ESI_TUPLE:
    case ESI_MAP:
    case ESI_MAP_LITERAL:
    case ESI_FUN:
    case ESI_EXPORT:
    case ESI_RECORD:
        return esi_box_body(header);
    default:
        return 0;
    }
}

/* Returns whether `term` consists of its word only and may be copied: a small integer, an atom, a pid of this
 * node, or []. */
static inline bool esi_term_is_word(es_term term)
{
    return esi_tag(term.w) - 1u < 3 || term.w == ESI_NIL_WORD;
}

/* The number of words of a copy of a tuple whose elements all consist of one word: the usual message. 0:
 * `term` is not such a tuple. */
static inline size_t esi_term_flat_words(es_term term)
{
    if (!esi_is_box(term.w, ESI_TUPLE))
        return 0;
    const uint64_t *box = esi_box(term.w);
    size_t words = 1 + (size_t)esi_header_count(box[0]);
    for (size_t i = 1; i < words; i++)
        if (!esi_term_is_word((es_term){box[i]}))
            return 0;
    return words;
}

/* Counts the words that a copy of `term` needs; 0 if the term consists of its word only. A part to which
 * several terms point counts each time. Long binaries that are lent to a literal count as shared ones.
 *   ES_EINVAL  it contains a binder, ES_ANY, "no term", an infinite number or a NaN: see
 *              esi_term_find_invalid()
 *   ES_ENOMEM  no memory for the work list of a deep term */
ES_CHECKED es_err esi_term_measure(es_term term, size_t *words);

/* Returns the place of the part that cannot be copied: the element of the outermost tuple, counted from 1; 0:
 * in another place, or there is none. For the error message after ES_EINVAL. */
size_t esi_term_find_invalid(es_term term);

/* Copies `term` to `to`, writes exactly the number of words that esi_term_measure() returned, and returns the
 * copy. Adds references to its shared binaries and puts them at the front of `*chain` (NULL for a new block).
 * It fails in one case only: a long lent binary becomes a shared one, and there is no memory for its bytes.
 * Then it returns "no term" and leaves `*chain` unchanged. */
es_term esi_term_copy(es_term term, uint64_t *to, struct esi_offheap **chain);

/* What esi_term_copy() has made of a term that is more than one word, with a chain that was empty. */
struct esi_term_block {
    es_term term;
    const uint64_t *words;
    size_t word_count;
    struct esi_offheap *chain;
};

/* Duplicates such a block, faster than esi_term_copy() would. Returns the term in the words at `to`, and writes
 * their chain to `*chain`. The clone takes over a reference to each binary from esi_offheap_add_references(). */
es_term esi_term_clone(const struct esi_term_block *from, uint64_t *to, struct esi_offheap **chain);

/* Adds `count` references to each shared binary of a chain. A negative count returns those that were not used. */
void esi_offheap_add_references(const struct esi_offheap *chain, int64_t count);

/* Releases the references of all shared binaries of a chain. NULL has no effect. Does not free the words that
 * contain them. */
void esi_offheap_release(struct esi_offheap *chain);

/* The same for those that were added in front of `before`, which is the front again afterwards. */
void esi_offheap_release_until(struct esi_offheap **chain, const struct esi_offheap *before);

/* Returns the sum of the sizes of the binaries in front of `before`; NULL: of all. */
size_t esi_offheap_bytes(const struct esi_offheap *chain, const struct esi_offheap *before);

/* ---- shared bytes ---- */

/* Allocates shared bytes with a reference count of 1; NULL if there is no memory. `size` may be 0. Write the
 * bytes through esi_shared_bytes(), then call esi_shared_seal() before any other thread or term can use them.
 */
struct esi_shared *esi_shared_new(size_t size);
uint8_t *esi_shared_bytes(struct esi_shared *shared);
void esi_shared_seal(struct esi_shared *shared);
size_t esi_shared_size(const struct esi_shared *shared);

/* Before esi_shared_seal(): only the first `size` bytes count. */
void esi_shared_cut(struct esi_shared *shared, size_t size);

/* Add or release a reference. The last release frees the memory. Without NDEBUG it also checks that the bytes
 * (of long ones the first and the last) have not changed, and ends the node if they have. */
void esi_shared_ref(struct esi_shared *shared);
void esi_shared_unref(struct esi_shared *shared);

/* Makes the box of a shared binary in the ESI_SHARED_WORDS words at `to`, takes over one reference of
 * `shared`, and puts the box at the front of `*chain`. `bytes` must be in `shared`. */
es_term esi_shared_box(uint64_t *to, struct esi_shared *shared, const uint8_t *bytes, uint64_t bit_count,
                       struct esi_offheap **chain);

/* Returns how many shared blocks of bytes were made since the first call, less those that were freed. For
 * tests. */
int64_t esi_shared_live(void);

#endif
