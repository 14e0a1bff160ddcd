/* guarded/messages.h - allocates and frees the pool's blocks for the schedulers, without a lock. Small messages do not
 * come here: base/pool_guard.h.
 *
 * Each scheduler has a quarantine of its own. Small blocks that leave it are used again directly, and stay poisoned
 * until then. */
#ifndef GUARDED_MESSAGES_H
#define GUARDED_MESSAGES_H

#include <stddef.h>

/* For base/shadow.h. */
void *esi_messages_alloc(unsigned cache, size_t bytes, const void *frame);
void esi_messages_free(unsigned cache, void *block, const void *frame);

#endif
