/* flood.c - see flood.h. */
#include "dist/flood.h"

#include <stdbool.h>

enum {
    SHORT_READS = 32,
    SHORT_BYTES = 1024,
    GAP_NS = 50000,
    PAUSE_FIRST_NS = 200000,
    PAUSE_MOST_NS = 1600000,
    PAUSE_NS_A_BYTE = 200, /* a flood brings at least 5 MB a second */
    MANY_SENT = 256
};

int64_t esi_flood_note(struct esi_flood *flood, int64_t got_bytes, int64_t sent, int64_t now_ns)
{
    bool goes_on = flood->pause_ns ? got_bytes >= flood->pause_ns / PAUSE_NS_A_BYTE
                                   : got_bytes < SHORT_BYTES && now_ns - flood->last_ns < GAP_NS;
    if (!goes_on || (sent > 0 && sent < MANY_SENT))
        *flood = (struct esi_flood){0};
    else if (flood->reads < SHORT_READS)
        flood->reads++;
    else if (flood->pause_ns < PAUSE_MOST_NS)
        flood->pause_ns = flood->pause_ns ? 2 * flood->pause_ns : PAUSE_FIRST_NS;
    flood->last_ns = now_ns;
    return flood->pause_ns;
}
