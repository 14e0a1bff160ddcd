/* proc/process/mutex.h - the mutexes that a process holds or waits for. */
#ifndef PROC_PROCESS_MUTEX_H
#define PROC_PROCESS_MUTEX_H

#include "proc/process/process.h"

struct esi_mutex_claim {
    struct esi_list *cursor;
    const void *mutex; /* only to be compared: the program may have freed it */
    bool is_granted;
    uint32_t *cycle_mark; /* cycle.h */
    uint64_t
        holder; /* the process that holds the mutex, if this claim is next in line; otherwise 0. A hint */
};

/* Moves `*out`, which is zero at first, to the next claim of `p`. False: there is none. On behalf of `p`. */
bool esi_mutex_claim_next(struct esi_process *p, struct esi_mutex_claim *out);

/* If `self`, which is ending and has its extra part, was waiting for a mutex, it leaves that queue. The
 * process itself, in the runtime. */
void esi_mutex_stop_waiting(struct esi_process *self);

#endif
