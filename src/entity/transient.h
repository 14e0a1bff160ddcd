/* entity/transient.h - leaves out the fields of a state that have ES_TRANSIENT(), also in nested structs.
 *
 * Each type is the program's own descriptor: the library's permanent copy has no transient fields. */
#ifndef ENTITY_TRANSIENT_H
#define ENTITY_TRANSIENT_H

#include <engset/struct.h>

/* Sets the transient fields to zero. It drops no term. */
void esi_transient_clear(const struct es_struct_descriptor *type, void *object);

/* Do the other fields of `a` and `b` have the same bytes? */
bool esi_transient_is_rest_equal(const struct es_struct_descriptor *type, const void *a, const void *b);

/* Returns the tuple of `state` with zeros for its transient fields. The caller owns it until es_drop(). Process
 * only. */
es_term esi_transient_omit(const struct es_struct_descriptor *type, const void *state);

/* Do both describe the same struct, with the same transient fields? */
bool esi_transient_is_same_type(const struct es_struct_descriptor *a, const struct es_struct_descriptor *b);

#endif
