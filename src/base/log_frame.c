/* base/log_frame.c - frames the log's lines on stderr for a program that reads them. */
#include "base/log_frame.h"

#include <stdatomic.h>
#include <string.h>
#include "base/assert.h"

static const char marker[] = "\036engset\036";

enum { FRAME_NEWLINE = 037, HEAD_BYTES = sizeof marker /* with the kind in place of the NUL */ };

static _Atomic(bool) has_frames; /* relaxed: it publishes no other data */

void esi_log_frames_begin(void)
{
    atomic_store_explicit(&has_frames, true, memory_order_relaxed);
}

bool esi_log_has_frames(void)
{
    return atomic_load_explicit(&has_frames, memory_order_relaxed);
}

bool esi_log_frame(struct esi_text *line, int kind)
{
    if (!atomic_load_explicit(&has_frames, memory_order_relaxed))
        return false;
    esi_assert(line->size > HEAD_BYTES);
    const size_t capacity = line->size - 1 - HEAD_BYTES;
    const size_t length = line->length < capacity ? line->length : capacity;
    memmove(line->bytes + HEAD_BYTES, line->bytes, length);
    memcpy(line->bytes, marker, HEAD_BYTES);
    line->bytes[HEAD_BYTES - 1] = (char)kind;
    line->length = HEAD_BYTES + length;
    line->bytes[line->length] = '\0';
    for (size_t i = HEAD_BYTES; i < line->length; i++)
        if (line->bytes[i] == '\n')
            line->bytes[i] = FRAME_NEWLINE;
    return true;
}
