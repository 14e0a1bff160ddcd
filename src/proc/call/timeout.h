/* proc/call/timeout.h - the one function through which each timeout passes that abandons a call. It feeds the trial of
 * the server's version, the metric, the history for `engset doctor`, and the error's text. */
#ifndef PROC_CALL_TIMEOUT_H
#define PROC_CALL_TIMEOUT_H

#include <stdbool.h>
#include <stdint.h>

struct esi_process;

struct esi_timeout {
    uint64_t server;     /* 0: it is on another node, or does not run */
    bool is_poll;        /* the caller has only checked for the response to a request: no timeout */
    bool is_excused;     /* the server has mostly waited for its store, which says nothing of its version */
    uint32_t cycle_mark; /* proc/process/cycle.h */
};

/* Returns a remark for the end of the error's text, which may be empty. The caller `self`, in the runtime. */
const char *esi_timeout_report(const struct esi_process *self, struct esi_timeout timeout);

/* The process `server` of this node has not answered a call or a heartbeat in time. Set before main(); may be
 * NULL. A process, in the runtime. */
extern void (*esi_timeout_hook)(uint64_t server, bool is_call);

#endif
