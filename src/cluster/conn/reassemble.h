/* cluster/conn/reassemble.h - puts together the messages that another node sends in fragments. All memory
 * belongs to the calling process, which reads the connection. */
#ifndef CLUSTER_CONN_REASSEMBLE_H
#define CLUSTER_CONN_REASSEMBLE_H

#include <engset/term.h>
#include "base/map.h"
#include "cluster/conn/atom_cache.h"

struct esi_reassembly {
    struct esi_map by_sequence;
    size_t bytes; /* of all unfinished messages, including overhead */
};

/* A message of which all fragments have come. */
struct esi_reassembled {
    es_term control;            /* the caller drops it */
    struct esi_shared *payload; /* the caller releases it */
};

/* Adds a fragment of a message. `left` counts down to 1. `control` is that of the first fragment, and
 * es_none() in a later one. `list` (may be NULL) has the atoms of the first fragment, and gets those of the
 * message when it is whole. Then `*whole` has the message; otherwise whole->control is es_none(). Returns
 * NULL, or an error text. */
const char *esi_reassembly_add(struct esi_reassembly *parts, uint64_t sequence, uint64_t left,
                               es_term control, const uint8_t *bytes, size_t size, struct esi_atom_list *list,
                               struct esi_reassembled *whole);

/* Returns the destination of a later fragment, so that the caller can read into it before
 * esi_reassembly_add(). NULL: the fragment is out of order, or exceeds the limit. */
uint8_t *esi_reassembly_reserve(struct esi_reassembly *parts, uint64_t sequence, uint64_t left, size_t size);

/* Returns an empty table, which is freed when the calling process ends. Without memory the process ends. */
struct esi_reassembly *esi_reassembly_new(void);

#endif
