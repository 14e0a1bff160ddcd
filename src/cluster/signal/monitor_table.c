/* monitor_table.c - monitors by which processes of another node watch local ones. */
#include "cluster/signal/monitor_table.h"

#include <engset/memory.h>
#include "base/list.h"

struct watch {
    struct esi_map_node here_node, there_node;
    es_pid watcher;
    es_ref here, there;
    es_term object;
};

static struct esi_key key_of(es_ref ref)
{
    return (struct esi_key){ref.id ^ (uint64_t)ref.first << 40, ref.pid};
}

void esi_watch_add(struct esi_watches *w, es_ref here, es_pid watcher, es_ref there, es_term object)
{
    struct watch *watch = es_alloc(sizeof *watch);
    watch->watcher = watcher;
    watch->here = here;
    watch->there = there;
    watch->object = es_keep(object);
    if (esi_map_insert(&w->by_there, &watch->there_node, key_of(there))) {
        esi_map_insert(&w->by_here, &watch->here_node, key_of(here));
    } else { /* the other node uses a reference twice */
        es_drop(watch->object);
        es_free(watch);
    }
}

static void watch_forget(struct esi_watches *w, struct watch *watch)
{
    esi_map_remove(&w->by_here, &watch->here_node);
    esi_map_remove(&w->by_there, &watch->there_node);
    es_free(watch);
}

es_ref esi_watch_here(const struct esi_watches *w, es_ref there)
{
    const struct esi_map_node *node = esi_map_find(&w->by_there, key_of(there));
    return node ? ESI_CONTAINER_OF(node, struct watch, there_node)->here : (es_ref){0};
}

es_ref esi_watch_forget(struct esi_watches *w, es_ref there)
{
    struct esi_map_node *node = esi_map_find(&w->by_there, key_of(there));
    if (!node)
        return (es_ref){0};
    struct watch *watch = ESI_CONTAINER_OF(node, struct watch, there_node);
    es_ref here = watch->here;
    es_drop(watch->object);
    watch_forget(w, watch);
    return here;
}

bool esi_watch_take(struct esi_watches *w, es_ref here, es_pid *watcher, es_ref *there, es_term *object)
{
    struct esi_map_node *node = esi_map_find(&w->by_here, key_of(here));
    if (!node)
        return false;
    struct watch *watch = ESI_CONTAINER_OF(node, struct watch, here_node);
    *watcher = watch->watcher;
    *there = watch->there;
    *object = watch->object;
    watch_forget(w, watch);
    return true;
}
