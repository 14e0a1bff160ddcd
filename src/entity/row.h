/* entity/row.h - the stored form of a state: its fields by their names, and a version number. The format is in
 * docs/clusters/stores.md. Errors have a detail. Process only. */
#ifndef ENTITY_ROW_H
#define ENTITY_ROW_H

#include <engset/struct.h>

enum { ESI_ROW_BYTES_MAX = 16 << 20 };

/* The two differ in this number alone. Engset 0.3.0 refuses the second, and so cannot overlook an alarm. */
enum esi_row_format { ESI_ROW_PLAIN = 1, ESI_ROW_WITH_EXTRA };

/* Writes the row of `state` to `*out`, a binary that the caller owns until es_drop(). Equal states give equal
 * bytes. `previous` is the row that it replaces, or is empty: its fields that `type` lacks stay.
 *   ES_EINVAL  the row could not be read again, the process does not own a term, or ES_ENUM() lacks a new value
 *   ES_ELIMIT  it is too large */
ES_CHECKED es_err esi_row_encode_as(enum esi_row_format format, const struct es_struct_descriptor *type,
                                    const void *state, int32_t version, es_bin previous, es_term *out);

ES_CHECKED static inline es_err esi_row_encode(const struct es_struct_descriptor *type, const void *state,
                                               int32_t version, es_bin previous, es_term *out)
{
    return esi_row_encode_as(ESI_ROW_PLAIN, type, state, version, previous, out);
}

/* Fills the zeroed `state` from `row`; the process owns its terms, as by es_keep(). `*fields` is a map of all the
 * row's fields, which the caller owns until es_drop(). ES_EINVAL: the row cannot be read. */
ES_CHECKED es_err esi_row_decode(const struct es_struct_descriptor *type, es_bin row, void *state,
                                 int32_t *version, es_term *fields);

/* ES_EINVAL: a field of `type` cannot be stored, such as a pid. */
ES_CHECKED es_err esi_row_check_type(const struct es_struct_descriptor *type);

/* ES_EINVAL: `newer` could not read the rows of `older`, since a field has another type, or an array is shorter.
 * A rollback asks with the same order: the older code then refuses each row with a longer array. */
ES_CHECKED es_err esi_row_check_change(const struct es_struct_descriptor *older,
                                       const struct es_struct_descriptor *newer);

#endif
