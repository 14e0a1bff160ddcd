/* upgrade/load/retired.h - the versions that the runtime no longer uses, and whose code stays in memory.
 *
 * Call from: the release handler and its thread of es_blocking(), unless noted. */
#ifndef UPGRADE_LOAD_RETIRED_H
#define UPGRADE_LOAD_RETIRED_H

#include <engset/behaviour.h>
#include "upgrade/load/module.h"

/* When the .setup of a version has run. The runs of all versions are numbered from 1; 0: never, or only at the start. */
struct esi_setup_runs {
    int64_t group; /* the key of their processes; each load of a version has its own */
    int64_t first, last;
    bool is_of_rejected; /* the node has rejected that version, or gone back from it */
};

/* Several may have the same name. */
struct esi_retired {
    struct esi_retired *older;
    char name[ESI_VERSION_BYTES];
    struct esi_objects objects;
    struct esi_part **parts;
    size_t part_count;
    struct esi_setup_runs setup;
};

/* How many versions are retired and not yet purged, and the size of their files, which `status` also shows. Any
 * thread may read them, and links no loader by that. The two do not change in one step. */
extern _Atomic int64_t esi_retired_count, esi_retired_size_bytes;

/* NULL: no version is retired. */
struct esi_retired *esi_retired_newest(void);

/* Takes a record and its `parts`, both of esi_alloc(). The runtime's lists lose what the module has
 * declared. What still points to the module keeps working, such as a child specification. */
void esi_retired_add(struct esi_retired *retired);

/* Unloads the version, and frees its record. Returns as esi_module_unload(). */
const char *esi_retired_unload(struct esi_retired *retired);

/* Does `address` lie in the module of a retired version? Any thread. */
bool esi_retired_has(const void *address);

/* Finds the part of a retired version for a behaviour, event handler or function. NULL: none. Any thread. */
const struct esi_part *esi_retired_part_of(const void *what);

#endif
