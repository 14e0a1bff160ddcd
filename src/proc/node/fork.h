/* proc/node/fork.h - what happens to the copy of the node that a fork() in a process's code makes.
 *
 * The copy can exec another program: all descriptors of the library close on exec, and the copy gets the
 * signal mask of its process (libc/process_mask.h). The copy cannot be a node: it has none of the
 * other threads. Its first call of the runtime ends it. */
#ifndef PROC_NODE_FORK_H
#define PROC_NODE_FORK_H

#include <stdbool.h>
#include "proc/libc/registry.h"

extern const struct esi_layer esi_fork_layer;

/* Is this OS process a copy that a process's code has made by fork()? Async-signal-safe. */
extern bool esi_is_forked_copy __attribute__((visibility("hidden")));
static inline bool esi_fork_is_copy(void)
{
    return esi_is_forked_copy;
}

/* The same for a fork() in any thread, until the child starts a node of its own. */
bool esi_fork_is_child(void);

/* The node starts: saves the signal mask of the calling thread for such a copy. The thread of es_run(). */
void esi_fork_start(void);

/* Ends the OS process with a message if it is such a copy. In the runtime. */
void esi_fork_check(void);

#endif
