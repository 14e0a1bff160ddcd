/* proc/schedule/deferred_kill.h - defers a kill while running code holds a counted lock or is below a library.
 *
 * The fatal signal stays pending, so the process is not doomed and runtime calls work as usual. A receive, a call or any
 * other wait handles the signal first, and so terminates it. Otherwise it exits at the next safe point: its last
 * unlock, a reduction, or an interrupt from the watchdog.
 *
 * I1  A process whose kill is deferred does not leave its thread alive. So the whole grace period lies in one slice,
 *     which the watchdog times. The exception is a thread whose scheduler no other one can take over. */
#ifndef PROC_SCHEDULE_DEFERRED_KILL_H
#define PROC_SCHEDULE_DEFERRED_KILL_H

#include "proc/affinity/callers.h"
#include "proc/schedule/worker.h"

/* ---- what a worker knows about the kill of its process ----
 *
 * Each of these facts holds for one slice. relaxed, here and below: the worker enters the runtime before it acts on
 * one, and the watchdog reads them again at each check. */

/* What the next safe point, such as an unlock, must check. */
enum esi_kill_due {
    ESI_KILL_DUE_SIGNAL = 1, /* the kill signal could not leave the code */
    ESI_KILL_DUE_LIMIT = 2,  /* process/limit_kill.h */
    ESI_KILL_DUE_ANY = UINT8_MAX,
};

/* Call from: the worker, its signal handler, or the watchdog while the worker is caught outside the runtime. */
static inline void esi_kill_due_set(struct esi_worker *w, enum esi_kill_due bit)
{
    __atomic_fetch_or(&w->use.kills_due, (uint8_t)bit, __ATOMIC_RELAXED);
}

static inline __attribute__((always_inline)) void esi_kill_due_clear(struct esi_worker *w,
                                                                     enum esi_kill_due bit)
{
    __atomic_fetch_and(&w->use.kills_due, (uint8_t)~bit, __ATOMIC_RELAXED);
}

static inline __attribute__((always_inline)) bool esi_kill_is_due(const struct esi_worker *w,
                                                                  enum esi_kill_due bits)
{
    return w->use.kills_due & bits;
}

/* The watchdog asks about the slice that it has seen, and the worker about its current one. */
static inline bool esi_kill_is_deferred_in(const struct esi_worker *w, uint32_t slice)
{
    return atomic_load_explicit(&w->deferred_slice, memory_order_relaxed) == slice;
}

static inline bool esi_kill_is_deferred(const struct esi_worker *w)
{
    return esi_kill_is_deferred_in(w, atomic_load_explicit(&w->slice, memory_order_relaxed));
}

/* The grace period has expired. Call from: the watchdog. */
static inline void esi_kill_note_overdue(struct esi_worker *w, uint32_t slice)
{
    w->overdue_slice = slice;
}

static inline bool esi_kill_is_overdue_in(const struct esi_worker *w, uint32_t slice)
{
    return atomic_load_explicit(&w->overdue_slice, memory_order_relaxed) == slice;
}

static inline bool esi_kill_is_overdue(const struct esi_worker *w)
{
    return esi_kill_is_overdue_in(w, atomic_load_explicit(&w->slice, memory_order_relaxed));
}

/* The kill has made a library's call fail, and the doomed process continues: library_wait.h. */
static inline void esi_kill_note_failed_call(struct esi_worker *w)
{
    const uint32_t slice = atomic_load_explicit(&w->slice, memory_order_relaxed);
    atomic_store_explicit(&w->killed_slice, slice, memory_order_relaxed);
}

static inline bool esi_kill_has_failed_call_in(const struct esi_worker *w, uint32_t slice)
{
    return atomic_load_explicit(&w->killed_slice, memory_order_relaxed) == slice;
}

/* ---- the deferral ---- */

/* The kill signal has found interruptible code at `pc`. True: that code continues. Async-signal-safe. */
bool esi_kill_defer_interrupt(struct esi_worker *worker, uintptr_t pc, bool is_below_library);

/* Times a grace period that spans several slices, from the first call on. False: it is over, or there is no memory. The
 * process itself, in the runtime. */
bool esi_kill_grace_continues(struct esi_process *self);

/* The slow path of the next function. */
bool esi_kill_defer_pending(struct esi_process *self);

/* `self` is about to give up its thread, in a call that need not wait. True: it must continue instead. The process
 * itself, in the runtime. The worker sees a later signal before it resumes the process. */
static inline bool esi_kill_defer_yield(struct esi_process *self)
{
    return __builtin_expect(esi_process_has_exit_signal(self), 0) && esi_kill_defer_pending(self);
}

/* Has `p` given up its thread in such a call, below a library? On behalf of `p`, which is not running. */
bool esi_is_preempted_below_library(const struct esi_process *p);

/* Handles the signals of such a process before `worker` resumes it, unless one of them is fatal. */
void esi_kill_defer_resume(struct esi_worker *worker, struct esi_process *p);

/* Is `p` doomed, or does a fatal signal wait? If not, its hint is cleared and the next check starts afresh,
 * unless the kill of a limit waits. On behalf of `p`, or while its worker is caught outside the runtime. */
bool esi_kill_is_pending(struct esi_process *p);

/* Handles the signals of `self` up to a fatal one, which dooms it. The process itself, in the runtime. */
void esi_kill_deliver(struct esi_process *self);

/* The same if a kill is deferred. Call it before `self` exits with a reason of its own, or yields (I1). */
static inline void esi_kill_deliver_deferred(const struct esi_worker *worker, struct esi_process *self)
{
    if (__builtin_expect(esi_kill_is_deferred(worker), 0))
        esi_kill_deliver(self);
}

/* Must the process keep running in a call that need not wait? It does while it may hold a lock of its thread. */
static inline bool esi_must_continue(const struct esi_worker *worker, struct esi_process *self)
{
    if (worker->use.lock_count > 0 || (esi_callers_find(self) & ESI_CALLER_LOCKING))
        return true;
    return esi_kill_defer_yield(self);
}

#endif
