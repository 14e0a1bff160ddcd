/* port/descriptor.h - the record of each descriptor number: the processes that wait for it and, if this
 * module opened or adopted the descriptor, its kind and state.
 *
 * A record is created when its number is first needed, and is never freed. So an event that the poller is
 * just delivering always finds the record. A descriptor that is not tracked is watched for one event at a
 * time (fd.h): close(2) removes it from the poller, and this module would not notice. A tracked one is watched from
 * its first wait until it is closed (edge.h).
 *
 * Locks: a record's lock guards the fields that are marked so. While it is held, the poller is called, the
 * descriptor is read in active mode, messages are sent, and processes are woken (which takes a run queue's
 * lock). */
#ifndef PORT_DESCRIPTOR_H
#define PORT_DESCRIPTOR_H

#include <pthread.h>
#include <stdatomic.h>
#include "base/list.h"
#include "port/fd.h"

struct esi_stream;

enum { ESI_DESCRIPTORS_MAX = 1 << 20 }; /* a higher number has no record */

enum esi_descriptor_kind {
    ESI_FD_FOREIGN, /* opened by other code: nothing is known of it */
    ESI_FD_TCP,     /* a connection */
    ESI_FD_UNIX,    /* a connection, or one end of a socket pair */
    ESI_FD_PIPE,    /* one end of a pipe */
    /* The program has made these (adopt.h). They may block, and may have any options. */
    ESI_FD_ADOPTED_PIPE,
    ESI_FD_ADOPTED_TERMINAL,
    ESI_FD_ADOPTED_SOCKET,
    ESI_FD_ADOPTED_LISTENER,
    ESI_FD_LISTENER, /* accepts connections */
};

static inline bool esi_kind_is_stream(enum esi_descriptor_kind kind)
{
    return kind >= ESI_FD_TCP && kind <= ESI_FD_ADOPTED_SOCKET;
}

static inline bool esi_kind_is_listener(enum esi_descriptor_kind kind)
{
    return kind >= ESI_FD_ADOPTED_LISTENER;
}

/* Does the record describe the file that has the number now? */
enum esi_tracking {
    ESI_UNTRACKED,     /* it may have been closed */
    ESI_TRACKED,       /* yes: a process owns it, so its close is noticed */
    ESI_TRACKING_LOST, /* no: the program has closed it. esi_descriptor_make() clears the record */
};

enum esi_direction { ESI_IN, ESI_OUT };

/* A process in esi_fd_wait(), or a watch, in the list of a descriptor. fd.c adds and removes it; events and
 * closing only mark it. So a process that was woken but has not run yet still learns that the descriptor was
 * closed. The descriptor's lock guards the fields from `in_waiters` on. */
struct esi_fd_waiter {
    struct esi_descriptor *descriptor;
    struct esi_process *process; /* NULL: a watch */
    bool (*ready)(void *tag);    /* callback of a watch, called with its tag */
    void *tag;
    struct esi_list in_waiters;
    uint16_t wanted; /* its only writer may read it without the lock */
    bool is_ready;   /* an event came, and the poller no longer watches for it */
    bool is_closed;
    bool is_exclusive;  /* fd.h */
    bool reports_close; /* a close calls `ready` too */
    /* The poller has reported the POLLPRI that is wanted. Files in /proc report each change only once, so a
     * later poll(2) may not find it. */
    bool was_urgent;
    bool owes_urgent; /* that event has not been passed on yet */
};

struct esi_descriptor {
    pthread_mutex_t lock;
    struct esi_list waiters; /* struct esi_fd_waiter, in order of arrival; guarded */
    struct esi_descriptor *next_closed;
    _Atomic(struct esi_file_hold *) hold; /* file_hold.h; set under the lock */
    int fd;
    _Atomic(int32_t) waiter_count; /* written under the lock; read without it as a hint */
    _Atomic(uint8_t) kind;         /* enum esi_descriptor_kind */
    _Atomic(uint8_t) tracking;     /* enum esi_tracking; only ESI_TRACKING_LOST is written without the lock */
    bool is_in_poller;             /* false: the poller has not got this file; guarded */
    bool keeps_spare;              /* pause.h; guarded */
    _Atomic(bool) is_listed_as_closed; /* then `next_closed` is in use: descriptor.c */
    uint8_t interest;                  /* at least the events that the list still needs; guarded */
    /* The poller has reported a POLLPRI that no process has got, as after a timeout. Set under the lock. */
    _Atomic(bool) has_missed_urgent;
    /* The fields below are used only for streams and listeners. */
    _Atomic(bool) is_watched; /* the poller watches it, edge-triggered; written under the lock */
    /* The poller has reported a condition that it does not report again. So a read may be short although
     * there is more. */
    _Atomic(bool) is_ended;
    _Atomic(uint32_t) generation; /* grows when the number is closed or reused */
    _Atomic(uint32_t) edges[2];   /* edges[ESI_IN] and edges[ESI_OUT] grow with each event */
    _Atomic(uint64_t) drained;    /* DRAINED_AT(edges[ESI_IN]) of a read that took all data; 0: not known */
    /* The waiting process, or one that was killed while it waited. Waking it needlessly does no harm. */
    _Atomic(struct esi_process *) waiter[2];
    _Atomic(uint64_t) owner; /* id of the process that owns it */
    /* Data that few descriptors need; NULL: none. Changed and used under the lock. */
    _Atomic(struct esi_stream *) stream;
};

/* The tag that the poller returns for `d`: the descriptor's number, by which the record is found. */
static inline void *esi_descriptor_tag(const struct esi_descriptor *d)
{
    return (void *)(intptr_t)d->fd;
}

/* The record of `fd`. NULL: it was never created. Call from: any thread. */
struct esi_descriptor *esi_descriptor_find(int fd);

/* The record of `fd`, which is created if it is missing, and cleared if it is that of a closed file. ES_EINVAL: `fd`
 * is negative. ES_ELIMIT: `fd` is too large. ES_ENOMEM. Call from: any thread. */
ES_CHECKED es_err esi_descriptor_make(int fd, struct esi_descriptor **out);

/* Registers the new descriptor `fd` with this module, with `self` as its owner. On an error, `fd` is closed,
 * and the error text names `call`. ES_ENOMEM, ES_ELIMIT. Call on behalf of `self`, in the runtime. */
ES_CHECKED es_err esi_descriptor_open(struct esi_process *self, int fd, enum esi_descriptor_kind kind,
                                      const char *call);

/* Called before `fd` is closed. The poller stops watching it, and waiting processes get ES_ECLOSED. Call
 * from: any thread. */
void esi_descriptor_closing(int fd);

/* Undoes esi_edge_watch() for an untracked descriptor, unless its record has served another file since
 * `generation`. */
void esi_descriptor_unwatch(struct esi_descriptor *d, uint32_t generation);

/* Asks the poller for the events that the processes in the list still need. The poller forgets a descriptor
 * when other code closes it, and a new node has a new poller. So this does not remember whether the poller
 * has `d`, but tries. For an edge-triggered descriptor, the poller checks it again. The caller holds the
 * lock. */
ES_CHECKED es_err esi_descriptor_watch_once(struct esi_descriptor *d);

/* The same after a waiter for `wanted` was added. Does not read the list. */
ES_CHECKED es_err esi_descriptor_watch_also(struct esi_descriptor *d, uint32_t wanted);

/* Returns whether the poller has consumed a POLLPRI of the file that no process has got, and forgets it. */
bool esi_descriptor_take_urgent(struct esi_descriptor *d);

/* Gives such an event to the processes in the list that want it. A new waiter for POLLPRI calls it, since the
 * event may have come after its poll(2). */
void esi_descriptor_repeat_urgent(struct esi_descriptor *d);

/* Does `self` own `d`? False for NULL. Also for a descriptor that the program has made, until es_active(). */
bool esi_descriptor_is_of(struct esi_descriptor *d, struct esi_process *self);

#endif
