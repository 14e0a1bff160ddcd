/* entity/store/extension.h - what our own stores can do beyond engset/store.h. The rules of that header apply. */
#ifndef ENTITY_STORE_EXTENSION_H
#define ENTITY_STORE_EXTENSION_H

#include <engset/store.h>
#include <string.h>

/* A compare-and-swap of the number that a service stores for another one: outbox/marks.h. */
struct esi_store_mark {
    int64_t slot;              /* negative, and no other shard of the fences; its number is 0 at first */
    int64_t expected, desired; /* equal: the number is only read */
    int64_t value;             /* the result: the number afterwards */
};

struct esi_store_extension {
    const es_store *store; /* that has this extension */

    /* Returns a positive number. Two connections, of any service or node, have the same one only if each sees all
     * commits of the other. */
    int64_t (*timeline)(const void *connection);

    es_err (*swap_mark)(void *connection, struct esi_store_mark *mark, int64_t deadline_ns);

    /* Replaces `name` by the next service of the database that has alarms or messages, or by "". */
    es_err (*next_busy_service)(void *connection, char *name, size_t size, int64_t deadline_ns);
};

/* NULL: it has none. A program's modified copy of a store does not inherit it. */
static inline const struct esi_store_extension *esi_store_extension_of(const es_store *store)
{
    const struct esi_store_extension *extension = store->esi_extension;
    const size_t size = offsetof(es_store, esi_extension) - offsetof(es_store, open);
    if (!extension)
        return NULL;
    const char *own = (const char *)store, *original = (const char *)extension->store;
    return memcmp(own + offsetof(es_store, open), original + offsetof(es_store, open), size) == 0 ? extension
                                                                                                  : NULL;
}

#endif
