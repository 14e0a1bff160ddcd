/* log/ring.h - a queue of bounded size for events that wait for their handler.
 *
 * When the ring is full, it refuses events until half of it is free. The last eighth is reserved for events
 * of level error and above, which are refused only when there is no room at all. handler.c counts, wakes and
 * writes, and has the lock. */
#ifndef LOG_RING_H
#define LOG_RING_H

#include "base/log.h"

enum { ESI_LOG_RING_BYTES = 1 << 20, ESI_LOG_RECORD_BYTES = 8192 };

struct esi_log_ring {
    char *bytes;         /* ESI_LOG_RING_BYTES, or NULL: none yet */
    uint64_t first, end; /* the records are between these positions, which grow until the ring is empty */
    bool is_refusing;
};

/* An event, with the memory that it points to. */
struct esi_log_record {
    struct esi_log_event event;
    struct esi_log_field fields[ESI_LOG_FIELDS];
    char bytes[ESI_LOG_RECORD_BYTES];
};

/* Maps the memory of the ring, if it has none. False: there is none. */
bool esi_log_ring_map(struct esi_log_ring *ring);

/* Appends a copy of `event`. Fields that make it longer than a record are left out. False: there is no room,
 * or no memory for the ring. */
bool esi_log_ring_push(struct esi_log_ring *ring, const struct esi_log_event *event);

/* Takes the oldest event out. False: the ring is empty. */
bool esi_log_ring_take(struct esi_log_ring *ring, struct esi_log_record *out);

static inline bool esi_log_ring_is_empty(const struct esi_log_ring *ring)
{
    return ring->first == ring->end;
}

/* Frees the memory. Events that still wait are lost. */
void esi_log_ring_free(struct esi_log_ring *ring);

#endif
