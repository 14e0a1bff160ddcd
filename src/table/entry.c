/* entry.c - makes, frees and compares the entries of a table. */
#include "table/entry.h"

#include "base/shadow.h"
#include "proc/mailbox/block.h"

struct esi_entry *esi_entry_new(size_t prefix_bytes, es_term key, size_t key_words, es_term value,
                                size_t value_words)
{
    size_t bytes = prefix_bytes + sizeof(struct esi_entry) + (key_words + value_words) * sizeof(uint64_t);
    /* The program sees only copies of an entry. */
    char *block = esi_shadow_is_on() ? esi_shadow.alloc_unchecked(bytes) : esi_block_alloc_here(bytes);
    if (!block)
        return NULL;
    struct esi_entry *entry = (void *)(block + prefix_bytes);
    *entry =
        (struct esi_entry){.prefix_bytes = (uint8_t)prefix_bytes, .block_bytes = bytes & UINT64_MAX >> 8};
    entry->key = key_words ? esi_term_copy(key, entry->words, &entry->offheap) : key;
    entry->value = value_words ? esi_term_copy(value, entry->words + key_words, &entry->offheap) : value;
    if (!es_is_none(entry->key) && !es_is_none(entry->value))
        return entry;
    esi_entry_free(entry);
    return NULL;
}

void esi_entry_free(struct esi_entry *entry)
{
    if (entry->offheap)
        esi_offheap_release(entry->offheap);
    char *block = (char *)entry - entry->prefix_bytes;
    if (esi_shadow_is_on())
        esi_shadow.free_unchecked(block);
    else
        esi_block_free_here(block, entry->block_bytes);
}

es_err esi_entry_copy_value(const struct esi_entry *entry, struct esi_message **out)
{
    enum { SHORT_WORDS = 16 };
    const size_t words = esi_entry_value_words(entry);
    if (words <= SHORT_WORDS || entry->offheap) /* the chain may include binaries of the key */
        return esi_message_copy_here(entry->value, out);
    struct esi_message *copy = esi_message_new_for_terms(words * sizeof(uint64_t));
    if (!copy)
        return ES_ENOMEM;
    const struct esi_term_block from = {entry->value, esi_box(entry->value.w & ~(uint64_t)7), words, NULL};
    copy->term = esi_term_clone(&from, copy->words, &copy->offheap);
    copy->tag = esi_term_tag(copy->term);
    *out = copy;
    return ES_OK;
}

int esi_entry_compare(es_term a, es_term b, bool is_exact, bool *has_failed)
{
    const uint64_t *x = esi_box(a.w), *y = esi_box(b.w);
    if (es_is_tuple(a) && es_is_tuple(b) && x[0] == y[0]) {
        const uint64_t count = esi_header_count(x[0]);
        uint64_t i = 1;
        while (i <= count && x[i] == y[i])
            i++;
        if (i > count)
            return 0;
        if (esi_tag(x[i]) == ESI_TAG_INT && esi_tag(y[i]) == ESI_TAG_INT)
            return esi_small(x[i]) < esi_small(y[i]) ? -1 : 1;
    }
    return esi_compare_try(a, b, is_exact, has_failed);
}

const uint64_t *esi_entry_map_find(const uint64_t *map, es_term key, bool *has_failed)
{
    struct esi_search search = {0};
    const uint64_t *keys = map + 1;
    for (uint64_t low = 0, high = esi_header_count(map[0]); low < high;) {
        const uint64_t middle = low + (high - low) / 2;
        if (keys[middle] == key.w)
            return &keys[middle];
        const int order = esi_search_compare(&search, key, (es_term){keys[middle]}, true);
        *has_failed |= search.has_failed;
        if (order == 0)
            return &keys[middle];
        if (order < 0)
            high = middle;
        else
            low = middle + 1;
    }
    return NULL;
}
