/* term_map.c - finds and inserts the entries of a map whose keys are terms. */
#include "term/term_map.h"

#include "base/assert.h"
#include "base/list.h"
#include "term/compare.h"
#include "term/copy.h"
#include "term/scan.h"
#include "term/work.h"

/* No two words have the same digest, and its low bits depend on the whole word. */
static uint64_t word_digest(uint64_t word)
{
    const uint64_t product = word * 0x9e3779b97f4a7c15;
    return product ^ product >> 32;
}

/* The secret is a constant, so that a simulated run repeats. The tree is balanced whatever the digests are. */
es_err esi_term_map_digest(es_term key, uint64_t *out)
{
    static const uint64_t secret[2];
    size_t words;
    if (!esi_term_is_word(key))
        return esi_scan_digest(key, secret, &words, out);
    *out = word_digest(key.w);
    return ES_OK;
}

/* Returns the first entry with the digest of `at`, and a higher rank; or NULL. */
static struct esi_term_entry *entry_after(const struct esi_map *map, struct esi_key at)
{
    struct esi_map_node *node = esi_map_next_after(map, at);
    return node && node->key.a == at.a ? ESI_CONTAINER_OF(node, struct esi_term_entry, node) : NULL;
}

es_err esi_term_map_search(const struct esi_map *map, es_term key, uint64_t digest,
                           struct esi_term_entry **out)
{
    struct esi_term_entry *entry = entry_after(map, (struct esi_key){digest, 0});
    *out = NULL;
    for (; entry && entry->key.w != key.w; entry = entry_after(map, entry->node.key)) {
        bool has_failed = false;
        const int order = esi_compare_try(entry->key, key, true, &has_failed);
        if (has_failed)
            return ES_ENOMEM;
        if (order == 0)
            break;
    }
    *out = entry;
    return ES_OK;
}

void esi_term_map_insert(struct esi_map *map, struct esi_term_entry *entry, es_term key, uint64_t digest,
                         uint64_t rank)
{
    esi_assert(rank > 0);
    entry->key = key;
    const bool is_new = esi_map_insert(map, &entry->node, (struct esi_key){digest, rank});
    esi_assert(is_new);
}

uint64_t esi_term_map_front_rank(const struct esi_map *map, uint64_t digest)
{
    const struct esi_term_entry *first = entry_after(map, (struct esi_key){digest, 0});
    return first ? first->node.key.b - 1 : UINT64_MAX;
}

static void term_map_require(es_err error)
{
    if (error == ES_ENOMEM && esi_work_no_memory)
        esi_work_no_memory();
    esi_assert(error == ES_OK);
}

struct esi_term_entry *esi_term_map_find(const struct esi_map *map, es_term key)
{
    struct esi_term_entry *entry = NULL;
    uint64_t digest;
    if (!map->root)
        return NULL;
    const es_err error = esi_term_map_digest(key, &digest);
    if (error == ES_EINVAL) /* no entry has a pattern as its key */
        return NULL;
    term_map_require(error);
    term_map_require(esi_term_map_search(map, key, digest, &entry));
    return entry;
}

void esi_term_map_add(struct esi_map *map, struct esi_term_entry *entry, es_term key)
{
    uint64_t digest;
    term_map_require(esi_term_map_digest(key, &digest));
    esi_term_map_insert(map, entry, key, digest, esi_term_map_front_rank(map, digest));
}
