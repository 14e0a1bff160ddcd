/* backtrace/origin.h - the names of a module that is loaded from a descriptor: for the loader, for debuggers
 * and for backtraces.
 *
 *   at the same time                        a change   find   retired_at
 *   a change (the first four functions)     no         yes    yes
 *   find (with the loader's lock)           yes        no     yes
 *   retired_at (any thread, any signal)     yes        yes    yes
 *
 * I1  The list only grows; `next` and `number` of a listed entry never change. A free entry is used again.
 * I2  find() and its caller read the names of an entry only if it is being loaded or has an `end`. The names
 *     do not change until that caller has released the loader's lock.
 * I3  find() finds each module of this file that is in the loader's list.
 * I4  retired_at() never combines the bounds of two modules. Its result is valid while that module is loaded.
 *
 * The atomics are seq_cst. The model is models/origin.pml. */
#ifndef BACKTRACE_ORIGIN_H
#define BACKTRACE_ORIGIN_H

#include <stdatomic.h>
#include "backtrace/module.h"
#include "backtrace/named_copy.h"

struct link_map;

struct esi_origin {
    struct esi_origin *next;
    _Atomic uintptr_t base, start, end; /* end 0: it is not loaded yet */
    _Atomic(bool) is_retired, has_descriptor;
    _Atomic unsigned generation; /* grows when the entry is freed */
    int number;
    struct link_map *map;
    char *file;        /* of which the descriptor is a copy. NULL: the entry is free */
    char *loader_name; /* what `file` has replaced in `map`. NULL: nothing yet */
    char name[48];
    char load_path[112]; /* for dlopen() */
    char copy_path[ESI_NAMED_COPY_PATH_BYTES];
    struct esi_module entry; /* of esi_module_retire_entry(), as the next two */
    uintptr_t code_start, code_end;
};

/* Prepares the loading of `*fd`, a copy of `file`. Backtraces show `name`. `wants_named_copy`: replaces `*fd`
 * by a named copy if possible. NULL: there is no memory, or no /proc. */
struct esi_origin *esi_origin_new(int *fd, const char *file, const char *name, bool wants_named_copy);

/* dlopen() has loaded it, from `start` to below `end`. */
void esi_origin_set_loaded(struct esi_origin *origin, struct link_map *map, uintptr_t start, uintptr_t end);

/* The caller is about to close the descriptor, and the module is still loaded. */
void esi_origin_detach(struct esi_origin *origin);

/* dlopen() has failed, or the module is unloaded. */
void esi_origin_free(struct esi_origin *origin);

/* Returns the path from which the module's symbols can be read now. */
static inline const char *esi_origin_path(const struct esi_origin *origin)
{
    if (origin->has_descriptor)
        return origin->load_path;
    return *origin->copy_path ? origin->copy_path : origin->file;
}

/* Finds the origin of a module, in an esi_dso_test. NULL: it has none. */
const struct esi_origin *esi_origin_find(uintptr_t base, const char *loader_name);

/* Finds the retired module whose code or data contains `address`. NULL: none. Async-signal-safe. */
const struct esi_origin *esi_origin_retired_at(uintptr_t address);

#endif
