/* link/remote.h - links and monitors between two nodes, for the module cluster.
 *
 * On this node such a link or monitor is an attachment as any other. The signals to the other node go through
 * esi_remote_hooks, and those from the other node come through the functions here. */
#ifndef LINK_REMOTE_H
#define LINK_REMOTE_H

#include <engset/term.h>
#include "proc/process/attachment.h"

struct esi_message;
struct esi_process;

/* The key of a process of another node where local processes have their id. */
static inline uint64_t esi_remote_key(es_pid pid)
{
    uint64_t hash = (pid.id ^ (uint64_t)pid.node << 32 ^ pid.creation) * UINT64_C(0x9e3779b97f4a7c15);
    hash ^= hash >> 29;
    hash = (hash + pid.id) * UINT64_C(0xbf58476d1ce4e5b9);
    return (hash ^ hash >> 32) | ESI_REMOTE_KEY;
}

/* `from`, a process of another node, links to the local process `to`, unlinks, has unlinked, or has ended. In
 * the runtime. Without memory the signal is lost, and the caller must end the connection: ES_ENOMEM. */
ES_CHECKED es_err esi_remote_link_arrives(es_pid from, uint64_t to);
ES_CHECKED es_err esi_remote_unlink_arrives(es_pid from, uint64_t to, uint64_t id);
ES_CHECKED es_err esi_remote_unlink_ack_arrives(es_pid from, uint64_t to, uint64_t id);
ES_CHECKED es_err esi_remote_exit_arrives(es_pid from, uint64_t to, es_term reason);

/* Makes the signal of esi_remote_exit_arrives(), for esi_signal_send(). ES_ENOMEM. */
ES_CHECKED es_err esi_remote_exit_new(es_pid from, es_term reason, struct esi_message **out);

/* `from` calls es_send_exit() for the local process `to`. In the runtime. */
ES_CHECKED es_err esi_remote_exit_sent(es_pid from, uint64_t to, es_term reason);

/* The same through `to`, an alias of a local process, which may take signals with priority. */
ES_CHECKED es_err esi_remote_exit_to_alias(es_pid from, es_ref to, es_term reason, bool has_priority);

/* Makes the process `watcher` monitor the process `target` (0: it does not exist) by `ref`, a new reference
 * of `watcher`, as if it had called es_monitor(). In the runtime. */
ES_CHECKED es_err esi_monitor_for(uint64_t watcher, uint64_t target, es_ref ref);

/* What the calling process stands for in the monitor `ref_id` has ended: the watcher gets its DOWN. In the
 * runtime. */
void esi_monitor_fire(struct esi_process *self, uint64_t ref_id, es_term reason);

#endif
