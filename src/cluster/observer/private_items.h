/* cluster/observer/private_items.h - the items of process_info/2 that a process does not publish: its stack,
 * messages, links and monitors. */
#ifndef CLUSTER_OBSERVER_PRIVATE_ITEMS_H
#define CLUSTER_OBSERVER_PRIVATE_ITEMS_H

#include <engset/build.h>
#include <engset/process.h>

/* Adds the value for `key`. False: it is not such an item, or the process cannot be read. Process only. */
bool esi_build_private_item(es_builder *b, const es_info *info, es_atom key);

#endif
