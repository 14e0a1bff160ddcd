/* cluster/global/sync.h - keeps the global names of this node and of all other visible nodes the same.
 *
 * Two nodes that connect first lock the names at all nodes that either of them knows (locker.h). Then they
 * exchange their names, resolve conflicts, and tell the others of the new nodes, which connect too. So all
 * visible nodes are connected with one another. If one loses another, the rest disconnects from one of the
 * two: no node is ever in two clusters.
 *
 * This is version 8 of the protocol of OTP's module global, which OTP 25 to 28 speak. Source: the comments in
 * lib/kernel/src/global.erl, "Connection algorithm" and "Prevent Overlapping Partitions Algorithm". All
 * functions: the process global_name_server. */
#ifndef CLUSTER_GLOBAL_SYNC_H
#define CLUSTER_GLOBAL_SYNC_H

#include "cluster/global/locks.h"
#include "cluster/global/names.h"

struct esi_partner;
struct esi_sync_loss;

struct esi_sync {
    struct esi_names *names;
    const struct esi_locks *locks;
    es_pid locker;
    struct esi_partner *partners;
    struct esi_sync_loss *losses;
    int64_t tags, life, loss_count;
};

/* Another visible node is connected, by the process `carrier`, or no longer connected. */
void esi_sync_up(struct esi_sync *s, es_atom node, es_pid carrier);
void esi_sync_down(struct esi_sync *s, es_atom node);

/* Acts on a message of the protocol, without the label of a cast. False: it is none. */
bool esi_sync_take(struct esi_sync *s, es_term message);

/* A monitor of the calling process has fired. If it is that of a resolver without a result, the resolver
 * starts again: the names stay locked until it is done. */
void esi_sync_process_ended(struct esi_sync *s, es_ref monitor, es_term reason);

/* Have all connected visible nodes the names of this one? */
bool esi_sync_is_done(const struct esi_sync *s);

/* Adds the list of the known nodes; `has_versions`: of {Node, Version}. */
void esi_sync_build_known(const struct esi_sync *s, es_builder *b, bool has_versions);

#endif
