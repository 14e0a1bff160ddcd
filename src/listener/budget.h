/* listener/budget.h - applies .max_total_queued_bytes. Call from: a process, outside the runtime. */
#ifndef LISTENER_BUDGET_H
#define LISTENER_BUDGET_H

#include "listener/client_address.h"

struct esi_budget;

/* Makes the caller's share of the total of `listener`, which lasts until the caller exits. Without memory the caller
 * exits with system_limit. */
struct esi_budget *esi_budget_open(uint64_t listener, size_t limit_bytes);

/* Sets the share. False: it would grow past the limit, and is 0 now. */
bool esi_budget_set(struct esi_budget *budget, size_t queued_bytes);

/* Logs that the connection is closed for that reason. */
void esi_budget_warn(const struct esi_budget *budget, size_t queued_bytes, struct esi_client_address client);

#endif
