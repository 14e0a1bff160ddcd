/* code/module.h - gives the files of a version to the dynamic loader, and takes them back.
 *
 * Constructors and destructors run in the calling thread, which is not a process. After an error
 * es_last_detail() gives the cause. */
#ifndef CODE_MODULE_H
#define CODE_MODULE_H

#include <stdint.h>
#include "code/folder.h"

struct esi_span {
    uintptr_t start, end;
};

static inline bool esi_span_has(struct esi_span span, uintptr_t address)
{
    return address - span.start < span.end - span.start;
}

/* Gives the memory of the object that was loaded from `fd`, also during its constructors; for -1 that of the
 * executable. An empty span: there is none. */
struct esi_span esi_module_span(int fd);

struct esi_loaded {
    struct esi_files files;
    void *handles[ESI_FILES_MOST];
};

/* Loads the libraries, and then the module, of which it checks the flags. A library that another version has
 * loaded with the same hash is shared. ES_EINVAL: nothing is loaded, and the files are closed. */
es_err esi_module_load(struct esi_loaded *loaded);

/* Unloads all, and closes the files. Returns NULL, or why the module stays in memory. */
const char *esi_module_unload(struct esi_loaded *loaded);

#endif
