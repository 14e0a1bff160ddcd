/* sweep.c - finds processes that have waited long with a stack, and hibernates them:
 * es_options.hibernate_after_ms.
 *
 * Nothing is recorded when a process waits or is woken. proc/schedule/hibernate.h tells how a stack is
 * copied.
 *
 * No thread holds a process that sleeps. A thread that takes WAITING out of the process's inbox holds the
 * process, as a thread that wakes it does. A bout does the same: it looks at the process, takes hold of
 * it, copies the stack out, and lets it sleep on. A thread that sends a signal meanwhile finds the process
 * awake and only queues the signal; then the bout makes the process runnable.
 *
 * A pass goes over the table in bouts. The next pass begins after half of hibernate_after_ms, as long as a
 * process waits that will be due later, or a process ran since the last pass began. A node in which no
 * process runs does no more of this work. Not hibernated:
 *
 *   frame_refs, or a current call   other threads write to the stack while the process sleeps
 *   foreign code on the stack       a library may have given the stack's address to other threads
 *   pinned                          as in es_hibernate()
 *   at its end, or doomed           it goes on without a restore of the stack */

#include <stdatomic.h>
#include "platform/clock.h"
#include "proc/schedule/foreign.h"
#include "proc/schedule/hibernate.h"
#include "proc/process/process.h"
#include "proc/schedule/quiet.h"
#include "proc/schedule/worker.h"

/* The limits of one bout: about 100 microseconds, by which a wake-up on an idle node may come late. */
enum { LOOKS = 1024, COPIES = 32 };

static struct {
    /* A process that has waited for this time is hibernated. Fixed while the node runs. */
    uint64_t old_ns;
    uint64_t cursor;
    bool is_within; /* a pass is under way */
    bool has_young; /* this pass found a process that will be due later */
} sweep;

void esi_sweep_start(int64_t after_ms)
{
    sweep.old_ns = (uint64_t)after_ms * ESI_NS_PER_MS;
    sweep.is_within = false;
    esi_quiet_start(&esi_sweep_job, after_ms ? sweep.old_ns / 2 + 1 : 0);
}

#if defined(__clang__)
#define AS_IT_IS __attribute__((noinline, no_sanitize("thread")))
#else
#define AS_IT_IS __attribute__((noinline, no_sanitize_thread))
#endif

/* A hint: a process that waits without a stack is passed over, and the bout does not need to hold it. */
static AS_IT_IS bool seems_to_have_a_stack(const struct esi_process *p)
{
    return ((const volatile struct esi_process *)p)->fiber.stack != NULL;
}

/* This thread holds `p`. */
static bool may_hibernate(const struct esi_process *p)
{
    return p->fiber.stack && !p->frame_refs && !p->pin_count && !p->call && !p->is_ending && !p->is_doomed &&
           !p->taken && !p->turning && !p->waits_in_library && !esi_stands_in_foreign_code(p);
}

/* Hibernates `p` if it is due, and returns whether it did. relaxed: hints, until this thread holds `p`. */
static bool consider(struct esi_process *p, uint64_t now)
{
    if (!esi_inbox_is_waiting(&p->inbox) || atomic_load_explicit(&p->is_hibernated, memory_order_relaxed) ||
        !seems_to_have_a_stack(p))
        return false;
    /* `since` goes in steps of 2^20 ns and wraps. The age is signed: a process whose clock value, read on
     * another core, is a little later than `now` does not seem old. */
    int32_t age = (int32_t)((uint32_t)(now >> 20) - atomic_load_explicit(&p->since, memory_order_relaxed));
    if (age < 0 || (uint64_t)age << 20 < sweep.old_ns) {
        sweep.has_young = true;
        return false;
    }
    if (!esi_inbox_wake(&p->inbox))
        return false;
    bool does = may_hibernate(p);
    if (does)
        esi_hibernate_stack(p);
    esi_park_again(p);
    return does;
}

/* Goes on with the pass. True: the pass is over. */
static bool goes_to_the_end(struct esi_worker *w, uint64_t now)
{
    uint64_t end = sweep.cursor + LOOKS;
    for (int copies = 0; copies < COPIES && sweep.cursor < end;) {
        if (atomic_load_explicit(&w->scheduler->runq.length, memory_order_relaxed))
            return false;
        struct esi_process *p = esi_table_next(&sweep.cursor);
        if (!p)
            return true;
        copies += consider(p, now);
    }
    return false;
}

static uint64_t sweep_bout(struct esi_worker *w, uint64_t now)
{
    if (!sweep.is_within) {
        sweep.is_within = true;
        sweep.has_young = false;
        sweep.cursor = 0;
        esi_quiet_begin(&esi_sweep_job);
    }
    if (!goes_to_the_end(w, now))
        return now;
    sweep.is_within = false;
    return sweep.has_young ? now + esi_sweep_job.after_ns : ESI_NO_DEADLINE;
}

struct esi_quiet_job esi_sweep_job = {.bout = sweep_bout};
