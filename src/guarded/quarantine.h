/* guarded/quarantine.h - queues in which freed blocks wait before their memory is used again.
 *
 * Threads have queues of their own, as far as there are enough. Messages have another queue than the blocks of
 * malloc(), which they would push out in a few milliseconds. */
#ifndef GUARDED_QUARANTINE_H
#define GUARDED_QUARANTINE_H

#include <stdbool.h>
#include <stddef.h>

/* Lies in the freed block. */
struct esi_quarantined {
    struct esi_quarantined *next;
    void *block;
};

/* Gives the block's memory back, and returns what it has cost. It runs under a lock of the quarantine. */
typedef size_t esi_quarantine_release(void *block);

/* Reads ES_QUARANTINE_MB, or ends the program with a sentence. */
void esi_quarantine_start(void);

/* Adds a block that costs so many bytes, and releases the oldest ones while the queue is over its limit. The newest
 * always stays. Any thread. */
void esi_quarantine_add(struct esi_quarantined *entry, size_t cost_bytes, bool is_message,
                        esi_quarantine_release *release);

/* No block is released between these two calls, and the caller must not free one. */
void esi_quarantine_lock_all(void);
void esi_quarantine_unlock_all(void);

#endif
