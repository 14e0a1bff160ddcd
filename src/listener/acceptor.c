/* acceptor.c - accepts a batch of connections beside the listener. acceptor.h has the invariants.
 *
 * The batches are static, so an acceptor may outlive its listener. The lock of one is taken in the runtime, with no
 * other lock held; its holder accepts, spawns and sends. */
#include "listener/acceptor.h"

#include <engset/port.h>
#include <sys/param.h>
#include "link/link.h"
#include "listener/connection.h"
#include "port/share.h"
#include "port/stream.h"
#include "proc/mailbox/send.h"
#include "proc/schedule/enter.h"
#include "proc/schedule/schedule.h"

/* The start and the end of an acceptor cost the listener about as much as one connection that it starts itself. */
enum { BATCH_MIN = 4, BATCH_MAX = 32, ACCEPT_REDUCTIONS = 30 };

static struct batch {
    _Alignas(64) pthread_mutex_t lock; /* guards the next four */
    uint64_t serial;                   /* rises when the batch is closed */
    uint64_t listener;
    int64_t unused;
    struct esi_accept_plan plan;
    _Atomic(bool) is_taken; /* by a listener */
} batches[ESI_ACCEPTORS_MAX] = {[0 ... ESI_ACCEPTORS_MAX - 1] = {.lock = PTHREAD_MUTEX_INITIALIZER}};

static struct esi_process *batch_lock(struct batch *batch)
{
    struct esi_process *self = esi_enter();
    pthread_mutex_lock(&batch->lock);
    return self;
}

static void batch_unlock(struct batch *batch)
{
    pthread_mutex_unlock(&batch->lock);
    esi_leave();
}

/* ---- the acceptor ---- */

struct handover {
    struct esi_process *self;
    uint64_t listener;
    int fd;
};

/* The last step before `child` runs. Without memory for its descriptor it ends at once, as after es_fd_give(). */
static es_err acceptor_hand_over(struct esi_process *child, void *context)
{
    const struct handover *h = context;
    struct esi_message *message;
    es_err error = esi_message_copy(es_lend(ES_TUPLE(socket_accepted, esi_process_pid(child))), &message);
    if (error != ES_OK)
        return error;
    error = esi_link_spawn_for(child, h->listener);
    if (error != ES_OK) {
        esi_message_free(message);
        return error;
    }
    child->parent = h->listener;
    child->origin = ESI_ORIGIN_NO_OPTIONS; /* as after esi_spawn_unmarked() */
    esi_send_uncounted(h->listener, message);
    esi_fd_give_to_new(h->self, h->fd, child);
    return ES_OK;
}

/* With the lock of the open batch held. False: the acceptor ends, which closes a descriptor that it still has. */
static bool acceptor_serve(struct esi_process *self, struct batch *batch)
{
    const struct esi_accept_plan *plan = &batch->plan;
    struct esi_connection_options options = plan->options;
    options.fd = esi_stream_try_accept(self, plan->listening_fd, false);
    if (options.fd < 0)
        return false;
    options.has_socket = true;
    struct handover handover = {self, batch->listener, options.fd};
    const es_term start = es_lend(ES_TUPLE(es_bytes(&options, sizeof options), plan->args));
    const es_pid pid =
        esi_spawn_serving(self, &plan->spawn, esi_connection_main, start, 0, acceptor_hand_over, &handover);
    if (es_pid_is_none(pid))
        return false;
    batch->unused--;
    return batch->unused > 0;
}

static void listener_acceptor_main(es_term start)
{
    int index = 0;
    uint64_t serial = 0;
    const bool is_valid = es_match(start, ES_TUPLE(&index, &serial));
    esi_assert(is_valid);
    struct batch *batch = &batches[index];
    for (bool goes_on = true; goes_on;) {
        struct esi_process *self = batch_lock(batch);
        goes_on = batch->serial == serial && acceptor_serve(self, batch);
        pthread_mutex_unlock(&batch->lock);
        esi_charge(self, ACCEPT_REDUCTIONS);
        esi_leave();
    }
}

/* ---- the listener ---- */

bool esi_acceptors_are_enough(const struct esi_acceptors *acceptors)
{
    return acceptors->count >= MAX(2, esi_scheduler_count());
}

/* Returns the index of the batch that it has opened; -1: none is free. Until the acceptor runs, `pids` has the listener,
 * so that a kill loses no batch. */
static int acceptors_open(struct esi_acceptors *acceptors, const struct esi_accept_plan *plan, int64_t slots,
                          uint64_t *serial)
{
    const struct esi_process *self = esi_enter();
    int index = 0;
    while (index < ESI_ACCEPTORS_MAX &&
           (acceptors->pids[index] || atomic_exchange(&batches[index].is_taken, true)))
        index++;
    if (index == ESI_ACCEPTORS_MAX) {
        esi_leave();
        return -1;
    }
    struct batch *batch = &batches[index];
    acceptors->pids[index] = self->id;
    acceptors->count++;
    acceptors->reserved += slots;
    pthread_mutex_lock(&batch->lock);
    batch->listener = self->id;
    batch->unused = slots;
    batch->plan = *plan;
    *serial = batch->serial;
    batch_unlock(batch);
    return index;
}

/* Returns the number of its unused slots. */
static int64_t acceptors_close(struct esi_acceptors *acceptors, int index)
{
    struct batch *batch = &batches[index];
    batch_lock(batch);
    const int64_t unused = batch->unused;
    batch->serial++;
    acceptors->pids[index] = 0;
    acceptors->count--;
    acceptors->reserved -= unused;
    batch->is_taken = false;
    batch_unlock(batch);
    return unused;
}

bool esi_acceptors_start(struct esi_acceptors *acceptors, const struct esi_accept_plan *plan,
                         int64_t free_slots)
{
    uint64_t serial;
    if (free_slots < BATCH_MIN)
        return false;
    const int index = acceptors_open(acceptors, plan, MIN(free_slots, BATCH_MAX), &serial);
    if (index < 0)
        return false;
    const es_pid pid =
        ESI_SPAWN_AS(esi_marked, ES_WITH(.link = true), listener_acceptor_main, ES_TUPLE(index, serial));
    if (es_pid_is_none(pid)) {
        acceptors_close(acceptors, index);
        return false;
    }
    acceptors->pids[index] = pid.id;
    return true;
}

enum esi_acceptor_end esi_acceptors_on_exit(struct esi_acceptors *acceptors, es_pid pid)
{
    for (int i = 0; acceptors->count > 0 && !pid.node && i < ESI_ACCEPTORS_MAX; i++) {
        if (acceptors->pids[i] == pid.id)
            return acceptors_close(acceptors, i) == 0 ? ESI_ACCEPTOR_USED_ALL : ESI_ACCEPTOR_STOPPED;
    }
    return ESI_NO_ACCEPTOR;
}

void esi_acceptors_stop(struct esi_acceptors *acceptors)
{
    for (int i = 0; acceptors->count > 0 && i < ESI_ACCEPTORS_MAX; i++) {
        if (acceptors->pids[i])
            acceptors_close(acceptors, i);
    }
    esi_assert(acceptors->count == 0);
}
