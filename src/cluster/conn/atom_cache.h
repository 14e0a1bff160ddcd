/* cluster/conn/atom_cache.h - the list of atoms at the start of a frame between two nodes: see
 * term/atom_cache.h.
 *
 *   131 68 count:1, then if count > 0: flags of 4 bits for each atom and for the list, and the atoms:
 *                   slot:1, and for a new one length:1 (or 2) and text
 *
 * The caller reads and writes the first two bytes, which also show whether the message is fragmented. */
#ifndef CLUSTER_CONN_ATOM_CACHE_H
#define CLUSTER_CONN_ATOM_CACHE_H

#include <engset/term.h>
#include <stddef.h>
#include "term/atom_cache.h"

/* Returns the size of the list of the current frame. */
size_t esi_atom_list_size(const struct esi_atom_cache *cache);

/* Writes the list to `to`, which holds esi_atom_list_size() bytes. */
void esi_atom_list_write(const struct esi_atom_cache *cache, uint8_t *to);

/* The receiver's copy of the peer's atom cache. */
struct esi_atom_list {
    es_atom slots[ESI_ATOM_SLOTS]; /* w 0: empty; the atom `undefined` has a w too */
    es_atom atoms[ESI_ATOM_REFS];  /* of the current frame */
    uint32_t count;
    bool has_new; /* the current frame has written to `slots` */
};

/* Reads the list at `bytes`, and makes its new atoms; each one is subtracted from the quota `*new_atoms`.
 * Returns the size of the list.
 *   ES_EINVAL     it is malformed, or names an empty slot
 *   ES_ENOTFOUND  too many new atoms
 *   ES_ELIMIT     the table of atoms is full
 *   ES_ENOMEM */
int64_t esi_atom_list_read(struct esi_atom_list *list, const uint8_t *bytes, size_t size,
                           uint32_t *new_atoms);

#endif
