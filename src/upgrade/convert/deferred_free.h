/* upgrade/convert/deferred_free.h - lets a conversion call free() and realloc() on what the old state points
 * to. */
#ifndef UPGRADE_CONVERT_DEFERRED_FREE_H
#define UPGRADE_CONVERT_DEFERRED_FREE_H

/* Redirects these calls of the module with the loader's `handle`. In a conversion the old memory then stays
 * until the commit, so a dry run or a failed upgrade leaves the old state whole. Any thread. */
void esi_deferred_free_install(void *handle);

#endif
