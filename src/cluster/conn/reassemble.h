/* cluster/conn/reassemble.h - puts together the messages that another node sends in fragments. All of it belongs to the
 * calling process, which reads the connection. */
#ifndef CLUSTER_CONN_REASSEMBLE_H
#define CLUSTER_CONN_REASSEMBLE_H

#include <engset/term.h>
#include "base/map.h"
#include "cluster/conn/atom_list.h"

struct esi_parts {
    struct esi_map by_sequence;
    size_t bytes; /* of all unfinished messages, with what is kept beside them */
};

/* A message of which all fragments have come. */
struct esi_whole {
    es_term control;            /* the caller drops it */
    struct esi_shared *payload; /* the caller releases it */
};

/* A fragment of a message. `left` counts down to 1. `control` is that of the first fragment, and
 * es_none() in a later one. `list` (may be NULL) has the atoms of the first fragment, and gets those of the
 * message when it is whole. Then `*whole` has the message; otherwise whole->control is es_none(). Returns
 * NULL, or what is wrong. */
const char *esi_parts_add(struct esi_parts *parts, uint64_t sequence, uint64_t left, es_term control,
                          const uint8_t *bytes, size_t size, struct esi_atom_list *list,
                          struct esi_whole *whole);

/* Returns where the bytes of a later fragment belong, so that they can be read to there before esi_parts_add()
 * gets them. NULL: this fragment is not the next one of its message, or there is too much. */
uint8_t *esi_parts_place(struct esi_parts *parts, uint64_t sequence, uint64_t left, size_t size);

/* Makes an empty one, which goes with the calling process. Without memory the process ends. */
struct esi_parts *esi_parts_new(void);

#endif
