/* table/loan.h - the copies into which the variables of a lookup point.
 *
 * A call that lends first lets the former loan expire. It frees that only at its end, because its arguments may
 * point into it. All functions: the process itself. */
#ifndef TABLE_LOAN_H
#define TABLE_LOAN_H

#include <engset/match.h>
#include "proc/process/process.h"
#include "proc/schedule/current.h"

enum { ESI_LOAN_SHORT_WORDS = 14 };

struct esi_loans {
    struct esi_attachment attachment;
    struct esi_message *current;               /* or NULL */
    struct esi_message *expired;               /* NULL between calls */
    size_t charged_bytes;                      /* of `current`, or else of `expired` */
    uint64_t buffers[2][ESI_LOAN_SHORT_WORDS]; /* for short values of sets, in turns */
    bool newest_buffer;
};

/* The slow paths of the functions below. */
struct esi_loans *esi_loans_search(struct esi_process *self);
void esi_loans_expire_slow(struct esi_loans *loans);
void esi_loans_free_expired_slow(struct esi_loans *loans);

/* NULL: no memory. Each scheduler remembers the loans of its last reader; no id of a process is used twice. In the
 * runtime. */
ESI_INLINE struct esi_loans *esi_loans_get(struct esi_process *self, int scheduler)
{
    static struct {
        _Alignas(128) uint64_t process;
        struct esi_loans *loans;
    } last[ESI_SCHEDULERS_MAX];
    if (__builtin_expect(scheduler == ESI_NO_SCHEDULER, 0))
        return esi_loans_search(self);
    if (__builtin_expect(last[scheduler].process != esi_process_pid(self).id, 0)) {
        last[scheduler].loans = esi_loans_search(self);
        last[scheduler].process = last[scheduler].loans ? esi_process_pid(self).id : 0;
    }
    return last[scheduler].loans;
}

/* Returns `loans` if they have a block to free now, otherwise NULL. `loans` may be NULL. In the runtime. */
ESI_INLINE struct esi_loans *esi_loans_expire(struct esi_loans *loans)
{
    if (__builtin_expect(!loans, 0) || __builtin_expect(!loans->current, 1))
        return NULL;
    esi_loans_expire_slow(loans);
    return loans;
}

/* Takes the result of esi_loans_expire(). Outside the runtime. */
ESI_INLINE void esi_loans_free_expired(struct esi_loans *loans)
{
    if (__builtin_expect(loans != NULL, 0))
        esi_loans_free_expired_slow(loans);
}

/* Returns the buffer that the former call has not lent. */
ESI_INLINE uint64_t *esi_loans_next_buffer(struct esi_loans *loans)
{
    loans->newest_buffer = !loans->newest_buffer;
    return loans->buffers[loans->newest_buffer];
}

/* Takes over `copy`, and frees what the same call has lent before. Ends a process that is above its limit then.
 * In the runtime, with no lock held. */
void esi_loans_lend(struct esi_process *self, struct esi_loans *loans, struct esi_message *copy);

#endif
