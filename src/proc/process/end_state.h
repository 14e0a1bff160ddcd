/* proc/process/end_state.h - how a process dies: the states, their transitions, and a name for each test.
 *
 * C code cannot be left at any instruction, since it may hold a lock or be inside a library. So the decision
 * to kill, the end of the code, and the exit that other processes see are separate moments. In order:
 *
 *   alive
 *   postponed  The kill of a limit waits for the last unlock, for at most 30 s. The process continues as if
 *              it were alive, also through waits: limit_kill.h.
 *   signalled  A fatal signal is in the inbox. The code continues until it handles signals or is interrupted.
 *   deferred   The same, but the code holds a lock or is below a library. It has 1 s to reach a safe point,
 *              and any wait is fatal: schedule/deferred_kill.h.
 *   doomed     The exit reason is fixed, and no more signals are handled. es_defer() functions may still run,
 *              and a library's call may fail and return: schedule/library_wait.h.
 *   ending     The code is left. Linked children stop, and then the destructors run: end.c.
 *   paused     Between these two steps, for at most 1 s, the kept es_defer() functions run. The process is
 *              doomed, and not ending. Only the end of that second cuts them off: defer.h.
 *   exited     The inbox is closed, the names are free, and links and monitors are notified: exited.h.
 *   gone       The slot is free for another process.
 *
 * A *zombie* has exited before its destructors could run, and keeps its memory for them. It is either
 * *stranded* in a call that does not return, or it waits for a child that may use that memory (lender.h).
 *
 *   from                 to         cause                                              decided in
 *   alive                signalled  an exit signal, or a limit without a lock          mailbox/signal.c
 *   alive, signalled     postponed  a limit, while the process holds or takes a lock   limit_kill.c
 *   postponed            signalled  the last unlock, 30 s, or another fatal signal     limit_kill.c
 *   signalled            deferred   an interrupt or a yield finds no safe point        deferred_kill.c
 *   signalled, deferred  doomed     a wait, a safe point, or an interrupt after 1 s    doom.c
 *   any before doomed    doomed     a return, es_exit(), a fault, or a memory limit    doom.c
 *   any signalled one    zombie     no interrupt has succeeded for 1 s: stranded       worker_threads.c
 *   doomed               ending     the code is left, and the stack starts again       end.c
 *   ending               paused     a signal has left intact frames with es_defer()    end.c
 *   paused               ending     the last function returns, a fault, or 1 s         end.c, defer.c
 *   paused               zombie     a function is stuck in a library: stranded         worker_threads.c
 *   ending               zombie     a child has not stopped for 1 s                    end.c
 *   zombie               ending     the stuck call returns, or the last child is gone  stranded.c, lender.c
 *   ending               exited     the last destructor has returned                   end.c
 *   exited               gone       the stack is given back                            end.c
 *
 * A fault or es_exit() first calls the terminate hook of a behaviour, which may keep the process alive.
 *
 * I1  A process is doomed once, and stays so. Ending implies doomed, so the first reason counts.
 * I2  Links and monitors are notified once. Unless the process is a zombie, its destructors have run by then.
 * I3  Each destructor runs once, and only when the process's code can no longer run. No kill interrupts it.
 * I4  A limit leaves no lock held, unless the holder keeps it for 30 s or reaches four times its memory.
 * I5  No kill is lost: each delay has a timer, or the watchdog.
 * I6  A kept es_defer() function runs at most once: after the borrowers have stopped, before the
 *     destructors, and only if the code was not interrupted.
 *
 * models/kill.pml checks these. The two delays stay separate because their rules differ: an overloaded holder
 * must be able to wait, and a process that was killed explicitly must not handle another message.
 *
 * Each flag is written in one file: those of the process in end_change.h, those of its worker in
 * deferred_kill.[ch] and stranded.c, and ESI_FLAG_EXIT_SENT in mailbox/signal.c. All other code uses the names
 * below and in those headers, which the test source/end_state checks. Call them on behalf of `p`, unless the
 * comment allows any thread. */
#ifndef PROC_PROCESS_END_STATE_H
#define PROC_PROCESS_END_STATE_H

#include "proc/process/process.h"

/* ---- states ---- */

/* Has a time limit or a memory limit expired? The kill may be postponed. */
static inline bool esi_process_has_exceeded_limit(const struct esi_process *p)
{
    return p->extra && p->extra->has_exceeded_limit;
}

/* May `p` be signalled? esi_signals_must_end() has the exact answer. relaxed: a hint. Any thread. */
static inline bool esi_process_has_exit_signal(const struct esi_process *p)
{
    return atomic_load_explicit(&p->flags, memory_order_relaxed) & ESI_FLAG_EXIT_SENT;
}

/* True in each later state too. */
static inline bool esi_process_is_doomed(const struct esi_process *p)
{
    return p->is_doomed;
}

/* The same for any thread, without synchronization. It is exact if the caller has seen `p` waiting. */
static __attribute__((noinline, unused, no_sanitize("thread"))) bool
esi_process_seems_doomed(const volatile struct esi_process *p)
{
    return p->is_doomed;
}

/* They also run before a terminate hook and in pthread_exit(), when `p` is not doomed yet. */
static inline bool esi_process_runs_defers(const struct esi_process *p)
{
    return p->is_deferring;
}

/* True in each later state too, except while `p` is paused. */
static inline bool esi_process_is_ending(const struct esi_process *p)
{
    return p->is_ending;
}

/* The es_defer() functions that an exit signal has found, in order. */
enum esi_kept_defers {
    ESI_KEPT_DEFERS_NONE,
    ESI_KEPT_DEFERS_WAITING, /* their frames stay, and the end runs on another stack */
    ESI_KEPT_DEFERS_STARTED, /* until the end resumes, even if they were cut off */
};

static inline enum esi_kept_defers esi_process_kept_defers(const struct esi_process *p)
{
    return p->extra ? (enum esi_kept_defers)p->extra->borrowers.kept_defers : ESI_KEPT_DEFERS_NONE;
}

static inline bool esi_process_is_paused(const struct esi_process *p)
{
    return !p->is_ending && esi_process_kept_defers(p) == ESI_KEPT_DEFERS_STARTED;
}

/* Is the code of `p` an es_defer() function or a destructor? That continues although `p` is doomed. */
static inline bool esi_process_cleans_up(const struct esi_process *p)
{
    return p->is_ending || p->is_deferring;
}

/* Must the runtime leave the code of `p`, instead of returning to it? */
static inline bool esi_process_runs_no_more_code(const struct esi_process *p)
{
    return p->is_doomed && !esi_process_cleans_up(p);
}

/* acquire: pairs with esi_zombie_end(), so the caller sees all that a former zombie has done. Any thread. */
static inline bool esi_is_zombie(const struct esi_process *p)
{
    return atomic_load_explicit(&p->origin, memory_order_acquire) & ESI_ORIGIN_ZOMBIE;
}

/* Has the zombie `p` opened its inbox again, for its destructors? relaxed: the caller has seen that inbox
 * open. Any thread. */
static inline bool esi_process_was_stranded(const struct esi_process *p)
{
    return atomic_load_explicit(&p->origin, memory_order_relaxed) & ESI_ORIGIN_STRANDED;
}

/* ---- causes ---- */

/* Has the runtime found an error in `p`? Then a crash report is due. */
static inline bool esi_process_has_error(const struct esi_process *p)
{
    return p->is_faulted;
}

/* Has `p` called es_exit() before anything else doomed it? */
static inline bool esi_process_ends_itself(const struct esi_process *p)
{
    return p->ends_itself;
}

/* Was its code left at a place that it did not expect? es_was_interrupted() returns this. */
static inline bool esi_process_was_interrupted(const struct esi_process *p)
{
    return p->was_interrupted;
}

/* The limit is that of memory if `p` has `over_limit_bytes`. */
static inline bool esi_process_is_killed_by_limit(const struct esi_process *p)
{
    return p->extra && p->extra->is_killed_by_limit;
}

/* Is it normal, shutdown or {shutdown, _}? */
static inline bool esi_reason_is_orderly(es_term reason)
{
    if (es_tuple_size(reason) == 2)
        return es_is(es_tuple_get(reason, 0), es_am_shutdown);
    return es_is(reason, es_am_normal) || es_is(reason, es_am_shutdown);
}

/* Does `p`, which is ending, exit with such a reason, and was its code not interrupted? */
static inline bool esi_ends_in_order(const struct esi_process *p)
{
    return !p->is_faulted && !p->was_interrupted && esi_reason_is_orderly(p->reason);
}

/* Has an exit begun that `p` has not chosen, or whose reason is not orderly? True already in its terminate
 * hook. `p` has its extra part. */
static inline bool esi_process_exits_abnormally(const struct esi_process *p)
{
    if (p->extra->is_cut_short)
        return true;
    return p->is_doomed && !p->ends_itself && !es_is(p->reason, es_am_normal);
}

#endif
