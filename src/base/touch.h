/* base/touch.h - checks a caller's buffer before the runtime writes to it.
 *
 * A fault in the runtime ends the node. Outside it, a bad pointer ends only the calling process. */
#ifndef BASE_TOUCH_H
#define BASE_TOUCH_H

#include <stddef.h>

enum { ESI_TOUCH_STEP_BYTES = 4096 }; /* the smallest page */

/* Faults if the caller may not write to all of `buffer`. Its time grows with `size`, so pass only the part that
 * will be written. Call outside the runtime. */
static inline void esi_touch_buffer(void *buffer, size_t size)
{
    volatile char *bytes = buffer;
    for (size_t i = 0; i < size; i += ESI_TOUCH_STEP_BYTES)
        bytes[i] = bytes[i];
    if (size)
        bytes[size - 1] = bytes[size - 1];
}

#endif
