/* cluster/service/publish.h - gives the copy of a service its global name. A process of its own does that,
 * since `global` waits for each connected node, also for one that has lost its power. */
#ifndef CLUSTER_SERVICE_PUBLISH_H
#define CLUSTER_SERVICE_PUBLISH_H

#include <engset/term.h>

/* All zero: nothing is published. */
struct esi_publication {
    es_pid pid, publisher;
};

/* From now on `pid` is to have the name; ES_NO_PID: no process of this node. The publisher is linked to the
 * caller, and a later call replaces one that has ended. Does not wait. */
void esi_publication_set(struct esi_publication *p, es_atom name, es_pid pid);

#endif
