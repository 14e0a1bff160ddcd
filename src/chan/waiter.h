/* chan/waiter.h - the record of a process that uses channels: the clauses by which it waits, and the ends
 * that it owns.
 *
 * Partners write to the memory here, and never to the process's stack. So the process may be killed, or
 * hibernated, while it waits. */
#ifndef CHAN_WAITER_H
#define CHAN_WAITER_H

#include "base/assert.h"
#include "chan/chan.h"
#include "proc/process/attachment.h"
#include "proc/process/process.h"

/* The state of a wait. The waiting process sets OPEN and OVER, its partner CLAIMED and DONE. */
enum {
    ESI_CHOICE_OPEN,    /* one partner may claim it */
    ESI_CHOICE_CLAIMED, /* a partner copies the value, under the lock of that channel */
    ESI_CHOICE_DONE,    /* the partner has finished: `chosen` and `error` are valid */
    ESI_CHOICE_OVER     /* the process does not wait (any more) */
};

struct esi_clause {
    struct esi_list in_waiting; /* of the channel; guarded by its lock, as is is_waiting */
    struct esi_chan_waiter *waiter;
    struct esi_chan *chan;
    uint8_t *value; /* where a partner copies to, or from */
    uint32_t size;  /* of the value */
    int index;      /* of the guard */
    int end;
    bool is_waiting;
    bool is_fast_path; /* the only clause of its process, without a deadline: fast_path.h */
    bool only_peeks;   /* the value stays in the channel: es_alt_conversation() */
};

/* Stands for the value of a guard of es_alt whose channel has boxed values (boxed_value.h). */
struct esi_boxed_guard {
    void *box;                               /* that is not sent yet, or was received; else NULL */
    void *value;                             /* of the program */
    const struct es_struct_descriptor *type; /* NULL: it is another guard */
};

struct esi_chan_waiter {
    struct esi_attachment attachment;
    struct esi_process *process;
    _Atomic(uint32_t) state;
    int chosen;
    es_err error;
    /* The payload of the value that waits to be sent, or that has arrived and is not taken yet. */
    struct esi_payload payload;
    es_term gone; /* the reason of the last PEER_GONE: by esi_keep_outside() */
    /* For deadlock/: where in the program it waits, and whether only a partner can end that. */
    uintptr_t call_site;
    bool is_patient;
    uint32_t cycle_mark;       /* proc/process/cycle.h */
    struct esi_watch *watches; /* alt_fd.h */
    int count, capacity;       /* clauses */
    struct esi_clause *clauses;
    size_t value_capacity;
    uint8_t *values; /* of all clauses */
    /* Handles of the ends that the process has, or had, and of the barriers in which it is enrolled: a set
     * with open addressing; 0: free, 1: removed. A whole channel: it is one of chan->senders. */
    uint64_t *ends;
    uint32_t end_count, end_capacity; /* the capacity is a power of two, or 0 */
    struct esi_clause one;
    uint64_t small[8];
    struct esi_boxed_guard *boxed; /* by the index of the guard; NULL if the es_alt has no such guard */
    int boxed_count;
    const struct esi_chan *last_shared[2]; /* by end: the shared one that it used last. Only compared */
};

/* Returns the waiter of `self`, which is made if there is none; NULL: no memory. On behalf of `self`. */
struct esi_chan_waiter *esi_chan_waiter_make(struct esi_process *self);
static inline struct esi_chan_waiter *esi_chan_waiter_of(struct esi_process *self)
{
    return __builtin_expect(self->extra && self->extra->chan_waiter, 1) ? self->extra->chan_waiter
                                                                        : esi_chan_waiter_make(self);
}

/* Reserves memory for `clauses`, with `bytes` for their values. ES_ENOMEM. */
ES_CHECKED es_err esi_chan_waiter_reserve(struct esi_chan_waiter *waiter, int clauses, size_t bytes);

/* `waiter` waits by clause number waiter->count, which is added. The caller holds the lock of the channel.
 * `value`: bytes to send, or NULL. */
void esi_chan_waiter_add(struct esi_chan_waiter *waiter, struct esi_chan *chan, int end, int index,
                         const void *value);

/* Makes each change of the state; waiter.c has the diagram. `to` is a constant. CLAIMED and OVER compete for
 * an open wait: false means that it is not open, and nothing has changed. */
static inline __attribute__((always_inline)) bool esi_chan_waiter_set_state(struct esi_chan_waiter *waiter,
                                                                            uint32_t to)
{
    static const bool is_allowed[4][4] = {
        [ESI_CHOICE_OPEN] = {[ESI_CHOICE_CLAIMED] = true, [ESI_CHOICE_DONE] = true, [ESI_CHOICE_OVER] = true},
        [ESI_CHOICE_CLAIMED] = {[ESI_CHOICE_DONE] = true},
        [ESI_CHOICE_DONE] = {[ESI_CHOICE_OPEN] = true},
        [ESI_CHOICE_OVER] = {[ESI_CHOICE_OPEN] = true},
    };
    uint32_t open = ESI_CHOICE_OPEN;
    /* acquire: pairs with the release of the lock by the process, which has filled its clauses before. */
    if (to == ESI_CHOICE_CLAIMED)
        return atomic_compare_exchange_strong_explicit(&waiter->state, &open, to, memory_order_acquire,
                                                       memory_order_relaxed);
    /* acquire: pairs with the release below, if a partner has finished. */
    if (to == ESI_CHOICE_OVER)
        return atomic_compare_exchange_strong_explicit(&waiter->state, &open, to, memory_order_acquire,
                                                       memory_order_acquire);
    /* relaxed: no other thread changes the state now. */
    esi_check(is_allowed[atomic_load_explicit(&waiter->state, memory_order_relaxed)][to]);
    if (to == ESI_CHOICE_OPEN) /* relaxed: the lock of the channel publishes it */
        atomic_store_explicit(&waiter->state, to, memory_order_relaxed);
    else /* release: pairs with the acquire in esi_chan_waiter_wait() */
        atomic_store_explicit(&waiter->state, to, memory_order_release);
    return true;
}

/* A partner claims the process. False: it does not wait, or has another partner. */
static inline bool esi_chan_waiter_claim(struct esi_chan_waiter *waiter)
{
    return esi_chan_waiter_set_state(waiter, ESI_CHOICE_CLAIMED);
}

/* The partner has copied the value. The process may go on and reuse its memory. The caller wakes it. */
static inline void esi_chan_waiter_finish(struct esi_chan_waiter *waiter, int index, es_err error)
{
    waiter->chosen = index;
    waiter->error = error;
    esi_chan_waiter_set_state(waiter, ESI_CHOICE_DONE);
}

/* The claimed process of `clause` goes on with `error`. Returns that process. With the lock of the
 * channel. */
static inline struct esi_process *esi_clause_finish(struct esi_clause *clause, es_err error)
{
    struct esi_chan_waiter *waiter = clause->waiter;
    struct esi_process *process = waiter->process;
    esi_check(clause->is_waiting);
    esi_list_remove(&clause->in_waiting);
    clause->is_waiting = false;
    waiter->payload = clause->chan->payload;
    esi_chan_waiter_finish(waiter, clause->index, error);
    return process;
}

/* Waits until a partner has come. ES_OK: waiter->chosen and waiter->error have the result. ES_ETIMEOUT.
 * ES_EEXIST: a message is in the mailbox, and `sees_messages`. All clauses are removed then. May not return,
 * as esi_wait(). On behalf of `self`, in the runtime. */
es_err esi_chan_waiter_wait(struct esi_process *self, struct esi_chan_waiter *waiter, uint64_t deadline_ns,
                            bool sees_messages);

/* The process ends, perhaps while it waits. True: no partner had come. */
bool esi_chan_waiter_abandon(struct esi_chan_waiter *waiter);

/* Frees waiter->boxed, with the boxes that are left in it. */
void esi_chan_waiter_free_boxed(struct esi_chan_waiter *waiter);

/* ---- the ends of the process (ends.c) ---- */

static inline int esi_end_of(const void *handle)
{
    return esi_handle_kind(handle) == ESI_HANDLE_IN ? ESI_CHAN_IN : ESI_CHAN_OUT;
}

/* The process uses the end, with the lock of the channel: it owns it from now on. ES_EBUSY: another process
 * waits there. ES_ENOMEM. */
ES_CHECKED es_err esi_chan_waiter_take_other_end(struct esi_chan *chan, int end,
                                                 struct esi_chan_waiter *waiter);
static inline es_err esi_chan_waiter_take_end(struct esi_chan *chan, int end, struct esi_chan_waiter *waiter)
{
    uint64_t id = atomic_load_explicit(&waiter->process->id, memory_order_relaxed);
    bool has_it = atomic_load_explicit(&chan->owner[end], memory_order_relaxed) == id;
    return __builtin_expect(has_it, 1) ? ES_OK : esi_chan_waiter_take_other_end(chan, end, waiter);
}

/* The process has made `chan`, and has both ends. ES_ENOMEM: `chan` is freed. */
ES_CHECKED es_err esi_chan_waiter_take_both(struct esi_chan *chan, struct esi_chan_waiter *waiter);

/* The process no longer counts as a sender of `chan`, if it did. With the lock of the channel. */
void esi_chan_waiter_remove_sender(struct esi_chan_waiter *waiter, struct esi_chan *chan);

/* Is the process enrolled in `barrier`? Enrols it, or removes it. With the lock of the barrier. */
bool esi_chan_waiter_has_barrier(const struct esi_chan_waiter *waiter, const struct esi_chan *barrier);
ES_CHECKED es_err esi_chan_waiter_add_barrier(struct esi_chan_waiter *waiter, const struct esi_chan *barrier);
void esi_chan_waiter_remove_barrier(struct esi_chan_waiter *waiter, const struct esi_chan *barrier);

#endif
