/* guarded/released.h - keeps the blocks that an owner's exit has released, while a pointer to them remains.
 *
 * The program may have left such a pointer in a static variable, or with a library. That is correct C, so the memory
 * must not be used again: guarded code then gets a report however late it comes, and a library finds its data intact.
 * Any thread may call these functions. */
#ifndef GUARDED_RELEASED_H
#define GUARDED_RELEASED_H

#include <stdbool.h>
#include <stdint.h>
#include "base/shadow.h"

void esi_released_start(void);

/* Releases a block with links, whose owner `process` has exited. False: it was freed before. */
bool esi_released_add(void *block, uint64_t process, bool is_stream);

/* For base/shadow.h. The second one passes the blocks without a pointer on to the quarantine. */
enum esi_collection esi_released_check(void);
void esi_released_collect(bool (*must_stop)(void));

#endif
