/* descriptor.c - see descriptor.h. Events of the poller and closing wake the waiting processes here; fd.c and
 * edge.c are how a process waits. */
#include "port/descriptor.h"

#include <linux/magic.h>
#include <sys/vfs.h>
#include <unistd.h>
#include "base/aged.h"
#include "base/alloc.h"
#include "base/uninterrupted.h"
#include "platform/os.h"
#include "platform/poller.h"
#include "port/file_hold.h"
#include "port/pause.h"
#include "port/stream.h"
#include "proc/node/hooks.h"
#include "proc/node/outside.h"
#include "proc/process/own.h"
#include "proc/schedule/schedule.h"
#include "proc/schedule/worker.h"

/* ---------------------------------------------------------------- the records */

enum { BLOCK_SIZE = 256, BLOCK_COUNT = ESI_DESCRIPTORS_MAX / BLOCK_SIZE };

static struct esi_descriptor *_Atomic blocks[BLOCK_COUNT];

static struct esi_descriptor *make_block(int number)
{
    struct esi_descriptor *fresh = esi_alloc_zeroed(BLOCK_SIZE, sizeof *fresh), *there = NULL;
    if (!fresh)
        return NULL;
    for (int i = 0; i < BLOCK_SIZE; i++) {
        pthread_mutex_init(&fresh[i].lock, NULL);
        esi_list_init(&fresh[i].waiters);
        fresh[i].fd = number * BLOCK_SIZE + i;
        atomic_init(&fresh[i].generation, ESI_AGED_START(UINT32_MAX - 1));
        atomic_init(&fresh[i].edges[ESI_IN], ESI_AGED_START(UINT32_MAX - 4));
        atomic_init(&fresh[i].edges[ESI_OUT], ESI_AGED_START(UINT32_MAX - 4));
    }
    /* release: pairs with the acquire in esi_descriptor_find(), so a record is initialised before it is
     * found. acquire on failure: another thread has stored a block first, and its records are initialised. */
    if (atomic_compare_exchange_strong_explicit(&blocks[number], &there, fresh, memory_order_release,
                                                memory_order_acquire))
        return fresh;
    esi_free(fresh);
    return there;
}

struct esi_descriptor *esi_descriptor_find(int fd)
{
    if (fd < 0 || fd >= BLOCK_SIZE * BLOCK_COUNT)
        return NULL;
    /* acquire: pairs with the release in make_block(). */
    struct esi_descriptor *block = atomic_load_explicit(&blocks[fd / BLOCK_SIZE], memory_order_acquire);
    return block ? &block[fd % BLOCK_SIZE] : NULL;
}

/* ---------------------------------------------------------------- waking */

enum { ANY_EVENT = ESI_POLL_IN | ESI_POLL_OUT | ESI_POLL_HANGUP | ESI_POLL_STAYS };

/* Wakes those in the list that wait for `ready`. The caller holds the lock. */
static void mark_ready(struct esi_descriptor *d, uint32_t ready)
{
    /* The poller repeats an event of a descriptor that stays ready, unless that is edge-triggered. */
    const bool wakes_all =
        (ready & ESI_POLL_STAYS) || atomic_load_explicit(&d->is_watched, memory_order_relaxed);
    bool has_woken_exclusive = false, is_urgent_wanted = false;
    ESI_LIST_EACH(it, &d->waiters)
    {
        struct esi_fd_waiter *w = ESI_CONTAINER_OF(it, struct esi_fd_waiter, in_waiters);
        if (w->is_exclusive && has_woken_exclusive && !wakes_all)
            continue;
        if (w->wanted & ready & ESI_POLL_URGENT) {
            w->was_urgent = w->owes_urgent = true;
            is_urgent_wanted = true;
        }
        if (!w->is_ready && (w->wanted & ready)) {
            has_woken_exclusive |= w->is_exclusive;
            w->is_ready = w->process ? true : w->ready(w->tag);
            if (w->process)
                esi_wake(w->process);
        }
    }
    if ((ready & ESI_POLL_URGENT) && !is_urgent_wanted)
        d->has_missed_urgent = true;
}

/* Other files report the event for as long as it holds, so it may be over by now. */
bool esi_descriptor_take_urgent(struct esi_descriptor *d)
{
    struct statfs system;
    if (!atomic_exchange(&d->has_missed_urgent, false))
        return false;
    return fstatfs(d->fd, &system) == 0 && system.f_type == PROC_SUPER_MAGIC;
}

void esi_descriptor_repeat_urgent(struct esi_descriptor *d)
{
    if (!esi_descriptor_take_urgent(d))
        return;
    pthread_mutex_lock(&d->lock);
    mark_ready(d, ESI_POLL_URGENT);
    pthread_mutex_unlock(&d->lock);
}

/* Wakes the process in the slot of that direction. */
static void wake_slot(struct esi_descriptor *d, enum esi_direction direction)
{
    /* seq_cst: I1 of edge.c. */
    atomic_fetch_add_explicit(&d->edges[direction], 1, memory_order_seq_cst);
    if (!atomic_load_explicit(&d->waiter[direction], memory_order_seq_cst))
        return;
    struct esi_process *waiter = atomic_exchange_explicit(&d->waiter[direction], NULL, memory_order_seq_cst);
    if (waiter)
        esi_wake(waiter);
}

/* ---------------------------------------------------------------- forgetting a file */

/* The number now refers to another descriptor. The caller holds the lock. */
static void descriptor_become(struct esi_descriptor *d, enum esi_descriptor_kind kind, uint64_t owner)
{
    /* relaxed for all: a process may use the number only after it has been told of it. A late event only
     * makes a process check once more. */
    atomic_store_explicit(&d->is_ended, false, memory_order_relaxed);
    atomic_store_explicit(&d->drained, 0, memory_order_relaxed);
    atomic_store_explicit(&d->owner, owner, memory_order_relaxed);
    atomic_store_explicit(&d->kind, (uint8_t)kind, memory_order_relaxed);
    atomic_store_explicit(&d->tracking, kind == ESI_FD_FOREIGN ? ESI_UNTRACKED : ESI_TRACKED,
                          memory_order_relaxed);
}

/* The processes in the list return ES_ECLOSED. The caller holds the lock. */
static void close_list(struct esi_descriptor *d)
{
    ESI_LIST_EACH(it, &d->waiters)
    {
        struct esi_fd_waiter *w = ESI_CONTAINER_OF(it, struct esi_fd_waiter, in_waiters);
        w->is_closed = true;
        if (w->process)
            esi_wake(w->process);
        else if (w->reports_close && !w->is_ready)
            w->is_ready = w->ready(w->tag);
    }
}

/* Notes that the poller does not have the file any more. The caller holds the lock. */
static void descriptor_note_unwatched(struct esi_descriptor *d)
{
    if (atomic_load_explicit(&d->is_watched, memory_order_relaxed)) {
        atomic_fetch_sub_explicit(&esi_node.polled, 1, memory_order_relaxed);
        atomic_store_explicit(&d->is_watched, false, memory_order_relaxed);
    }
    d->is_in_poller = false;
}

/* The processes in the slots return ES_ECLOSED. The caller holds the lock. */
static void close_slots(struct esi_descriptor *d)
{
    /* seq_cst: raised before `edges`, which makes a waiting process read it. */
    atomic_fetch_add_explicit(&d->generation, 1, memory_order_seq_cst);
    wake_slot(d, ESI_IN);
    wake_slot(d, ESI_OUT);
}

/* Drops all that belongs to the old file, except the list. The caller holds the lock. */
static void descriptor_clear(struct esi_descriptor *d)
{
    if (d->keeps_spare)
        esi_spare_release();
    d->keeps_spare = false;
    atomic_store_explicit(&d->has_missed_urgent, false, memory_order_relaxed); /* as in descriptor_become() */
    descriptor_note_unwatched(d);
    close_slots(d);
    esi_stream_free(d);
    descriptor_become(d, ESI_FD_FOREIGN, 0);
}

/* Also wakes the processes in the list. The caller holds the lock. */
static void descriptor_forget(struct esi_descriptor *d)
{
    close_list(d);
    descriptor_clear(d);
}

/* relaxed: a thread gets the number again only after close(2), which follows the store. */
static void descriptor_forget_if_lost(struct esi_descriptor *d)
{
    if (atomic_load_explicit(&d->tracking, memory_order_relaxed) != ESI_TRACKING_LOST)
        return;
    pthread_mutex_lock(&d->lock);
    if (atomic_load_explicit(&d->tracking, memory_order_relaxed) == ESI_TRACKING_LOST)
        descriptor_forget(d);
    pthread_mutex_unlock(&d->lock);
}

/* ---------------------------------------------------------------- events */

static es_err descriptor_watch(struct esi_descriptor *d)
{
    const uint32_t interest = d->interest;
    if (atomic_load_explicit(&d->is_watched, memory_order_relaxed)) {
        const es_err error = esi_poller_modify(esi_node.poller, d->fd, ESI_POLL_EDGE, esi_descriptor_tag(d));
        if (error != ES_ENOTFOUND)
            return error;
        descriptor_clear(d); /* a close went unnoticed */
    }
    if (!interest)
        return ES_OK;
    const bool is_new = !d->is_in_poller;
    d->is_in_poller = true;
    es_err error =
        is_new ? esi_poller_add(esi_node.poller, d->fd, interest, esi_descriptor_tag(d)) : ES_EEXIST;
    if (error == ES_EEXIST)
        error = esi_poller_modify(esi_node.poller, d->fd, interest, esi_descriptor_tag(d));
    return error == ES_ENOTFOUND ? esi_poller_add(esi_node.poller, d->fd, interest, esi_descriptor_tag(d))
                                 : error;
}

es_err esi_descriptor_watch_once(struct esi_descriptor *d)
{
    d->interest = 0;
    ESI_LIST_EACH(it, &d->waiters)
    {
        struct esi_fd_waiter *w = ESI_CONTAINER_OF(it, struct esi_fd_waiter, in_waiters);
        if (!w->is_ready && !w->is_closed)
            d->interest |= (uint8_t)w->wanted;
    }
    return descriptor_watch(d);
}

/* An event that only a former waiter has wanted wakes no process, and corrects `interest`. */
es_err esi_descriptor_watch_also(struct esi_descriptor *d, uint32_t wanted)
{
    esi_assert(wanted <= UINT8_MAX);
    /* relaxed: it changes under the lock. */
    if (atomic_load_explicit(&d->waiter_count, memory_order_relaxed) == 1)
        d->interest = 0;
    d->interest |= (uint8_t)wanted;
    return descriptor_watch(d);
}

static void wake_list(struct esi_descriptor *d, uint32_t ready)
{
    pthread_mutex_lock(&d->lock);
    mark_ready(d, ready);
    /* If the poller cannot watch it for the others, they are woken and try their call. */
    if (!atomic_load_explicit(&d->is_watched, memory_order_relaxed) && esi_descriptor_watch_once(d) != ES_OK)
        mark_ready(d, ANY_EVENT);
    pthread_mutex_unlock(&d->lock);
}

/* An event of a tracked descriptor. */
static void edge_ready(struct esi_descriptor *d, uint32_t ready)
{
    if (ready & ESI_POLL_STAYS)
        atomic_store_explicit(&d->is_ended, true, memory_order_relaxed);
    if (ready & (ESI_POLL_IN | ESI_POLL_STAYS))
        wake_slot(d, ESI_IN);
    if (ready & ESI_POLL_OUT)
        wake_slot(d, ESI_OUT);
    if (atomic_load_explicit(&d->waiter_count, memory_order_relaxed))
        wake_list(d, ready);
    if ((ready & (ESI_POLL_IN | ESI_POLL_STAYS)) && atomic_load_explicit(&d->stream, memory_order_relaxed))
        esi_stream_ready(d);
}

/* Registered as esi_descriptor_hooks.ready. After an error or a hang-up all waiting processes check the
 * descriptor. */
static void descriptor_ready(void *tag, uint32_t ready)
{
    struct esi_descriptor *d = esi_descriptor_find((int)(intptr_t)tag);
    if (!d)
        return;
    if (ready & (ESI_POLL_ERROR | ESI_POLL_HANGUP))
        ready |= ESI_POLL_IN | ESI_POLL_OUT | ESI_POLL_STAYS;
    /* relaxed: the flag was set before the poller got the descriptor. An event of an old descriptor with this
     * number only makes a process check once more. */
    if (atomic_load_explicit(&d->is_watched, memory_order_relaxed))
        edge_ready(d, ready);
    else
        wake_list(d, ready);
}

/* ---------------------------------------------------------------- opening and closing */

es_err esi_descriptor_make(int fd, struct esi_descriptor **out)
{
    if (fd < 0)
        return ES_EINVAL;
    if (fd >= BLOCK_SIZE * BLOCK_COUNT)
        return ES_ELIMIT;
    *out = esi_descriptor_find(fd);
    if (*out) {
        descriptor_forget_if_lost(*out);
        return ES_OK;
    }
    struct esi_descriptor *block = make_block(fd / BLOCK_SIZE);
    if (!block)
        return ES_ENOMEM;
    *out = &block[fd % BLOCK_SIZE];
    return ES_OK;
}

static es_err descriptor_give_up(struct esi_process *self, int fd, es_err error, const char *call)
{
    esi_os_close(fd);
    return esi_fail(self, error, "%s: %s", call, es_strerror(error));
}

es_err esi_descriptor_open(struct esi_process *self, int fd, enum esi_descriptor_kind kind, const char *call)
{
    struct esi_descriptor *d;
    es_err error = esi_descriptor_make(fd, &d);
    if (error == ES_OK)
        error = esi_own_fd(self, fd);
    if (error != ES_OK)
        return descriptor_give_up(self, fd, error, call);
    pthread_mutex_lock(&d->lock);
    descriptor_forget(d); /* the close of the old descriptor may have gone unnoticed */
    descriptor_become(d, kind, self->id);
    d->keeps_spare = kind == ESI_FD_LISTENER;
    if (d->keeps_spare)
        esi_spare_keep();
    pthread_mutex_unlock(&d->lock);
    return ES_OK;
}

bool esi_descriptor_is_of(struct esi_descriptor *d, struct esi_process *self)
{
    return d && atomic_load_explicit(&d->tracking, memory_order_relaxed) == ESI_TRACKED &&
           atomic_load_explicit(&d->owner, memory_order_relaxed) == self->id;
}

void esi_descriptor_closing(int fd)
{
    struct esi_descriptor *d = esi_descriptor_find(fd);
    if (!d)
        return;
    esi_file_hold_move(d, false);
    pthread_mutex_lock(&d->lock);
    if (d->is_in_poller)
        esi_poller_remove(esi_node.poller, fd);
    descriptor_forget(d);
    pthread_mutex_unlock(&d->lock);
}

/* The generation stays: a process may be about to wait for a new file with this number. */
void esi_descriptor_unwatch(struct esi_descriptor *d, uint32_t generation)
{
    pthread_mutex_lock(&d->lock);
    if (d->generation == generation && d->is_watched) {
        esi_poller_remove(esi_node.poller, d->fd);
        descriptor_note_unwatched(d);
        d->waiter[ESI_IN] = NULL; /* it was killed */
    }
    pthread_mutex_unlock(&d->lock);
}

/* The number that this thread closes, from the one hook to the other. A process does not change its thread in
 * between. */
static __thread int closing_fd __attribute__((tls_model("initial-exec")));

/* Registered as esi_descriptor_hooks.closing. */
static void before_close(int fd)
{
    closing_fd = fd;
    esi_descriptor_closing(fd);
}

/* Registered as esi_descriptor_hooks.closed. A process may have begun to wait when the others had been woken
 * and the descriptor was still open. The poller then forgets the descriptor without an event. So all that
 * wait for the number are woken and try again, also if it belongs to another descriptor by now. */
static void after_close(void)
{
    struct esi_descriptor *d = esi_descriptor_find(closing_fd);
    esi_pause_closed();
    if (!d)
        return;
    pthread_mutex_lock(&d->lock);
    mark_ready(d, ANY_EVENT);
    wake_slot(d, ESI_IN);
    wake_slot(d, ESI_OUT);
    pthread_mutex_unlock(&d->lock);
}

/* ---------------------------------------------------------------- the hooks of proc/process/fd_claim.h */

/* A wait that begins at this moment meets a close in any case. */
static bool claim_is_awaited(int fd)
{
    const struct esi_descriptor *d = esi_descriptor_find(fd);
    if (!d)
        return false;
    return d->hold || d->waiter_count > 0 || d->waiter[ESI_IN] || d->waiter[ESI_OUT];
}

/* The records that the program has closed while processes waited. The thread that closes may be in a signal
 * handler, so the next worker that leaves the poller wakes them. All accesses are seq_cst. */
static struct esi_descriptor *_Atomic first_closed;

static void closed_push(struct esi_descriptor *d)
{
    if (atomic_exchange(&d->is_listed_as_closed, true))
        return;
    struct esi_descriptor *first = first_closed;
    do
        d->next_closed = first;
    while (!atomic_compare_exchange_weak(&first_closed, &first, d));
    esi_poller_interrupt(esi_node.poller);
}

/* Registered as esi_descriptor_hooks.polled. */
static void closed_wake_all(void)
{
    struct esi_descriptor *next = first_closed ? atomic_exchange(&first_closed, NULL) : NULL;
    for (struct esi_descriptor *d = next; d; d = next) {
        next = d->next_closed;
        d->is_listed_as_closed = false;
        descriptor_forget_if_lost(d);
    }
}

static void claim_closing_awaited(int fd)
{
    struct esi_descriptor *d = esi_descriptor_find(fd);
    const uint32_t before = esi_uninterrupted_begin();
    if (d && esi_outside_enter()) {
        esi_file_hold_move(d, true);
        d->tracking = ESI_TRACKING_LOST;
        if (!esi_node.is_sim)
            closed_push(d);
        esi_outside_leave();
    }
    esi_uninterrupted_end(before);
}

static void claim_closing(int fd)
{
    struct esi_descriptor *d = esi_descriptor_find(fd);
    if (d)
        d->tracking = ESI_TRACKING_LOST;
}

static int claim_next_stream(int first, int last)
{
    for (int fd = first; fd <= last && fd < BLOCK_SIZE * BLOCK_COUNT;) {
        const struct esi_descriptor *d = esi_descriptor_find(fd);
        if (d && d->stream)
            return fd;
        fd += d ? 1 : BLOCK_SIZE - fd % BLOCK_SIZE;
    }
    return -1;
}

static void claim_owned(int fd, uint64_t process)
{
    struct esi_descriptor *d = esi_descriptor_find(fd);
    if (d && d->tracking == ESI_TRACKED)
        d->owner = process;
}

/* The ending owner has no claim any more. So a claim, here and below, is one to a new file. */
static bool claim_unwatch(int fd)
{
    struct esi_descriptor *d = esi_descriptor_find(fd);
    if (!d)
        return false;
    pthread_mutex_lock(&d->lock);
    const bool was_watched =
        d->is_watched && !esi_fd_is_claimed(fd) && esi_poller_remove(esi_node.poller, fd);
    if (was_watched)
        descriptor_note_unwatched(d);
    pthread_mutex_unlock(&d->lock);
    return was_watched;
}

/* After a close that went unnoticed, the list may have processes that wait for a new file. So they try again. */
static void claim_gone(int fd, bool was_noticed)
{
    struct esi_descriptor *d = esi_descriptor_find(fd);
    if (!d)
        return;
    descriptor_forget_if_lost(d);
    if (was_noticed)
        return;
    pthread_mutex_lock(&d->lock);
    if (d->tracking == ESI_TRACKED && !esi_fd_is_claimed(fd))
        descriptor_clear(d);
    mark_ready(d, ANY_EVENT);
    pthread_mutex_unlock(&d->lock);
}

__attribute__((constructor(150))) static void descriptor_register(void)
{
    esi_descriptor_hooks.ready = descriptor_ready;
    esi_descriptor_hooks.polled = closed_wake_all;
    esi_descriptor_hooks.closing = before_close;
    esi_descriptor_hooks.closed = after_close;
    esi_claim_hooks = (struct esi_claim_hooks){.closing = claim_closing,
                                               .is_awaited = claim_is_awaited,
                                               .closing_awaited = claim_closing_awaited,
                                               .next_stream = claim_next_stream,
                                               .owned = claim_owned,
                                               .unwatch = claim_unwatch,
                                               .gone = claim_gone};
}
