/* upgrade/load/module.h - loads and unloads the files of a version with the dynamic loader.
 *
 * Constructors and destructors run in the calling thread, which is not a process. After an error
 * es_last_detail() gives the cause. */
#ifndef UPGRADE_LOAD_MODULE_H
#define UPGRADE_LOAD_MODULE_H

#include <stdint.h>
#include "upgrade/load/folder.h"

struct esi_span {
    uintptr_t start, end;
};

static inline bool esi_span_has(struct esi_span span, uintptr_t address)
{
    return address - span.start < span.end - span.start;
}

/* The loaded objects of a version: its libraries, and last its module. */
struct esi_objects {
    int count;
    void *handles[ESI_FILES_MAX];
    struct esi_origin *origins[ESI_FILES_MAX]; /* NULL: another version has loaded that library */
    struct esi_span span;                      /* of the module. Empty: it is not loaded */
    int64_t size_bytes;                        /* of the files that have an origin */
};

struct esi_loaded {
    struct esi_files files;
    struct esi_objects objects;
};

/* Returns the address range of the module, also during its constructors; for NULL that of the executable. An
 * empty span: there is none. */
struct esi_span esi_module_span(const struct esi_loaded *loaded);

/* Loads the libraries of `version` in the release `folder`, and then the module, of which it checks the
 * flags. A library that another version has loaded with the same hash is shared. The libraries of the system
 * that they need are never unloaded. `wants_named_copies`: see backtrace/named_copy.h.
 *
 * ES_EINVAL, ES_ENOMEM: constructors may have run, so what was loaded stays in `objects`. */
es_err esi_module_load(struct esi_loaded *loaded, const char *folder, const char *version,
                       bool wants_named_copies);

/* Closes the files. The code stays in memory, and a fault in it is contained as before. */
void esi_module_retire(struct esi_loaded *loaded);

/* Unloads the objects of a retired module. Returns NULL, or the reason for which the module stays in
 * memory. */
const char *esi_module_unload(struct esi_objects *objects);

#endif
