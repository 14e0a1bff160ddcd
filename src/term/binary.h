/* term/binary.h - what ES_BINARY() makes: a literal or a pattern that refers to its segments.
 *
 * The segments are checked once, when it is made. No function allocates. Any thread. */
#ifndef TERM_BINARY_H
#define TERM_BINARY_H

#include <engset/binary.h>
#include "term/bindings.h"

/* The four words of ES_BINARY(). They are a box if all segments are values, and otherwise a binder. */
struct __attribute__((may_alias)) esi_segments {
    uint64_t header; /* of a binder: ESI_BIND_SEGMENTS */
    union {
        uint64_t bit_count;
        const struct esi_segments *itself; /* of a binder, in place of a variable */
    };
    const esi_segment *first;
    uint32_t count;
    uint16_t depth;   /* 1: no segment is an ES_BINARY() */
    bool binds_bytes; /* an es_bin, at any depth */
};
_Static_assert(sizeof(struct esi_segments) == 4 * sizeof(uint64_t), "ES_BINARY() reserves four words");

static inline const struct esi_segments *esi_segments_of(uint64_t word)
{
    return (const struct esi_segments *)(uintptr_t)(word & ~(uint64_t)7);
}

/* Returns whether the value of a segment is a binder or ES_ANY. */
static inline bool esi_is_wildcard(es_literal value)
{
    return esi_tag(value.w) == ESI_TAG_BINDER || value.w == ESI_ANY_WORD;
}

/* The number of bytes of a bitstring of any kind, with a last one that is used in part. */
static inline size_t esi_binary_size(uint64_t word)
{
    return (size_t)((esi_box(word)[1] + 7) / 8);
}

/* Copies `size` bytes from `offset` on out of a bitstring of any kind, which must have them. */
void esi_binary_read(uint64_t word, size_t offset, uint8_t *to, size_t size);

/* As memcmp() for the first `size` bytes of two bitstrings of any kind. */
int esi_binary_compare(uint64_t a, uint64_t b, size_t size);

/* Returns whether `word` is a binary that the pattern covers, and appends the new values of its
 * variables to `bindings`. A count sees the values that are there. */
bool esi_binary_match(uint64_t word, const struct esi_segments *pattern, struct esi_bindings *bindings);

/* Called for a mistake of the program: the module proc ends the calling process here. Set once, before there
 * are threads. */
extern void (*esi_binary_misused)(const char *reason);

#endif
