/* entity/row.h - the stored form of a state: its fields by their names, and a version number. The format is in
 * docs/reference/stored-state.md. Errors have a detail. Process only. */
#ifndef ENTITY_ROW_H
#define ENTITY_ROW_H

#include <engset/struct.h>

enum { ESI_ROW_BYTES_MAX = 16 << 20 };

/* Writes the row of `state` to `*out`, a binary that the caller owns until es_drop(). Equal states give equal
 * bytes. `previous` is the row that it replaces, or is empty: its fields that `type` lacks stay.
 *   ES_EINVAL  the row could not be read again
 *   ES_ELIMIT  it is too large */
ES_CHECKED es_err esi_row_encode(const struct es_struct_descriptor *type, const void *state, int32_t version,
                                 es_bin previous, es_term *out);

/* Fills the zeroed `state` from `row`; the process owns its terms, as by es_keep(). `*fields` is a map of all the
 * row's fields, which the caller owns until es_drop(). ES_EINVAL: the row cannot be read. */
ES_CHECKED es_err esi_row_decode(const struct es_struct_descriptor *type, es_bin row, void *state,
                                 int32_t *version, es_term *fields);

/* ES_EINVAL: a field of `type` cannot be stored, such as a pid. */
ES_CHECKED es_err esi_row_check_type(const struct es_struct_descriptor *type);

/* ES_EINVAL: a field has its name in both, but not the same type, so one could not read the other's rows. */
ES_CHECKED es_err esi_row_check_change(const struct es_struct_descriptor *from,
                                       const struct es_struct_descriptor *to);

#endif
