/* proc/schedule/wait.h - waits in the caller's own stack frame.
 *
 * After a switch of stacks the processor predicts the returns of the process that ran before. So each return
 * on the way up to user code is predicted wrongly, and costs 6 ns. The two functions that wait most, a
 * receive and a call, therefore switch in their own frame. All others use esi_wait() or esi_wait_since(). */
#ifndef PROC_SCHEDULE_WAIT_H
#define PROC_SCHEDULE_WAIT_H

#include "proc/process/process.h"
#include "proc/schedule/worker.h"

/* The part before the switch: returns the fiber to switch to; NULL: there is something to check first, do not
 * switch. */
struct esi_fiber *esi_wait_begin(struct esi_process *self, uint64_t deadline_ns);

/* The part after the switch, which may run in another thread. */
void esi_wait_end(struct esi_process *self);

/* As esi_wait(), in a loop that began at `since`, by esi_since_now(). Each message wakes the process, whatever
 * it waits for. es_process_info() still shows the time of the whole wait. */
void esi_wait_since(struct esi_process *self, uint64_t deadline_ns, uint64_t since);

/* The switch to what esi_wait_begin() has returned, and the part after it. */
static inline __attribute__((always_inline)) void esi_wait_switch(struct esi_process *self,
                                                                  struct esi_fiber *to, uint64_t since)
{
    esi_process_show(self, ES_STATE_WAITING);
    atomic_store_explicit(&self->since, since, memory_order_relaxed); /* a hint, as in esi_show() */
    esi_fiber_switch(&self->fiber, to);
    esi_wait_end(self);
}

/* As esi_wait_since(). */
static inline __attribute__((always_inline)) void esi_wait_here(struct esi_process *self,
                                                                uint64_t deadline_ns, uint64_t since)
{
    struct esi_fiber *to = esi_wait_begin(self, deadline_ns);
    if (to)
        esi_wait_switch(self, to, since);
}

#endif
