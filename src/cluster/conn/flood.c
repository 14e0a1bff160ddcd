/* flood.c - see flood.h. */
#include "cluster/conn/flood.h"

#include <stdbool.h>

enum {
    SHORT_READS = 32,
    SMALL_READS = 16,
    SHORT_BYTES = 1024,
    GAP_NS = 50000,
    PAUSE_FIRST_NS = 200000,
    PAUSE_MOST_NS = 1600000,
    PAUSE_BEHIND_NS = 25600000,
    JOINED_BYTES = 8192,
    PAUSE_NS_A_BYTE = 200, /* a flood brings at least 5 MB a second */
    SLOW_NS_A_BYTE = 2000, /* 0.5 MB a second, while the other node is behind */
    MANY_SENT = 256
};

/* Counts a read of the flood. */
static int64_t flood_go_on(struct esi_flood *flood, int64_t most_ns)
{
    if (flood->reads < SHORT_READS)
        flood->reads++;
    else
        flood->pause_ns = flood->pause_ns ? 2 * flood->pause_ns : PAUSE_FIRST_NS;
    if (flood->pause_ns > most_ns)
        flood->pause_ns = most_ns;
    if (flood->pause_ns > PAUSE_MOST_NS)
        flood->small_reads = SMALL_READS;
    else if (flood->small_reads > 0)
        flood->small_reads--;
    return flood->pause_ns;
}

static int64_t flood_end(struct esi_flood *flood)
{
    *flood = (struct esi_flood){.last_ns = flood->last_ns};
    return 0;
}

/* The other node waits for no message, and may be slow for a while. */
static int64_t flood_note_behind(struct esi_flood *flood, int64_t got_bytes)
{
    flood->joined_bytes += got_bytes;
    if (got_bytes >= JOINED_BYTES)
        return 0; /* what the other system has kept back: a pause would limit the rate */
    const bool goes_on = flood->joined_bytes >= flood->pause_ns / SLOW_NS_A_BYTE;
    flood->joined_bytes = 0;
    return goes_on ? flood_go_on(flood, PAUSE_BEHIND_NS) : flood_end(flood);
}

int64_t esi_flood_note(struct esi_flood *flood, int64_t got_bytes, int64_t sent, bool is_behind,
                       int64_t now_ns)
{
    const int64_t gap_ns = now_ns - flood->last_ns;
    flood->last_ns = now_ns;
    if (is_behind && flood->pause_ns)
        return flood_note_behind(flood, got_bytes);
    bool goes_on = flood->pause_ns ? got_bytes >= flood->pause_ns / PAUSE_NS_A_BYTE
                                   : got_bytes < SHORT_BYTES && gap_ns < GAP_NS;
    return goes_on && (is_behind || sent == 0 || sent >= MANY_SENT) ? flood_go_on(flood, PAUSE_MOST_NS)
                                                                    : flood_end(flood);
}
