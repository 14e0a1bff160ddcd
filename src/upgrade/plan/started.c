/* started.c - the tables of what running processes were started with. */
#include "upgrade/plan/started.h"

#include <string.h>
#include "base/alloc.h"
#include "base/map.h"
#include "base/uninterrupted.h"
#include "proc/node/hooks.h"
#include "proc/process/exited.h"
#include "upgrade/plan/rules.h"

struct started_node {
    struct esi_map_node in_table;
    struct esi_started entry;
};

#define STARTED_OF(node) ESI_CONTAINER_OF((node), struct started_node, in_table)

static struct {
    pthread_mutex_t lock;
    struct esi_map entries[ESI_STARTED_TABLES];
    struct esi_key swept[ESI_STARTED_TABLES]; /* where the search for entries of dead processes continues */
} tables = {.lock = PTHREAD_MUTEX_INITIALIZER};

/* Frees the entries of dead processes on the way. Under the lock. */
static struct esi_map_node *started_next_living(enum esi_started_table table, struct esi_key after)
{
    struct esi_map_node *node;
    while ((node = esi_map_next_after(&tables.entries[table], after)) &&
           esi_process_has_exited(node->key.a)) {
        esi_map_remove(&tables.entries[table], node);
        esi_free(node);
    }
    return node;
}

/* Each addition checks two entries, so a table stays in proportion to its living processes. */
es_err esi_started_add(enum esi_started_table table, const struct esi_started *entry)
{
    const uint32_t before = esi_uninterrupted_lock(&tables.lock);
    for (int i = 0; i < 2; i++) {
        const struct esi_map_node *living = started_next_living(table, tables.swept[table]);
        tables.swept[table] = living ? living->key : (struct esi_key){0, 0};
    }
    struct started_node *node = esi_alloc(sizeof *node);
    const es_err error = node ? ES_OK : ES_ENOMEM;
    if (node) {
        node->entry = *entry;
        if (!esi_map_insert(&tables.entries[table], &node->in_table,
                            (struct esi_key){entry->pid.id, entry->key}))
            esi_free(node);
    }
    esi_uninterrupted_unlock(&tables.lock, before);
    return error;
}

void esi_started_remove(enum esi_started_table table, es_pid pid, uint64_t key)
{
    const uint32_t before = esi_uninterrupted_lock(&tables.lock);
    esi_free(esi_map_take(&tables.entries[table], (struct esi_key){pid.id, key}));
    esi_uninterrupted_unlock(&tables.lock, before);
}

bool esi_started_find(enum esi_started_table table, es_pid pid, uint64_t key, struct esi_started *out)
{
    const uint32_t before = esi_uninterrupted_lock(&tables.lock);
    struct esi_map_node *node = esi_map_find(&tables.entries[table], (struct esi_key){pid.id, key});
    if (node)
        *out = STARTED_OF(node)->entry;
    esi_uninterrupted_unlock(&tables.lock, before);
    return node != NULL;
}

bool esi_started_next(enum esi_started_table table, struct esi_started *entry)
{
    const uint32_t before = esi_uninterrupted_lock(&tables.lock);
    struct esi_map_node *node = started_next_living(table, (struct esi_key){entry->pid.id, entry->key});
    if (node)
        *entry = STARTED_OF(node)->entry;
    esi_uninterrupted_unlock(&tables.lock, before);
    return node != NULL;
}

static bool started_is_alike(const struct esi_started *a, const struct esi_started *b)
{
    return a->key == b->key && strcmp(a->subject, b->subject) == 0;
}

size_t esi_pending_restarts(struct esi_pending_restart *out, size_t capacity, int64_t *omitted)
{
    size_t count = 0;
    *omitted = 0;
    for (struct esi_started entry = {0}; esi_started_next(ESI_STARTED_FIELDS, &entry);) {
        size_t i = 0;
        while (i < count && !started_is_alike(&out[i].first, &entry))
            i++;
        if (i < count)
            out[i].count++;
        else if (count < capacity)
            out[count++] = (struct esi_pending_restart){
                entry, ((const struct esi_spec_field *)(uintptr_t)entry.key)->name, 1};
        else
            ++*omitted;
    }
    return count;
}

static void started_clear(void)
{
    pthread_mutex_lock(&tables.lock);
    for (int i = 0; i < ESI_STARTED_TABLES; i++) {
        while (tables.entries[i].root)
            esi_free(esi_map_take(&tables.entries[i], tables.entries[i].root->key));
    }
    pthread_mutex_unlock(&tables.lock);
}

__attribute__((constructor(150))) static void started_register(void)
{
    static struct esi_node_hooks hooks = {.without_processes = started_clear};
    esi_node_hooks_add(&hooks);
}
