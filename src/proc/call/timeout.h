/* proc/call/timeout.h - reports a process that has not answered in time to the trial of its version. */
#ifndef PROC_CALL_TIMEOUT_H
#define PROC_CALL_TIMEOUT_H

#include <stdbool.h>
#include <stdint.h>

/* The process `server` of this node has not answered a call or a heartbeat in time. Set before main(); may be
 * NULL. A process, in the runtime. */
extern void (*esi_timeout_hook)(uint64_t server, bool is_call);

#endif
