/* cluster/global/locks.h - the locks of the cluster that are set at this node. They belong to the process
 * global_name_server.
 *
 * A lock is {Resource, Requester}. Several processes may hold it at the same time if they name the same
 * requester. It is free when the last of them has released it, or has ended. */
#ifndef CLUSTER_GLOBAL_LOCKS_H
#define CLUSTER_GLOBAL_LOCKS_H

#include "term/term_map.h"

struct esi_locks {
    struct esi_map by_resource, by_monitor;
};

/* Returns true if a process could set the lock now; false also if `id` is malformed. */
bool esi_locks_admit(const struct esi_locks *locks, es_term id);

/* Sets the lock for `pid`. False: another requester has it. */
bool esi_locks_set(struct esi_locks *locks, es_term id, es_pid pid);

/* Returns true if `pid` holds a lock of `resource`. */
bool esi_locks_has(const struct esi_locks *locks, es_term resource, es_pid pid);

/* Returns true if the lock `id` is set. */
bool esi_locks_is_set(const struct esi_locks *locks, es_term id);

/* `pid` releases the lock, if it holds it. */
void esi_locks_release(struct esi_locks *locks, es_term id, es_pid pid);

/* Handles a DOWN message: releases the lock that the monitored process held. */
void esi_locks_down(struct esi_locks *locks, es_ref monitor);

#endif
