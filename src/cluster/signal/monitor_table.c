/* monitor_table.c - monitors by which processes of another node watch local ones. */
#include "cluster/signal/monitor_table.h"

#include <engset/memory.h>
#include "base/list.h"

struct entry {
    struct esi_map_node here_node, there_node;
    es_pid watcher;
    es_ref here, there;
    es_term object;
};

static struct esi_key key_of(es_ref ref)
{
    return (struct esi_key){ref.id ^ (uint64_t)ref.first << 40, ref.pid};
}

void esi_monitor_table_add(struct esi_monitor_table *table, es_ref here, es_pid watcher, es_ref there,
                           es_term object)
{
    struct entry *entry = es_alloc(sizeof *entry);
    entry->watcher = watcher;
    entry->here = here;
    entry->there = there;
    entry->object = es_keep(object);
    if (esi_map_insert(&table->by_there, &entry->there_node, key_of(there))) {
        esi_map_insert(&table->by_here, &entry->here_node, key_of(here));
    } else { /* the other node uses a reference twice */
        es_drop(entry->object);
        es_free(entry);
    }
}

static void entry_remove(struct esi_monitor_table *table, struct entry *entry)
{
    esi_map_remove(&table->by_here, &entry->here_node);
    esi_map_remove(&table->by_there, &entry->there_node);
    es_free(entry);
}

es_ref esi_monitor_table_find(const struct esi_monitor_table *table, es_ref there)
{
    const struct esi_map_node *node = esi_map_find(&table->by_there, key_of(there));
    return node ? ESI_CONTAINER_OF(node, struct entry, there_node)->here : (es_ref){0};
}

es_ref esi_monitor_table_remove(struct esi_monitor_table *table, es_ref there)
{
    struct esi_map_node *node = esi_map_find(&table->by_there, key_of(there));
    if (!node)
        return (es_ref){0};
    struct entry *entry = ESI_CONTAINER_OF(node, struct entry, there_node);
    es_ref here = entry->here;
    es_drop(entry->object);
    entry_remove(table, entry);
    return here;
}

bool esi_monitor_table_take(struct esi_monitor_table *table, es_ref here, es_pid *watcher, es_ref *there,
                            es_term *object)
{
    struct esi_map_node *node = esi_map_find(&table->by_here, key_of(here));
    if (!node)
        return false;
    struct entry *entry = ESI_CONTAINER_OF(node, struct entry, here_node);
    *watcher = entry->watcher;
    *there = entry->there;
    *object = entry->object;
    entry_remove(table, entry);
    return true;
}
