/* binaries.c - counts the shared binaries of a block in its size. */
#include "proc/mailbox/message.h"

#include "term/copy.h"

void esi_message_count_binaries(struct esi_message *block)
{
    esi_check(!block->has_binaries);
    if (!*esi_message_chain(block))
        return;
    block->has_binaries = true;
    block->size_bytes += esi_message_binary_bytes(block);
}

void esi_message_unref_binaries(struct esi_message *block)
{
    block->size_bytes = esi_message_block_bytes(block);
    block->has_binaries = false;
    esi_offheap_release(*esi_message_chain(block));
}

size_t esi_message_binary_bytes(const struct esi_message *block)
{
    if (!block->has_binaries)
        return 0;
    return esi_offheap_bytes(*esi_message_chain((struct esi_message *)(uintptr_t)block), NULL);
}
