/* chan/endpoint_hooks.h - what channels need of the endpoints of conversations, which belong to a higher
 * layer.
 *
 * A program may give an endpoint through a channel or to a new process, and wait for it in es_alt. */
#ifndef CHAN_ENDPOINT_HOOKS_H
#define CHAN_ENDPOINT_HOOKS_H

#include "chan/waiter.h"

/* As the `size` of a guard: it is ready for each message, whatever the state, and has no timeout. */
enum { ESI_GUARD_ANY_MESSAGE = 1 };

struct esi_endpoint_hooks {
    /* contract/runtime/endpoint.h describes these three. */
    void *(*load)(struct esi_process *self, const void *endpoint, struct esi_chan_waiter *waiter);
    es_err (*take)(const void *endpoint, struct esi_chan_waiter *waiter);
    void (*free)(const void *endpoint);
    /* Returns the end from which the endpoint receives, and writes when the time of its state is over. The
     * caller has the endpoint from now on, and ends if it is stale. Outside the runtime. */
    void *(*guard)(const void *endpoint, uint64_t *deadline_ns);
    /* Drops the messages at the front of `in` that have lost a race. False: a receive would wait now. The
     * process that has the endpoint, in the runtime. */
    bool (*drop_ignored)(struct esi_process *self, struct esi_chan *in);
};

/* Set before main() in each program that can have an endpoint. */
extern const struct esi_endpoint_hooks *esi_endpoint_hooks;

#endif
