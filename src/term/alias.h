/* term/alias.h - the names that this node and one of its processes have on the connection to an isolated
 * child (isolate/). They do not change when the node joins a cluster. */
#ifndef TERM_ALIAS_H
#define TERM_ALIAS_H

#include <engset/term.h>

struct esi_alias {
    es_atom node;   /* stands for this node, with the creation 0 */
    uint64_t here;  /* the id of the local process that stands for the child */
    es_pid there;   /* the child itself; ES_NO_PID: processes have no other names */
    uint32_t maker; /* the child's node: references that others made are covered (cover.h). 0: none is */
};

#endif
