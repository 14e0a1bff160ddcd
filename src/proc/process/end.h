/* proc/process/end.h - what a worker thread runs for a doomed process. end_state.h describes all the states
 * of its end. */
#ifndef PROC_PROCESS_END_H
#define PROC_PROCESS_END_H

#include "proc/process/process.h"

/* Ends the process `argument`, which is doomed. Runs on the process's stack, from the top. After a fault
 * in a destructor it is called again and goes on with the next destructor. */
esi_fiber_entry esi_end_main;

/* The process `argument` had a fault. The reason is in the process's memory and in ->reason. Calls the
 * terminate hook, and ends the process unless the hook decides that it goes on. Runs on the process's
 * stack, from the top. */
esi_fiber_entry esi_terminate_hook_main;
void **esi_terminate_hook_at_top(struct esi_process *self);

/* As esi_end_main(), called from the process's own main function, which returns the result. */
void **esi_end_at_top(struct esi_process *self);

/* Ends, on the worker thread's stack, a process that never got a stack: it owns nothing whose destructor
 * would need one. */
void esi_end_without_stack(struct esi_process *p);

/* Ends the processes that use the stack of `self`, and waits for their end. Call before the frames of
 * `self` are left for good. The process itself, in the runtime. */
void esi_branches_end(struct esi_process *self);

/* Frees the memory of the reason of `self`. On behalf of `self`. */
void esi_reason_free(struct esi_process *self);

/* The last step of the end. The stack was given back before; the slot is free after this. */
void esi_process_gone(struct esi_process *p);

/* Leaves the process's stack for good: the process waits without a stack from here on (worker.c). */
ES_NORETURN void esi_react_from_here(struct esi_process *self);

/* Takes a message out of the mailbox for the process's code. It is on the process's memory list until
 * esi_hand_done() (receive.c). */
es_term esi_hand_over(struct esi_process *self, struct esi_message *message);
void esi_hand_done(struct esi_process *self);

/* Puts the current message, if there is one, back to the front of the mailbox. The react handler gets it
 * again. */
void esi_hand_back(struct esi_process *self);

/* Frees the message that the last receive has finished with. */
void esi_spent_release(struct esi_process *self);

/* Releases names and groups and tells links and monitors: for them `p` ends now. It becomes a zombie
 * (end_state.h) and stays doomed, and the usual end does the rest. On behalf of `p`. */
void esi_end_for_others(struct esi_process *p);

/* Runs the destructors of es_own(), newest first (own.c). The process itself, in the runtime. */
void esi_owned_run(struct esi_process *self);

/* Runs the functions of es_defer(), innermost first (own.c). The process itself, in the runtime. */
void esi_defers_run(struct esi_process *self);

#endif
