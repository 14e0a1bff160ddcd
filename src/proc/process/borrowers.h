/* proc/process/borrowers.h - counts the children that may still use what an exiting process has lent.
 *
 * A borrower is a linked local child that dies with its parent. It is *dying* from its parent's signal until its
 * destructors have run. It then waits as a *follower* until its parent has exited: as in Erlang, a process that
 * learns of the child's exit finds the parent dead, and its names free.
 *
 * A *zombie* has exited as far as other processes can tell, but its code can still run: it is stranded, or its
 * destructors wait for its own borrowers. A borrower that becomes a zombie is counted until it is gone.
 *
 * I1  A process is not gone while it has borrowers, so they may use its control block.
 * I2  A parked parent is in no queue, and does not sleep in its inbox: no signal wakes it. The thread that clears
 *     `is_parked` makes it runnable.
 * I3  A process becomes a zombie before its inbox closes, so whoever learns of its exit sees that. */
#ifndef PROC_PROCESS_BORROWERS_H
#define PROC_PROCESS_BORROWERS_H

#include "proc/process/end_state.h"

/* Is `id`, which may be a remote key or 0, a process that `parent` itself has spawned and that is not gone?
 * Any thread. */
bool esi_is_child(const struct esi_process *parent, uint64_t id);

/* Counts a dying borrower. On behalf of `parent`, which has its extra part. */
void esi_borrower_add(struct esi_process *parent);

/* That borrower has exited, or survives its parent after all. Any thread. */
void esi_borrower_remove(struct esi_process *parent, uint64_t child);

/* Serves ESI_REQUEST_FOLLOW_PARENT: the dying borrower `p` becomes a follower. */
void esi_borrower_follow(struct esi_process *p);

/* Lets the present and future followers of `parent` exit. On behalf of `parent`, which has its extra part. */
void esi_followers_resume(struct esi_process *parent);

/* Counts `child`, which has exited, if it is a zombie and there is memory. `parent` has its extra part and
 * `has_spawned`, and cannot pass its wait for borrowers meanwhile. Any thread. */
void esi_borrower_add_zombie(struct esi_process *parent, uint64_t child);

/* On behalf of `p`. */
bool esi_has_borrowers(struct esi_process *p);

/* On behalf of `p`, which has its extra part. */
int32_t esi_borrowers_dying_count(struct esi_process *p);

/* Serves ESI_REQUEST_BORROWERS. `p` runs again when no borrower is dying, or its timer has fired. A zombie runs
 * again when it has no borrowers at all. */
void esi_borrowers_park(struct esi_process *p);

/* The expiry function of ESI_RINGS_BORROWERS, and what precedes each start of that timer. */
void esi_borrowers_time_out(struct esi_timer *timer);
void esi_borrowers_clear_timeout(struct esi_process *p);

/* Returns the number of parked zombies, including those of earlier nodes. Any thread. */
int64_t esi_zombies_parked(void);

/* Does `p` wait for its borrowers as a zombie? Its memory and resources then stay as they are. Under
 * esi_stranded_lock(). */
static inline bool esi_zombie_is_parked(const struct esi_process *p)
{
    return esi_is_zombie(p) && p->inbox == ESI_INBOX_CLOSED && p->state == ES_STATE_WAITING &&
           esi_is_zombie(p); /* again: the slot may have been reused */
}

/* On behalf of `p`: before its inbox closes, and when it is gone. */
void esi_zombie_begin(struct esi_process *p);
void esi_zombie_end(struct esi_process *p);

#endif
