/* buffer.c - a queue of bytes in the memory of a connection's process.
 *
 * Unlike memory of es_alloc(), a buffer is not zeroed, and an upgrade does not search it for pointers. */
#include "listener/buffer.h"

#include <string.h>
#include "base/pool.h"
#include "proc/mailbox/block.h"
#include "proc/process/memory.h"
#include "proc/schedule/schedule.h"

/* Most output is small, and thousands of connections may hold theirs at one time (batch.h). Input needs more than
 * TINY_CAPACITY, so the program never sees a block of that size, and a guarded build need not guard it. */
enum {
    TINY_CAPACITY = 256 - sizeof(struct esi_message),
    SMALL_CAPACITY = 1024 - sizeof(struct esi_message),
    POOLED_CAPACITY = ESI_POOL_LARGEST - sizeof(struct esi_message),
};

/* A short write often follows a long one, as the end of a chunked body does. It should not double the buffer. */
enum { TRAILER_BYTES = 64 };

static uint8_t *buffer_alloc(size_t capacity)
{
    struct esi_process *self = esi_enter_here();
    struct esi_message *block =
        capacity == TINY_CAPACITY ? esi_message_new_private(capacity) : esi_message_new_here(capacity);
    if (!block)
        esi_end_with(self, es_from_atom(es_am_system_limit));
    block->term = es_nil();
    esi_memory_hang(self, block);
    esi_memory_end_if_doomed(self);
    esi_leave_here();
    return (uint8_t *)block->words;
}

/* `b` is valid at each step, since a destructor may read it after a kill. */
static void buffer_replace(struct esi_buffer *b, struct esi_buffer next)
{
    uint8_t *bytes = b->bytes;
    *b = next;
    if (!bytes)
        return;
    struct esi_message *block = esi_message_of(bytes);
    esi_memory_unhang(esi_enter_here(), block);
    if (block->size_bytes == sizeof *block + TINY_CAPACITY)
        esi_message_free_here(block);
    else
        esi_message_end_here(block);
    esi_leave_here();
}

static size_t buffer_capacity_for(size_t wanted)
{
    if (wanted <= TINY_CAPACITY)
        return TINY_CAPACITY;
    if (wanted <= SMALL_CAPACITY)
        return SMALL_CAPACITY;
    return wanted <= POOLED_CAPACITY ? POOLED_CAPACITY : wanted + TRAILER_BYTES;
}

/* The free space is at least as large as the data, so each byte is copied twice on average. */
void esi_buffer_grow(struct esi_buffer *b, size_t more)
{
    const size_t size = esi_buffer_size(b), wanted = size + (more > size ? more : size);
    const size_t capacity = buffer_capacity_for(wanted);
    uint8_t *bytes = buffer_alloc(capacity);
    if (size)
        memcpy(bytes, b->bytes + b->start, size);
    buffer_replace(b, (struct esi_buffer){bytes, 0, size});
}

void esi_buffer_append(struct esi_buffer *b, es_bin bytes)
{
    if (bytes.size)
        memcpy(esi_buffer_reserve(b, bytes.size), bytes.data, bytes.size);
    b->end += bytes.size;
}

void esi_buffer_clear(struct esi_buffer *b)
{
    esi_assert(b->start <= b->end);
    esi_assert(b->end <= esi_buffer_capacity(b));
    buffer_replace(b, (struct esi_buffer){0});
}
