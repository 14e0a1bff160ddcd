/* guarded/released.h - keeps the blocks that an owner's exit has released, while a pointer to them remains.
 *
 * The program may have left such a pointer in a static variable, or with a library. That is correct C, so the memory
 * must not be used again: guarded code then gets a report however late it comes, and a library finds its data intact.
 * Any thread may call these functions. */
#ifndef GUARDED_RELEASED_H
#define GUARDED_RELEASED_H

#include <stdbool.h>
#include <stdint.h>

void esi_released_start(void);

/* Releases a block with links, whose owner `process` has exited. False: it was freed before. */
bool esi_released_add(void *block, uint64_t process);

/* Passes the blocks without a pointer on to the quarantine, if enough have been released since the last time.
 * False: another thread is doing that and has fallen behind, so the caller should wait and call again. */
bool esi_released_collect(void);

#endif
