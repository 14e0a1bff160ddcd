/* pressure.c - measures how fast each writer drains its ring, and lets the log calls wait for it.
 *
 * All atomics are seq_cst.
 *
 * I1  The writer changes `state`, then `relief_count`, and then wakes. A waiter reads `relief_count` before
 *     the states, and sleeps only while it is unchanged. So no wake-up is lost.
 * I2  Each sleep ends at a deadline, also without a wake-up. */
#include "log/pressure.h"

#include <limits.h>
#include <linux/futex.h>
#include <sys/syscall.h>
#include <time.h>
#include <unistd.h>
#include "platform/clock.h"
#include "proc/affinity/callers.h"
#include "proc/node/status.h"
#include "proc/schedule/address_wait.h"
#include "proc/schedule/library_wait.h"
#include "proc/schedule/schedule.h"

/* The space between ESI_PRESSURE_BYTES and FULL_BYTES is for calls that have waited once. Otherwise a process
 * that floods the log would fill the ring again before the other waiters run, each time. */
enum { FULL_BYTES = ESI_LOG_RING_BYTES / 4 * 3 };

/* What a writer must drain by each deadline. A step is small enough for a thread that gets a tenth of a core. A slow
 * reader may take a whole pipe buffer at once, so a writer that was late must do much more. */
enum { STEP_BYTES = 32 * 1024, RECOVERY_BYTES = ESI_LOG_RING_BYTES / 4 };

enum pressure_state {
    PRESSURE_NONE,
    PRESSURE_HIGH, /* a call waits once */
    PRESSURE_FULL, /* all calls wait */
    PRESSURE_SLOW, /* the writer has missed its last deadline: no call waits */
};

static struct pressure {
    _Atomic(enum pressure_state) state;
    _Atomic(uint64_t) deadline_ns; /* by which the ring's `first` should be at `goal` */
    uint64_t goal;
} pressures[ESI_PRESSURE_SLOTS];

_Atomic(int64_t) esi_pressure_patience_ms = 250;
_Atomic(int) esi_pressure_count;
static _Atomic(uint32_t) relief_count; /* a futex; it wraps, and is only compared for equality */

/* ---- the writers ---- */

static void pressure_enter(struct pressure *p, enum pressure_state state)
{
    const enum pressure_state before = atomic_exchange(&p->state, state);
    if (before == PRESSURE_NONE && state != PRESSURE_NONE)
        esi_pressure_count++;
    if (before != PRESSURE_NONE && state == PRESSURE_NONE)
        esi_pressure_count--;
}

static void pressure_set_goal(struct pressure *p, const struct esi_log_ring *ring)
{
    p->goal = ring->first + (p->state == PRESSURE_SLOW ? RECOVERY_BYTES : STEP_BYTES);
    p->deadline_ns = esi_clock_now_ns() + (uint64_t)esi_pressure_patience_ms * ESI_NS_PER_MS;
}

void esi_pressure_note_push(int slot, const struct esi_log_ring *ring)
{
    struct pressure *p = &pressures[slot];
    if (p->state == PRESSURE_NONE) {
        pressure_set_goal(p, ring);
        pressure_enter(p, PRESSURE_HIGH);
    }
    if (p->state == PRESSURE_HIGH && ring->end - ring->first > FULL_BYTES)
        pressure_enter(p, PRESSURE_FULL);
}

bool esi_pressure_note_take(int slot, const struct esi_log_ring *ring)
{
    struct pressure *p = &pressures[slot];
    const bool is_empty = esi_log_ring_is_empty(ring);
    if (p->state == PRESSURE_NONE)
        return false;
    if (!is_empty && ring->first < p->goal)
        return false;
    if (!is_empty && esi_clock_now_ns() > p->deadline_ns) {
        pressure_enter(p, PRESSURE_SLOW);
        pressure_set_goal(p, ring);
        return false; /* the waiters have left at the deadline */
    }
    if (p->state != PRESSURE_SLOW && ring->end - ring->first > ESI_PRESSURE_BYTES) {
        pressure_set_goal(p, ring);
        return false;
    }
    pressure_enter(p, PRESSURE_NONE);
    return true;
}

void esi_pressure_clear(int slot)
{
    pressure_enter(&pressures[slot], PRESSURE_NONE);
}

void esi_pressure_wake(void)
{
    relief_count++;
    (void)syscall(SYS_futex, &relief_count, FUTEX_WAKE_PRIVATE, INT_MAX); /* the address is valid */
    (void)esi_address_wake(&relief_count, true, true);                    /* I2 */
}

/* ---- the waiters ---- */

/* Returns the deadline of a writer for which the caller must wait, or 0. */
static uint64_t pressure_find_deadline(bool has_waited)
{
    for (const struct pressure *p = pressures; p < pressures + ESI_PRESSURE_SLOTS; p++) {
        const enum pressure_state state = p->state;
        const bool must_wait = state == PRESSURE_FULL || (state == PRESSURE_HIGH && !has_waited);
        const uint64_t deadline_ns = p->deadline_ns;
        if (must_wait && esi_clock_now_ns() < deadline_ns)
            return deadline_ns;
    }
    return 0;
}

/* Is the caller a process that can wait without its thread? Threads that sleep are limited, and thousands of
 * processes may log. But one that holds a lock, cleans up, or is in a library's callback expects no switch. */
static bool pressure_may_switch(void)
{
    if (esi_library_mode() != ESI_LIBRARY_WAITS)
        return false;
    const unsigned callers = esi_callers_find(esi_enter());
    esi_leave();
    return !(callers & (ESI_CALLER_LIBRARY | ESI_CALLER_LOCKING));
}

/* May return early. */
static void pressure_sleep(uint32_t seen, uint64_t deadline_ns)
{
    struct esi_address_wait *wait = pressure_may_switch() ? esi_address_wait_begin(&relief_count) : NULL;
    if (!wait) {
        const struct timespec until = {.tv_sec = (time_t)(deadline_ns / ESI_NS_PER_S),
                                       .tv_nsec = (long)(deadline_ns % ESI_NS_PER_S)};
        (void)syscall(SYS_futex, &relief_count, FUTEX_WAIT_BITSET_PRIVATE, seen, &until, NULL,
                      FUTEX_BITSET_MATCH_ANY); /* the caller checks again */
    } else if (relief_count == seen) {
        esi_address_wait_sleep(wait, deadline_ns);
    } else {
        esi_address_wait_cancel(wait);
    }
}

void esi_pressure_wait(void)
{
    if (esi_node_is_simulated()) /* the deadlines are of the real clock */
        return;
    for (bool has_waited = false;; has_waited = true) {
        const uint32_t seen = relief_count;
        const uint64_t deadline_ns = pressure_find_deadline(has_waited);
        if (!deadline_ns)
            return;
        pressure_sleep(seen, deadline_ns);
    }
}
