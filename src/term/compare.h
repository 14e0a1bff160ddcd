/* term/compare.h - the order of all terms, for the rest of the runtime.
 *
 * es_compare() and es_equal() are public: see engset/term.h. */
#ifndef TERM_COMPARE_H
#define TERM_COMPARE_H

#include <engset/term.h>

/* The order of keys in maps: as es_compare(), but an integer comes before an equal float, so that 1 and 1.0
 * are two keys. */
int esi_compare_keys(es_term a, es_term b);

/* As esi_compare_keys() or es_compare(), for a caller that must not end. Without memory it sets `*has_failed`. */
int esi_compare_try(es_term a, es_term b, bool as_keys, bool *has_failed);

/* Sets the name of this node, because pids are ordered by the names of their nodes. Any thread. Before the
 * call the name is nonode@nohost with creation 0. */
void esi_node_set(es_atom name, uint32_t creation);

/* Returns the name of this node. */
es_atom esi_node_name(void);

/* Is this the name of this node, now or before it joined a cluster? */
static inline bool esi_node_is_here(es_atom node)
{
    return es_atom_equal(node, es_am_nonode_nohost) || es_atom_equal(node, esi_node_name());
}

uint32_t esi_node_creation(void);

#endif
