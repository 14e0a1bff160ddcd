/* proc/fault/facts.h - gathers the facts about a signal, by which fault_rules.h decides.
 *
 * All functions are async-signal-safe. Of user memory they read only words within the process's own stack. */
#ifndef PROC_FAULT_FACTS_H
#define PROC_FAULT_FACTS_H

#include <signal.h>
#include "backtrace/unwind.h"
#include "proc/fault/audited.h"
#include "proc/fault/fault_rules.h"
#include "proc/schedule/worker.h"

struct esi_fault_found {
    struct esi_fault_facts facts;
    struct esi_frame at;     /* where the signal came */
    struct esi_frame caller; /* of libc, or of an address without code; its pc is 0 if it is not needed */
    struct esi_frame first;  /* where the report begins */
    uintptr_t callee;        /* in the function of libc, or the check, that the program has called; or 0 */
    uintptr_t culprit; /* in the code that has faulted, misused a function without a lock, or aborted; or 0 */
    struct esi_stack *stack;         /* on which the thread was; NULL: none of a process */
    struct esi_audited_call audited; /* if `facts.at_audited` */
    uintptr_t address;
    bool is_return; /* a function has returned into the trap of overflow.h */
};

/* Returns the process whose code `worker` can leave by its jump buffer, or NULL. `worker` may be NULL. */
static inline struct esi_process *esi_fault_process_of(struct esi_worker *worker)
{
    return worker && worker->jump_is_set ? atomic_load_explicit(&worker->current, memory_order_relaxed)
                                         : NULL;
}

/* `context` is the handler's third argument; a trap of overflow.h is taken out of it. `worker` is the calling
 * thread, or NULL. `is_nested`: it was handling a fault already. */
struct esi_fault_found esi_fault_gather(const siginfo_t *info, void *context, struct esi_worker *worker,
                                        bool is_nested);

/* Moves `*frame` out of the checks of arguments: a fault there belongs to the code that has passed them. Returns
 * a place in the outermost check; 0: `*frame` is in none. */
uintptr_t esi_frame_leave_checks(struct esi_frame *frame, struct esi_stack_span span);

/* Returns the return address that the function of `p` would have left if it had called `callee`, and not jumped
 * there. `caller` is the first frame outside `callee`. 0: it was no tail call, or it is not found. */
uintptr_t esi_tail_call_of(const struct esi_process *p, const struct esi_frame *caller, uintptr_t callee);

/* May `p` be killed at the place where a signal has interrupted it? */
bool esi_kill_may_leave(const struct esi_process *p, const void *context);

#endif
