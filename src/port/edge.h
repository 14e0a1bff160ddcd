/* port/edge.h - waits for streams and listeners. One that is tracked is added to the poller once, not for each
 * wait.
 *
 * A process that uses such a descriptor first reads `edges` and then tries its system call. If the call would
 * block, the process waits for an event that is newer than the value it read. So an event serves all waiting
 * processes, and an event between the call and the wait is not missed. */
#ifndef PORT_EDGE_H
#define PORT_EDGE_H

#include "port/descriptor.h"

/* The state of a descriptor before a system call is tried. */
struct esi_edge {
    uint32_t seen, generation;
};

/* Reads the state. Call this before the system call that is tried. */
static inline struct esi_edge esi_edge_look(struct esi_descriptor *d, enum esi_direction direction)
{
    /* acquire: pairs with the seq_cst increment in wake_slot() (descriptor.c). So the system call sees the
     * data that the event announced. */
    return (struct esi_edge){atomic_load_explicit(&d->edges[direction], memory_order_acquire),
                             atomic_load_explicit(&d->generation, memory_order_acquire)};
}

/* Waits for an event that is newer than `edge`. Call from: the process itself, in the runtime. Does not
 * return if the process is ended in the meantime.
 *   ES_ETIMEOUT  the deadline has passed, or this process is ending and may not wait
 *   ES_ECLOSED   es_close() closed it in the meantime
 *   ES_ELIMIT    too many watches in this OS process
 *   ES_ENOMEM, ES_EOS */
ES_CHECKED es_err esi_edge_wait(struct esi_process *self, struct esi_descriptor *d,
                                enum esi_direction direction, struct esi_edge edge, int64_t deadline_ns);

/* The same for input of a descriptor that is not tracked, after esi_edge_watch(). */
ES_CHECKED es_err esi_edge_wait_untracked(struct esi_process *self, struct esi_descriptor *d,
                                          struct esi_edge edge, int64_t deadline_ns);

/* Adds `d` to the poller, if the poller does not have it yet. esi_edge_watch_locked(): the caller holds the
 * lock of `d`. */
ES_CHECKED es_err esi_edge_watch(struct esi_descriptor *d);
ES_CHECKED es_err esi_edge_watch_locked(struct esi_descriptor *d);

#endif
