/* entity/server/idle.h - chooses the idle entities that stop for .active_max, and warns of the timers that an idle
 * stop drops.
 *
 * The entities do this among themselves, and none waits for another. One that changes the queue chooses the oldest
 * idle ones, and sends each a note. A chosen entity that gets work first is no longer chosen, so it chooses the next.
 *
 * I1  A counted entity is busy, or in the queue, or chosen. `staying_count` is the number of the first two. Far below
 *     the limit a busy one stays in the queue, and counts as in it.
 * I2  When the lock is released, `staying_count` is at most `max`, or at most the newest idle entity is left in the
 *     queue. Without memory for a note, the next change makes up for it.
 *
 * The lock guards the queue, and `in_queue` and `is_chosen` of each idler. It is taken in the runtime, with no other
 * lock held. An entity without a limit never takes it. */
#ifndef ENTITY_SERVER_IDLE_H
#define ENTITY_SERVER_IDLE_H

#include <pthread.h>
#include <stdatomic.h>
#include <engset/term.h>
#include "base/list.h"

/* Of one service on this node. */
struct esi_idle_queue {
    pthread_mutex_t lock;
    struct esi_list idlers;         /* the longest idle one is first */
    _Atomic(int64_t) staying_count; /* written with the lock held */
    _Atomic(int64_t) max;           /* as the latest entity has found it at its start; 0: no limit */
    _Atomic(bool) has_warned;
};

/* Of one entity. */
struct esi_idler {
    struct esi_idle_queue *queue;
    struct esi_list in_queue;
    uint64_t pid;
    es_ref own_timer; /* the entity sets it to the timer of its next check for idleness */
    bool is_counted;  /* it has started with a limit; only then it calls the two esi_idler_set functions */
    bool is_chosen;
    bool has_place; /* the entity has put itself into the queue, and has not left it */
};

void esi_idle_queue_init(struct esi_idle_queue *queue);
void esi_idle_queue_fini(struct esi_idle_queue *queue);

/* The entity has ended. `idler` may be all zero. Call in the runtime. */
void esi_idler_fini(struct esi_idler *idler);

/* ---- call from the entity, outside the runtime ---- */

/* The entity is busy at first. */
void esi_idler_init(struct esi_idler *idler, struct esi_idle_queue *queue, int64_t max);

/* May the entity handle a message without leaving the queue? Yes, if few are counted, since then none is chosen. The
 * requests of a service then share no lock. An entity that is chosen nevertheless stops only after its callback. */
bool esi_idler_may_keep_place(const struct esi_idler *idler);

void esi_idler_set_busy(struct esi_idler *idler);

enum esi_idler_fate {
    ESI_IDLER_STAYS,
    ESI_IDLER_STOPS, /* it is chosen, and no message waits */
};

/* An entity that is idle already keeps its place. */
enum esi_idler_fate esi_idler_set_idle(struct esi_idler *idler);

/* Is `message` the note for a chosen entity? It needs no more than esi_idler_set_idle(). */
bool esi_idler_is_note(es_term message);

/* Call after terminate of an idle stop. Logs a warning if a timer is left, once for each queue. */
void esi_idler_check_timers(const struct esi_idler *idler, es_atom service, es_term key);

#endif
