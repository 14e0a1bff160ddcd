/* proc/call/shortcut.h - lets a call to a proxy go straight to the process that the proxy would give it to.
 *
 * One proxy at a time offers that. upgrade/canary/routing_table.c sets the hooks, and has the rules. */
#ifndef PROC_CALL_SHORTCUT_H
#define PROC_CALL_SHORTCUT_H

#include "proc/call/call.h"

/* A call to the proxy, from `begin` to `end`. It lies on the caller's stack. */
struct esi_shortcut {
    uint64_t proxy;
    uint64_t server; /* who gets the call: the proxy, unless `begin` changes it */
    int64_t timeout_ms;
    /* for the hooks alone */
    void *client;
    int64_t begun_ns, weight;
};

/* The process itself calls each function, in the runtime. None of them waits. */
struct esi_shortcut_hooks {
    /* The id of the proxy; 0: none. relaxed: a hint, which each function checks under its lock. */
    _Atomic(uint64_t) proxy;
    /* `self` is about to call the proxy. */
    void (*begin)(struct esi_process *self, es_term request, struct esi_shortcut *shortcut);
    /* That call is over. Not called if `self` ends during the call. */
    void (*end)(struct esi_process *self, const struct esi_shortcut *shortcut, const struct esi_call *call,
                es_err result);
    /* `self` sends anything else to a process that has ESI_FLAG_PROXY. */
    void (*sends)(struct esi_process *self);
};
extern __attribute__((visibility("hidden"))) struct esi_shortcut_hooks esi_shortcut_hooks;

#endif
