/* dashboard/source.h - a connection to the node that the threads of the server use in turn. */
#ifndef CLI_DASHBOARD_SOURCE_H
#define CLI_DASHBOARD_SOURCE_H

#include <pthread.h>

#include "cli/observe/target.h"

struct esi_source {
    pthread_mutex_t lock; /* guards the rest; no other lock is taken while it is held */
    struct esi_target_options options;
    const char *pid_file; /* names the node in place of `options`; or NULL */
    char pid[16];         /* what the file had when `target` was opened */
    struct esi_target *target;
};

void esi_source_init(struct esi_source *source, const struct esi_target_options *options,
                     const char *pid_file);
void esi_source_fini(struct esi_source *source);

/* Returns the connection, or NULL. Connects at the first use, and when the pid file has changed.
 * The caller holds the lock. */
struct esi_target *esi_source_get(struct esi_source *source, struct esi_target_error *error);

/* Checks that the connection still leads to a node, and that the pid file still names it. The node does no
 * work for this. The caller holds the lock. */
bool esi_source_is_alive(struct esi_source *source);

#endif
