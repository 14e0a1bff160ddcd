/* cluster/signal/monitor_table.h - monitors by which processes of another node watch local ones.
 *
 * The carrier has the monitor, and keeps here for whom. Only the carrier calls these functions. */
#ifndef CLUSTER_SIGNAL_MONITOR_TABLE_H
#define CLUSTER_SIGNAL_MONITOR_TABLE_H

#include <engset/term.h>
#include "base/map.h"

/* All zero: empty. */
struct esi_watches {
    struct esi_map by_here, by_there; /* by the carrier's reference, and by the other node's */
};

/* `watcher` monitors `object`, a local pid or a name, by its reference `there`; the carrier does so by
 * `here`. Ends the process without memory. */
void esi_watch_add(struct esi_watches *w, es_ref here, es_pid watcher, es_ref there, es_term object);

/* The watcher no longer wants to know. Returns the carrier's reference; id 0: there is none. */
es_ref esi_watch_forget(struct esi_watches *w, es_ref there);

/* Returns the carrier's reference; id 0: there is none. */
es_ref esi_watch_here(const struct esi_watches *w, es_ref there);

/* The monitor `here` has fired: gives the watcher, its reference and the object, which the caller drops, and
 * forgets them. False: it is no monitor of another node. */
bool esi_watch_take(struct esi_watches *w, es_ref here, es_pid *watcher, es_ref *there, es_term *object);

#endif
