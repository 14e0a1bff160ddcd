/* proc/node/outside.h - lets threads that are not worker threads use the node. The node's stop waits until
 * they have left.
 *
 * Some public functions may be called by such a thread and use parts of the node (pools, schedulers, timer
 * wheels, the poller). Each does so between esi_outside_enter() and esi_outside_leave(). A process never
 * calls these. Code between the two calls must not wait for processes. */
#ifndef PROC_NODE_OUTSIDE_H
#define PROC_NODE_OUTSIDE_H

#include <stdbool.h>

/* True: the node exists until esi_outside_leave(). False: there is no node, and no esi_outside_leave() is
 * due. The calls may be nested, but an inner one may return false. Any thread. */
bool esi_outside_enter(void);
void esi_outside_leave(void);

/* From here on esi_outside_enter() succeeds. The thread that starts the node. */
void esi_outside_open(void);

/* From here on esi_outside_enter() fails. Waits until all threads have left. The thread that stops the
 * node. */
void esi_outside_close(void);

/* For a forked child, which has none of the threads that had entered: resets the count to 0 and lets no
 * thread enter. */
void esi_outside_forget(void);

/* The error text of all functions for which esi_outside_enter() failed. */
#define ESI_NO_NODE "no node runs in this OS process, or it is stopping"

#endif
