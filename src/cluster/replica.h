/* cluster/replica.h - this node's copy of the global names, or of the groups of a scope. Its readers pass no
 * process.
 *
 * A replica maps a term to a multiset of pids. One process owns it, and writes it. Any thread reads it. The
 * entries end with the owner. The `name` of a replica is a term of one word. */
#ifndef CLUSTER_REPLICA_H
#define CLUSTER_REPLICA_H

#include <engset/term.h>

struct esi_replica;

/* ---- the owner. Without memory it ends with system_limit ---- */

/* Returns the empty, closed replica `name`. No other living process may have claimed it. */
struct esi_replica *esi_replica_claim(es_term name);

/* Admits readers, until the owner ends. */
void esi_replica_open(struct esi_replica *replica);

/* Adds `pid` to `key` once more, or takes back one such addition. */
void esi_replica_add(struct esi_replica *replica, es_term key, es_pid pid);
void esi_replica_remove(struct esi_replica *replica, es_term key, es_pid pid);

/* ---- readers ---- */

/* Writes the list of the pids of `key` to `*out`; the caller owns it until es_drop(). The pids are ordered by
 * node, those of this node first; `is_local`: only those. Local processes that have ended are left out.
 *   ES_ECLOSED  the replica is not open
 *   ES_EINVAL   `key` is a pattern. A process ends with {badarg, Function} instead
 *   ES_ENOMEM */
es_err esi_replica_list(es_term name, es_term key, bool is_local, const char *function, es_term *out);

/* Returns the first pid of that list; ES_NO_PID: there is none. */
es_pid esi_replica_first(es_term name, es_term key, const char *function);

#endif
