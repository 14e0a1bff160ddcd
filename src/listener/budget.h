/* listener/budget.h - applies .max_total_queued_bytes. Call from: a process, outside the runtime.
 *
 * Each connection whose output waits has a share of its listener's total. If the limit fell on the connection that
 * happens to write, stalled clients could fill the total and keep it, and every healthy client would be closed. If it
 * fell on the longest queue, a healthy download would pay for many small stalled ones. So the shares are ordered by
 * their clients' last progress, and those that have waited longest are evicted. */
#ifndef LISTENER_BUDGET_H
#define LISTENER_BUDGET_H

#include <stdatomic.h>
#include "listener/client_address.h"

struct esi_budget;

/* The default limit, a quarter of the node's memory. Each listener updates it when it starts. */
extern _Atomic(size_t) esi_budget_default_bytes;
void esi_budget_update_default(void);

/* Makes the caller's share of the total of its parent, the listener. It lasts until the caller exits. `limit_bytes`
 * 0: the default. Without memory the caller exits with system_limit. */
struct esi_budget *esi_budget_open(size_t limit_bytes);

/* Sets the share, and evicts as many as the limit requires. Each other process among them gets a notification
 * (notifier.h). False: the caller is evicted, now or earlier, and must drop its output. */
bool esi_budget_set(struct esi_budget *budget, size_t queued_bytes);

/* The caller's client has taken output. */
void esi_budget_note_progress(struct esi_budget *budget);

/* Logs that the connection is closed because it is evicted. */
void esi_budget_warn(const struct esi_budget *budget, size_t queued_bytes, struct esi_client_address client);

#endif
