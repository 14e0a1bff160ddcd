/* owned_terms.c - finds the block of a term. The first searches walk the process's memory list. Later ones use an
 * index, or walk on if there is no memory for it. */
#include "behaviour/owned_terms.h"

#include "proc/mailbox/message.h"

enum { SEARCHES_WITHOUT_INDEX = 8 };

struct esi_owned_block {
    struct esi_map_node node;
    struct esi_message *block;
};

static bool block_has_owned_terms(const struct esi_message *block)
{
    return block->state == ESI_BLOCK_OWNED && (block->has_terms || !es_is_none(block->term));
}

static uintptr_t block_end(const struct esi_message *block)
{
    return (uintptr_t)block + esi_message_block_bytes(block);
}

static struct esi_message *owned_walk(struct esi_process *self, uintptr_t root)
{
    ESI_LIST_EACH(it, &self->memory)
    {
        struct esi_message *block = ESI_CONTAINER_OF(it, struct esi_message, in_list);
        if (block_has_owned_terms(block) && root >= (uintptr_t)block->words && root < block_end(block))
            return block;
    }
    return NULL;
}

static void owned_make_index(struct esi_owned_terms *owned)
{
    ESI_LIST_EACH(it, &owned->self->memory)
    {
        owned->entry_count += block_has_owned_terms(ESI_CONTAINER_OF(it, struct esi_message, in_list));
    }
    if (owned->entry_count > 0)
        owned->entries = esi_block_alloc(owned->entry_count * sizeof *owned->entries);
    if (!owned->entries)
        return;
    struct esi_owned_block *entry = owned->entries;
    ESI_LIST_EACH(it, &owned->self->memory)
    {
        struct esi_message *block = ESI_CONTAINER_OF(it, struct esi_message, in_list);
        if (!block_has_owned_terms(block))
            continue;
        entry->block = block;
        esi_map_insert(&owned->index, &entry->node, (struct esi_key){block_end(block), 0});
        entry++;
    }
}

struct esi_message *esi_owned_terms_find(struct esi_owned_terms *owned, es_term term)
{
    const uintptr_t root = (uintptr_t)(term.w & ~(uint64_t)7);
    if (owned->search_count == SEARCHES_WITHOUT_INDEX)
        owned_make_index(owned);
    owned->search_count++;
    if (!owned->entries)
        return owned_walk(owned->self, root);
    struct esi_map_node *node = esi_map_next_after(&owned->index, (struct esi_key){root, 0});
    if (!node)
        return NULL;
    struct esi_message *block = ESI_CONTAINER_OF(node, struct esi_owned_block, node)->block;
    return root >= (uintptr_t)block->words ? block : NULL;
}

void esi_owned_terms_close(struct esi_owned_terms *owned)
{
    if (owned->entries)
        esi_block_free(owned->entries, owned->entry_count * sizeof *owned->entries);
}
