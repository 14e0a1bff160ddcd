/* setting_reads.c - the table of the settings that a release has read. */
#include "supervise/setting_reads.h"

#include "base/alloc.h"
#include "base/fnv.h"
#include "base/list.h"
#include "base/map.h"
#include "base/uninterrupted.h"
#include "proc/node/hooks.h"
#include "proc/process/exited.h"

struct read_node {
    struct esi_map_node in_table;
    struct esi_setting_read read;
};

#define READ_OF(node) (&ESI_CONTAINER_OF((node), struct read_node, in_table)->read)

static pthread_mutex_t lock = PTHREAD_MUTEX_INITIALIZER; /* guards the following */
static struct esi_map table;
static es_atom first_version; /* was current at the first read */

static struct esi_key read_key(const struct esi_setting_read *read)
{
    const uint64_t reader[] = {read->application.w, read->behaviour.w, read->time};
    return (struct esi_key){read->key.w, esi_fnv(reader, sizeof reader)};
}

bool esi_setting_read_is_held(const struct esi_setting_read *read)
{
    return !esi_process_has_exited(read->process.id);
}

/* Returns the slot of `version`, or else one that the current version does not need. */
static struct esi_versioned_rule *read_find_slot(struct esi_setting_read *read, es_atom version,
                                                 es_atom current)
{
    for (int i = 0; i < 2; i++) {
        if (es_atom_equal(read->rules[i].version, version))
            return &read->rules[i];
    }
    return &read->rules[es_atom_equal(read->rules[0].version, current) ? 1 : 0];
}

static void read_merge(struct esi_setting_read *known, const struct esi_setting_read *read, es_atom current)
{
    const struct esi_versioned_rule *new = &read->rules[0];
    struct esi_versioned_rule *slot = read_find_slot(known, new->version, current);
    if (!es_atom_equal(slot->version, new->version))
        *slot = *new;
    else if (new->is_optional)
        slot->is_optional = true;
    else
        slot->rule = new->rule;
    if (!esi_setting_read_is_held(known))
        known->process = read->process;
}

es_err esi_setting_reads_add(const struct esi_setting_read *read, es_atom current)
{
    const struct esi_key key = read_key(read);
    const uint32_t before = esi_uninterrupted_lock(&lock);
    if (!table.root)
        first_version = current;
    struct esi_map_node *known = esi_map_find(&table, key);
    struct read_node *node = known ? NULL : esi_alloc(sizeof *node);
    if (known)
        read_merge(READ_OF(known), read, current);
    if (node) {
        node->read = *read;
        esi_map_insert(&table, &node->in_table, key);
    }
    esi_uninterrupted_unlock(&lock, before);
    return known || node ? ES_OK : ES_ENOMEM;
}

bool esi_setting_reads_began_in(es_atom version)
{
    const uint32_t before = esi_uninterrupted_lock(&lock);
    const bool is_first = es_atom_equal(first_version, version);
    esi_uninterrupted_unlock(&lock, before);
    return is_first;
}

static bool reads_find_after(struct esi_key key, struct esi_setting_read *out)
{
    const uint32_t before = esi_uninterrupted_lock(&lock);
    struct esi_map_node *node = esi_map_next_after(&table, key);
    if (node)
        *out = *READ_OF(node);
    esi_uninterrupted_unlock(&lock, before);
    return node != NULL;
}

bool esi_setting_reads_next(struct esi_setting_read *read)
{
    return reads_find_after(read_key(read), read);
}

bool esi_setting_reads_next_of(es_atom application, es_atom key, struct esi_setting_read *read)
{
    bool is_found = reads_find_after(read->key.w ? read_key(read) : (struct esi_key){key.w, 0}, read);
    for (; is_found && es_atom_equal(read->key, key); is_found = esi_setting_reads_next(read)) {
        if (es_atom_equal(read->application, application))
            return true;
    }
    return false;
}

static void reads_clear(void)
{
    pthread_mutex_lock(&lock);
    first_version = (es_atom){0};
    while (table.root)
        esi_free(esi_map_take(&table, table.root->key));
    pthread_mutex_unlock(&lock);
}

__attribute__((constructor(150))) static void reads_register(void)
{
    static struct esi_node_hooks hooks = {.without_processes = reads_clear};
    esi_node_hooks_add(&hooks);
}
