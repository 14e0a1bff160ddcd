/* read_coalescing.c - detects a stream of small writes by the peer, and computes the reader's pause. */
#include "cluster/conn/read_coalescing.h"

#include <stdbool.h>

enum {
    SHORT_READS = 32,
    SMALL_READS = 16,
    SHORT_BYTES = 1024,
    GAP_NS = 50000,
    PAUSE_FIRST_NS = 200000,
    PAUSE_MAX_NS = 1600000,
    PAUSE_BEHIND_NS = 25600000,
    JOINED_BYTES = 8192,
    PAUSE_NS_PER_BYTE = 200, /* a flood brings at least 5 MB a second */
    SLOW_NS_PER_BYTE = 2000, /* 0.5 MB a second, while the other node is behind */
    MANY_SENT = 256
};

/* Counts a read that continues the flood, and returns the next pause. */
static int64_t flood_continue(struct esi_coalescing *flood, int64_t max_ns)
{
    if (flood->reads < SHORT_READS)
        flood->reads++;
    else
        flood->pause_ns = flood->pause_ns ? 2 * flood->pause_ns : PAUSE_FIRST_NS;
    if (flood->pause_ns > max_ns)
        flood->pause_ns = max_ns;
    if (flood->pause_ns > PAUSE_MAX_NS)
        flood->small_reads = SMALL_READS;
    else if (flood->small_reads > 0)
        flood->small_reads--;
    return flood->pause_ns;
}

static int64_t flood_end(struct esi_coalescing *flood)
{
    *flood = (struct esi_coalescing){.last_ns = flood->last_ns};
    return 0;
}

/* Handles a read while the peer has a backlog: the peer waits for no message, and may be slow for a while. */
static int64_t flood_note_behind(struct esi_coalescing *flood, int64_t got_bytes)
{
    flood->joined_bytes += got_bytes;
    if (got_bytes >= JOINED_BYTES)
        return 0; /* the peer's kernel had queued these bytes: a pause would limit the rate */
    const bool goes_on = flood->joined_bytes >= flood->pause_ns / SLOW_NS_PER_BYTE;
    flood->joined_bytes = 0;
    return goes_on ? flood_continue(flood, PAUSE_BEHIND_NS) : flood_end(flood);
}

int64_t esi_coalescing_note(struct esi_coalescing *flood, int64_t got_bytes, int64_t sent, bool is_behind,
                            int64_t now_ns)
{
    const int64_t gap_ns = now_ns - flood->last_ns;
    flood->last_ns = now_ns;
    if (is_behind && flood->pause_ns)
        return flood_note_behind(flood, got_bytes);
    bool goes_on = flood->pause_ns ? got_bytes >= flood->pause_ns / PAUSE_NS_PER_BYTE
                                   : got_bytes < SHORT_BYTES && gap_ns < GAP_NS;
    return goes_on && (is_behind || sent == 0 || sent >= MANY_SENT) ? flood_continue(flood, PAUSE_MAX_NS)
                                                                    : flood_end(flood);
}
