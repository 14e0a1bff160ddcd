/* cluster/signal/monitor_table.h - monitors by which processes of another node watch local ones.
 *
 * The connection process holds each monitor for a remote watcher, which this table records. Only that process
 * calls these functions. */
#ifndef CLUSTER_SIGNAL_MONITOR_TABLE_H
#define CLUSTER_SIGNAL_MONITOR_TABLE_H

#include <engset/term.h>
#include "base/map.h"

/* All zero: empty. */
struct esi_monitor_table {
    struct esi_map by_here, by_there; /* by the local reference, and by the peer's */
};

/* `watcher` monitors `object`, a local pid or a name, by its reference `there`; the connection process does
 * so by `here`. Ends the process without memory. */
void esi_monitor_table_add(struct esi_monitor_table *table, es_ref here, es_pid watcher, es_ref there,
                           es_term object);

/* Removes the monitor `there`, and returns its local reference; id 0: there is none. */
es_ref esi_monitor_table_remove(struct esi_monitor_table *table, es_ref there);

/* Returns the local reference of the monitor `there`; id 0: there is none. */
es_ref esi_monitor_table_find(const struct esi_monitor_table *table, es_ref there);

/* Removes the monitor `here`, which has fired. Writes the watcher, its reference, and the object, which the
 * caller drops. False: the table has no such monitor. */
bool esi_monitor_table_take(struct esi_monitor_table *table, es_ref here, es_pid *watcher, es_ref *there,
                            es_term *object);

#endif
