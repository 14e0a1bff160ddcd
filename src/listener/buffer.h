/* listener/buffer.h - a queue of bytes in the memory of the calling process. Call outside the runtime. */
#ifndef LISTENER_BUFFER_H
#define LISTENER_BUFFER_H

#include <engset/term.h>
#include "proc/mailbox/message.h"

/* The data are in [start, end). All zero: it is empty. */
struct esi_buffer {
    uint8_t *bytes; /* the payload of a block */
    size_t start, end;
};

static inline size_t esi_buffer_capacity(const struct esi_buffer *b)
{
    return b->bytes ? esi_message_of(b->bytes)->size_bytes - sizeof(struct esi_message) : 0;
}

static inline size_t esi_buffer_size(const struct esi_buffer *b)
{
    return b->end - b->start;
}

static inline es_bin esi_buffer_get(const struct esi_buffer *b)
{
    return es_bytes(b->bytes ? b->bytes + b->start : (const uint8_t *)"", esi_buffer_size(b));
}

void esi_buffer_grow(struct esi_buffer *b, size_t more);

/* Returns space for `more` bytes (not 0) at `end`. Without memory the process ends with system_limit. */
static inline uint8_t *esi_buffer_reserve(struct esi_buffer *b, size_t more)
{
    if (esi_buffer_capacity(b) - b->end < more)
        esi_buffer_grow(b, more);
    return b->bytes + b->end;
}

void esi_buffer_append(struct esi_buffer *b, es_bin bytes);

/* Drops the data, and frees the memory. */
void esi_buffer_clear(struct esi_buffer *b);

/* Frees the memory of a buffer that is empty, so that an idle connection has none. */
static inline void esi_buffer_trim(struct esi_buffer *b)
{
    if (b->bytes && b->start >= b->end)
        esi_buffer_clear(b);
}

#endif
