/* proc/affinity/library_state.h - reads from a loaded library's ELF tables how it may use the state of its thread. */
#ifndef PROC_AFFINITY_LIBRARY_STATE_H
#define PROC_AFFINITY_LIBRARY_STATE_H

#include "backtrace/module.h"

/* Returns the kinds of callers.h that a frame of `module` has. `*has_static_tls`: the module itself reaches
 * thread-local variables without a call. Call from: an esi_module_describe, for a module without the mark. */
unsigned esi_library_classify(const struct esi_module *module, bool *has_static_tls);

#endif
