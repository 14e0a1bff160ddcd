/* term/builder.h - puts a term together whose size is known only at the end.
 *
 * Values stay on a stack until the bracket around them closes, and then become one value. Values and their
 * parts are in temporary memory, from which the finished term is copied. */
#ifndef TERM_BUILDER_H
#define TERM_BUILDER_H

#include <engset/term.h>

struct esi_offheap;
struct esi_builder_chunk;

enum esi_bracket_kind { ESI_IN_TUPLE, ESI_IN_LIST, ESI_IN_MAP };

/* An open bracket. `first` is the index of its first value on the value stack. */
struct esi_bracket {
    enum esi_bracket_kind kind;
    size_t first;
    bool has_tail; /* of a list: its last value is the tail */
};

struct esi_builder {
    struct esi_builder_chunk *chunk;
    uint64_t *free_words;
    size_t free_count;
    size_t used_bytes; /* of the marked words, and of the shared binaries that esi_builder_copy() has added */
    struct esi_offheap *offheap;
    es_term *values;
    size_t value_count, value_room;
    struct esi_bracket *brackets;
    size_t bracket_count, bracket_room;
};

/* A builder begins as all zeros. The functions below return false, or NULL, if there is no memory. */

/* Returns `count` words that do not move; those that the caller uses must then be marked. */
uint64_t *esi_builder_words(struct esi_builder *builder, size_t count);

/* Marks the words up to `end` as used. */
void esi_builder_use(struct esi_builder *builder, const uint64_t *end);

/* Adds a value, whose words are in the builder. */
bool esi_builder_push(struct esi_builder *builder, es_term value);

/* Adds a copy of `value`, which may be anywhere. ES_EINVAL: it contains a pattern. ES_ENOMEM. */
ES_CHECKED es_err esi_builder_copy(struct esi_builder *builder, es_term value);

/* Opens a bracket. The values that follow are in it; in a map, keys and values alternate. */
bool esi_builder_open(struct esi_builder *builder, enum esi_bracket_kind kind);

/* Returns the innermost open bracket; NULL: there is none. */
static inline struct esi_bracket *esi_builder_bracket(struct esi_builder *builder)
{
    return builder->bracket_count == 0 ? NULL : &builder->brackets[builder->bracket_count - 1];
}

/* Returns the number of values in the innermost open bracket, or outside all. */
static inline size_t esi_builder_count(const struct esi_builder *builder)
{
    size_t open = builder->bracket_count;
    return builder->value_count - (open == 0 ? 0 : builder->brackets[open - 1].first);
}

/* Closes the innermost bracket: its values become one value. If a map has a key several times, the last value
 * stays, and `*has_twice` (may be NULL) is set to true. */
bool esi_builder_close(struct esi_builder *builder, bool *has_twice);

/* Frees all memory of the builder, and makes it all zeros. */
void esi_builder_fini(struct esi_builder *builder);

#endif
