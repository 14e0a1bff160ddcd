/* proc/schedule/placement.h - keeps processes that mostly send messages to one another on one core.
 *
 * A process that is woken runs on the core of its waker, so a request and its reply need no rule. A message to
 * a process that is awake does: if that process runs on another core, the message moves three or four cache
 * lines. A scheduler counts such messages, where they are sent and where they are taken. If it has more of
 * them than a second core could make up for, it is *talkative*, and three rules hold:
 *
 *   1  Other schedulers do not steal from its queue. They take one process every OFFER_NS, and all if the
 *      holder does not come back (esi_scheduler_starves()).
 *   2  A process that has used up its turn goes to the scheduler of the process to which it sent last.
 *   3  A scheduler that gets a process by one of these rules counts as talkative until it judges itself.
 *      Otherwise the process would be stolen back before its partners have followed.
 *
 * So a process that was taken goes back to its partners, or they follow it. Groups that do not talk to each
 * other end up on different cores. If all have followed, they are one group, and a move only costs them their
 * caches: the next offer comes after ONE_GROUP_NS.
 *
 * Processes that wake one another, or end at once, send no such messages, but may be too short to be worth
 * moving. So a thief measures how much work its loot gives it. If that is little, its victim counts as
 * talkative for OFFER_NS, as long as its own turns are short. */
#ifndef PROC_SCHEDULE_PLACEMENT_H
#define PROC_SCHEDULE_PLACEMENT_H

#include "proc/schedule/worker.h"

/* The running process has sent `count` messages to `receiver`, which is awake. `receiver` is NULL for a
 * signal, which its sender does not follow. Any thread; only the holder of a scheduler counts. */
static inline void esi_placement_note_here(struct esi_process *receiver, uint32_t count)
{
    struct esi_worker *worker = esi_worker_here();
    if (!worker || !worker->scheduler)
        return;
    worker->scheduler->placement.messages += count;
    if (receiver)
        worker->scheduler->placement.receiver = receiver;
}

/* A process has taken `count` blocks from its inbox at once. Any thread, likewise. */
static inline void esi_placement_note_taken(uint32_t count)
{
    struct esi_worker *worker = esi_worker_here();
    if (worker && worker->scheduler)
        worker->scheduler->placement.taken += count;
}

/* Decides whether the scheduler is talkative, from what it has counted since the last call. The holder. */
void esi_placement_judge(struct esi_scheduler *s, uint64_t now_ns);

/* The scheduler has no work: it is not talkative, and counts anew from `now_ns` on. The holder. */
void esi_placement_rest(struct esi_scheduler *s, uint64_t now_ns);

/* The scheduler has taken `count` processes from `victim`. The holder. */
void esi_placement_stole(struct esi_scheduler *s, struct esi_scheduler *victim, int count, uint64_t now_ns);

/* The scheduler, which has a victim, is out of work: judges what it has stolen. The holder. */
void esi_placement_ran_out(struct esi_scheduler *s, uint64_t now_ns);

/* Does rule 1 keep other schedulers from the queue? relaxed: a hint. The holder runs the processes in any
 * case. Any thread. */
static inline bool esi_placement_keeps(struct esi_scheduler *s)
{
    return atomic_load_explicit(&s->placement.state, memory_order_relaxed) == ESI_PLACEMENT_KEEPS;
}

/* Returns how many processes another scheduler may take from the queue now; `most` if the scheduler is not
 * talkative. Any thread. */
int esi_placement_take_offer(struct esi_scheduler *s, int most);

/* Returns the scheduler on which the process goes on that has used up its turn on `s`: rule 2. The holder. */
struct esi_scheduler *esi_placement_of_sender(struct esi_scheduler *s);

#endif
