/* proc/process/allocations.h - .owns_allocations: decides what belongs to such a process, and releases it at the
 * end. libengset-guarded lists its blocks and streams (guarded/owner.h). Its descriptors are those of es_own_fd().
 *
 * One destructor releases the streams and blocks. It stands behind the program's destructors, and before all
 * descriptors. */
#ifndef PROC_PROCESS_ALLOCATIONS_H
#define PROC_PROCESS_ALLOCATIONS_H

#include "base/shadow.h"
#include "proc/process/process.h"

#define ESI_ALLOCATIONS_NEED_LIBRARY \
    ".owns_allocations needs libengset-guarded: link the program with $(pkg-config --libs engset-guarded)"

static inline bool esi_allocations_are_refused(bool owns_allocations)
{
    return owns_allocations && !esi_shadow_is_on();
}

/* Returns why this program cannot spawn a process with these options, or NULL. Any thread. */
static inline const char *esi_allocations_check(const es_spawn_options *options)
{
    if (esi_allocations_are_refused(options->owns_allocations))
        return ESI_ALLOCATIONS_NEED_LIBRARY;
    if (esi_allocations_are_refused(options->counts_malloc))
        return ".counts_malloc needs libengset-guarded: link the program with $(pkg-config --libs "
               "engset-guarded)";
    return NULL;
}

/* Is an uncontained library among the callers of `self`, or may one be? The process itself. */
bool esi_is_called_back(const struct esi_process *self);

/* Gives the option to `p`, which has `extra` and has not run. discard() takes it back. In the runtime. */
ES_CHECKED es_err esi_allocations_begin(struct esi_process *p, const es_spawn_options *options);
void esi_allocations_discard(struct esi_process *p);

/* For a cooperating accept() that has returned `fd`: its caller may own that. Outside the runtime. */
void esi_allocations_note_accept(int fd);

/* For a replacement of realloc() that has got `copy` from malloc(): the caller keeps it only if it owns `original`.
 * Outside the runtime. */
void esi_allocations_note_copy(const void *original, void *copy);

/* ---- for libengset-guarded: proc/fault/guarded.h ---- */

struct esi_allocations *esi_allocations_owner(const void *frame, enum esi_owned_kind kind);
bool esi_allocations_admit(size_t bytes, bool may_end);
bool esi_allocations_own_fd(int fd, bool only_again);
void esi_allocations_yield_fd(int fd);
void esi_allocations_charge(uint64_t process, int64_t bytes);

#endif
