/* term_map.c - a map whose keys are terms: a tree by their hashes. Keys with equal hashes are numbered. */
#include "cluster/term_map.h"

#include <engset/memory.h>
#include <engset/process.h>
#include "base/assert.h"
#include "base/fnv.h"
#include "base/list.h"
#include "term/encode.h"

/* FNV-1a over the external format: equal terms have the same bytes. */
static uint64_t hash_of(es_term term)
{
    struct esi_encoder encoder;
    uint8_t bytes[ESI_ENCODE_HEAD_MAX];
    uint64_t hash = ESI_FNV_OF_NOTHING;
    int64_t got;
    esi_encode_start(&encoder, term);
    do {
        got = esi_encode_some(&encoder, bytes, sizeof bytes);
        if (got > 0)
            hash = esi_fnv_add(hash, bytes, (size_t)got);
    } while (got == (int64_t)sizeof bytes);
    esi_encode_end(&encoder);
    if (got < 0)
        es_exit(es_am_system_limit);
    return hash;
}

static struct esi_entry *entry_of(struct esi_map_node *node)
{
    return node ? ESI_CONTAINER_OF(node, struct esi_entry, node) : NULL;
}

struct esi_entry *esi_term_map_find(const struct esi_map *map, es_term key)
{
    struct esi_key at = {hash_of(key), 0};
    struct esi_entry *entry;
    while ((entry = entry_of(esi_map_next_after(map, at))) && entry->node.key.a == at.a) {
        if (es_equal(entry->key, key))
            return entry;
        at = entry->node.key;
    }
    return NULL;
}

void esi_term_map_add(struct esi_map *map, struct esi_entry *entry, es_term key)
{
    esi_check(!esi_term_map_find(map, key));
    struct esi_key at = {hash_of(key), 1};
    entry->key = es_keep(key);
    while (!esi_map_insert(map, &entry->node, at))
        at.b++;
}

void esi_term_map_remove(struct esi_map *map, struct esi_entry *entry)
{
    esi_check(esi_map_find(map, entry->node.key) == &entry->node);
    esi_map_remove(map, &entry->node);
    es_drop(entry->key);
}

struct esi_entry *esi_term_map_first(const struct esi_map *map)
{
    return entry_of(esi_map_first(map));
}

struct esi_entry *esi_term_map_next(const struct esi_map *map, const struct esi_entry *entry)
{
    return entry_of(esi_map_next_after(map, entry->node.key));
}
