/* proc/call/timeout_history.h - keeps the last calls that have timed out. */
#ifndef PROC_CALL_TIMEOUT_HISTORY_H
#define PROC_CALL_TIMEOUT_HISTORY_H

#include <stddef.h>
#include <stdint.h>

enum { ESI_TIMEOUTS_KEPT = 256 };

struct esi_call_timeout {
    uint64_t caller, server; /* server 0: no process of this node */
    int64_t at_ns;
};

/* A process, in the runtime. */
void esi_timeout_history_add(uint64_t caller, uint64_t server);

/* Copies them, newest first, and returns their number. A thread outside the runtime. */
size_t esi_timeout_history_read(struct esi_call_timeout out[ESI_TIMEOUTS_KEPT]);

/* Counts a request to `server` that was given up at its timeout. Any thread. */
void esi_timeout_count_add(uint64_t server);

/* Returns a number that changes with each such request to `server`, and with some to other processes. Any
 * thread. */
uint64_t esi_timeout_count_get(uint64_t server);

#endif
