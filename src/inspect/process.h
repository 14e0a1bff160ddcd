/* inspect/process.h - reads the messages, links and monitors of another process. */
#ifndef INSPECT_PROCESS_H
#define INSPECT_PROCESS_H

#include <engset/process.h>
#include "inspect/hold.h"
#include "proc/process/sensitive.h"

/* As es_process_info(), but `messages` and `memory_bytes` include the inbox. A thread searches run queues for
 * this only for some milliseconds a second. Beyond that, a queued process counts without its inbox. */
bool esi_inspect_info(es_pid pid, es_info *out);

/* The messages and calls that have arrived and are not in the mailbox yet. */
struct esi_pending_count {
    int64_t messages, bytes;
    int64_t binary_bytes; /* a part of `bytes` */
};
struct esi_pending_count esi_held_count_pending(const struct esi_held *held);

/* Writes the oldest messages, at most `max`, and returns how many. A sensitive process has none. */
size_t esi_held_messages(const struct esi_held *held, const struct esi_message **out, size_t max);

/* Writes the processes at the other ends, at most `max`, and returns how many. `order` is that of the
 * attachments LINK, MONITORS or MONITORED_BY. The other end of a monitor between two nodes is the connection
 * process. */
size_t esi_held_peers(const struct esi_held *held, uint64_t order, es_pid *out, size_t max);

#endif
