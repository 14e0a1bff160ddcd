/* upgrade/load/persistent.h - lists the memory of es_persistent_typed(). */
#ifndef UPGRADE_LOAD_PERSISTENT_H
#define UPGRADE_LOAD_PERSISTENT_H

#include <stdint.h>

/* Calls `found` for each block, without a lock held. `*type_hash` is the caller's, and 0 at first: the type
 * that the block had in the last version that described it. Call from: the release handler. */
void esi_persistent_each(void (*found)(const char *name, uint64_t *type_hash, void *context), void *context);

#endif
