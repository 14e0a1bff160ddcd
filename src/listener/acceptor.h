/* listener/acceptor.h - short-lived processes that accept and start connections for a listener while many clients wait.
 *
 * The listener gives each a batch of the free slots of .max_connections. An acceptor ends when its batch is used, when
 * no client waits, or at any error, which the listener then meets itself. A connection that it starts has the listener
 * as its parent, and is linked to it. The listener gets {'$socket_accepted', Pid} before that process runs.
 *
 * I1  Each slot of a batch is unused, or has become one such message. `reserved` counts both, until the listener takes
 *     the message or closes the batch.
 * I2  An acceptor uses the listener's socket, arguments and code only while it holds the lock of an open batch.
 *
 * Call from: the listener, which traps exits, outside the runtime. */
#ifndef LISTENER_ACCEPTOR_H
#define LISTENER_ACCEPTOR_H

#include "listener/transfer.h"

ES_ATOM(socket_accepted, "$socket_accepted");

enum { ESI_ACCEPTORS_MAX = 64 }; /* of all listeners together */

/* How to start a connection. */
struct esi_accept_plan {
    int listening_fd;
    es_spawn_options spawn;
    struct esi_connection_options options;
    es_term args; /* the listener owns it */
};

/* Of one listener; all zero at first. */
struct esi_acceptors {
    uint64_t pids[ESI_ACCEPTORS_MAX]; /* by the index of their batch; 0: that is not this listener's */
    int count;
    int64_t reserved;
};

/* Do so many run that another would not help? */
bool esi_acceptors_are_enough(const struct esi_acceptors *acceptors);

/* Starts one, with at most `free_slots`. False: those are too few, or it cannot be started. */
bool esi_acceptors_start(struct esi_acceptors *acceptors, const struct esi_accept_plan *plan,
                         int64_t free_slots);

enum esi_acceptor_end {
    ESI_NO_ACCEPTOR,
    ESI_ACCEPTOR_USED_ALL, /* more clients may wait */
    ESI_ACCEPTOR_STOPPED,
};

/* `pid` has ended. It may be any process. */
enum esi_acceptor_end esi_acceptors_on_exit(struct esi_acceptors *acceptors, es_pid pid);

/* Closes all batches, and waits for no process. Afterwards the mailbox has the message of each connection that an
 * acceptor has started. Also in a destructor. */
void esi_acceptors_stop(struct esi_acceptors *acceptors);

#endif
