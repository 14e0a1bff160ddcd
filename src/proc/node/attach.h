/* proc/node/attach.h - what the watchdog does for the module observe. It is the one thread that each node has
 * and that no process can hold up. */
#ifndef PROC_NODE_ATTACH_H
#define PROC_NODE_ATTACH_H

#include <stdbool.h>

/* Not called for a simulated node. */
struct esi_attach_hooks {
    /* The watchdog starts. Returns the name of its thread, which then takes the kill signal; or NULL. */
    const char *(*start)(void);
    /* That signal has come, or an update was requested; also at each tick while the main thread is lent
     * (main_thread.h). The watchdog; must be short. */
    void (*update)(bool is_signalled);
    /* The processes and the watchdog have ended. The rest of the node still exists. */
    void (*stop)(void);
};
extern const struct esi_attach_hooks *esi_attach_hooks; /* NULL: the node cannot be watched */

/* Any thread, between `start` and the end of `stop`. */
void esi_watchdog_request_update(void);

/* Called in the handler of the kill signal, in a thread that is not a worker thread. */
extern void (*_Atomic esi_outside_signal_hook)(void);

#endif
