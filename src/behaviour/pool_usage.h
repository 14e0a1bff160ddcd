/* behaviour/pool_usage.h - lets another thread read how a pool is used. */
#ifndef BEHAVIOUR_POOL_USAGE_H
#define BEHAVIOUR_POOL_USAGE_H

#include "proc/process/process.h"

struct esi_pool_usage {
    /* The process that has had a worker longest, and a number for that loan. If the process has left and the
     * worker still serves it, `user` is the worker. */
    uint64_t user, loan;
    int64_t failures; /* requests that were refused or have timed out, since the start */
};

/* False: `p` is no pool, or has an idle worker, or is in a callback. On behalf of `p`. */
bool esi_pool_is_used_up(const struct esi_process *p, struct esi_pool_usage *out);

#endif
