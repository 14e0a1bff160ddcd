/* term/struct.h - converts struct messages to tuples and back.
 *
 * engset/struct.h gives the rules for each type of field. These functions do not change the owner of the
 * struct. */
#ifndef TERM_STRUCT_H
#define TERM_STRUCT_H

#include <engset/struct.h>
#include "term/copy.h"

/* Writes the library's own copy of `type` to `*out`, and makes it if necessary. The copy is permanent,
 * because the module that contains the descriptor may be closed. ES_ELIMIT, ES_ENOMEM: as es_atom_make(). Any
 * thread. */
ES_CHECKED es_err esi_struct_keep(const struct es_struct_descriptor *type,
                                  const struct es_struct_descriptor **out);

/* Returns the library's own copy of `type`; NULL: there was none, and it could not be made. Code that stores
 * a type must store this copy. No field of it is transient, so it cannot describe a row. */
static inline const struct es_struct_descriptor *esi_struct_kept(const struct es_struct_descriptor *type)
{
    const struct es_struct_descriptor *kept = NULL;
    /* acquire: pairs with the release in esi_struct_keep(), so that the copy is there. */
    uint64_t word = __atomic_load_n(&type->atom->w, __ATOMIC_ACQUIRE);
    /* it is the copy itself */
    if (esi_tag(word) == ESI_TAG_ATOM)
        return type;
    if (word)
        return (const struct es_struct_descriptor *)(uintptr_t)word;
    return esi_struct_keep(type, &kept) == ES_OK ? kept : NULL;
}

/* Does the struct have a field of the type es_term, also in a nested struct? `kept`: the library's copy. */
struct esi_kept_struct {
    struct es_struct_descriptor type;
    bool has_terms;
};
static inline bool esi_struct_has_terms(const struct es_struct_descriptor *kept)
{
    return ((const struct esi_kept_struct *)kept)->has_terms;
}

/* Calls `visit` for each term in `object` that is more than its word, until one call returns an error. */
es_err esi_struct_each_term(const struct es_struct_descriptor *type, void *object,
                            es_err (*visit)(es_term *term, void *context), void *context);

/* Writes the atom of the struct's name to `*out`. ES_ELIMIT, ES_ENOMEM: as es_atom_make(). Any thread. */
ES_CHECKED es_err esi_struct_atom(const struct es_struct_descriptor *type, es_atom *out);

/* Returns whether both describe the same struct, apart from ES_TRANSIENT(). Any thread. */
bool esi_struct_is_same(const struct es_struct_descriptor *a, const struct es_struct_descriptor *b);

/* Returns the tag (term/tag.h) of the struct's tuple form; ESI_TAG_OTHER if its atom cannot be made. */
uint32_t esi_struct_tag(const struct es_struct_descriptor *type);

/* Returns the number of words that esi_struct_to_term() writes. SIZE_MAX: a term in it cannot be copied, as
 * by esi_term_measure(). Any thread. */
size_t esi_struct_measure(const struct es_struct_descriptor *type, const void *object);

/* Writes {name, Field, ...} at `to` and adds long binaries at the front of `*chain`. Returns "no term" and
 * leaves `*chain` unchanged if there is no memory for these or for the atom. */
es_term esi_struct_to_term(const struct es_struct_descriptor *type, const void *object, uint64_t *to,
                           struct esi_offheap **chain);

/* Fills `*object` (type->size bytes) from such a tuple. After an error it may be partly written. Its
 * terms are parts of `term`.
 *   ES_EINVAL  the term is not a tuple of this name and size, or an element has another type
 *   ES_ERANGE  a number does not fit, or there are too many or too few bytes or elements
 *
 * Any thread. */
ES_CHECKED es_err esi_struct_from_term(const struct es_struct_descriptor *type, es_term term, void *object);

/* Returns the size of one element of an array, or of a field that is no array. */
size_t esi_field_stride(const struct es_struct_field *field);

/* Returns one element of a field of integers, converted to int64_t. */
int64_t esi_field_integer(const struct es_struct_field *field, const void *element);

/* Measure and convert one field of `object`. esi_field_to_term() writes at `*to`, which moves behind what it has
 * written, and returns "no term" if there is no memory. */
size_t esi_field_measure(const struct es_struct_field *field, const void *object);
es_term esi_field_to_term(const struct es_struct_field *field, const void *object, uint64_t **to,
                          struct esi_offheap **chain);
ES_CHECKED es_err esi_field_from_term(const struct es_struct_field *field, es_term term, void *object);

#endif
