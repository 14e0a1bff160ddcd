/* library_wait.c - see library_wait.h.
 *
 * libc declares the functions that return the addresses of errno, h_errno and the tables of ctype.h as `const`. So
 * compiled code keeps such an address in a register or on the stack over a call. After a change of thread, each
 * such word is replaced by the address in the new thread. Other thread-local addresses are not known: a process
 * below a module that may have one stays in its thread. */
#include "proc/schedule/library_wait.h"

#include <ctype.h>
#include <netdb.h>
#include "base/uninterrupted.h"
#include "proc/fault/panic.h"
#include "proc/node/fork.h"
#include "proc/node/node.h"
#include "proc/schedule/enter.h"
#include "proc/schedule/foreign.h"
#include "proc/schedule/schedule.h"

/* libcurl makes up to ten calls before it gives up. */
enum { FAILURES_MAX = 32 };

enum { REDUCTIONS_A_CALL = 10 };

/* The process goes on as a killed one. If it computes for long, the watchdog ends it. relaxed: the watchdog reads
 * the flag again at each check. */
static void library_note_kill(struct esi_process *self)
{
    atomic_fetch_or_explicit(&self->flags, ESI_FLAG_EXIT_SENT, memory_order_relaxed);
}

static void library_count_failure(struct esi_process *self)
{
    struct esi_library_wait wait;
    esi_library_wait_begin(&wait);
    struct esi_process_extra *extra = esi_process_extra(self);
    if (!extra || ++extra->library_failure_count > FAILURES_MAX) {
        if (wait.is_pinned && --self->pin_count == 0)
            esi_pin_end(self);
        self->waits_in_library = false;
        self->may_change_thread = !wait.is_pinned; /* its frames hold nothing of the thread: abrupt_end.h */
        esi_end_now(self);
    }
    esi_library_wait_end(&wait);
}

/* The watchdog sets `is_ending` for a moment while it strands the process, under `handover`. relaxed: the lock
 * orders the fields. */
static bool library_is_ending(struct esi_worker *w, const struct esi_process *self)
{
    if (atomic_load_explicit(&w->lost, memory_order_relaxed) != ESI_LOST_STRANDED && !self->is_ending)
        return false;
    const uint32_t before = esi_uninterrupted_lock(&w->handover);
    const bool is_ending = self->is_ending;
    esi_uninterrupted_unlock(&w->handover, before);
    return is_ending;
}

enum esi_library_mode esi_library_mode(void)
{
    struct esi_worker *w = esi_worker_now();
    /* relaxed: this thread writes both. In the runtime the caller is a signal handler, or a callback. */
    if (!w || atomic_load_explicit(&w->in_runtime, memory_order_relaxed))
        return ESI_LIBRARY_BLOCKS;
    struct esi_process *self = atomic_load_explicit(&w->current, memory_order_relaxed);
    if (!self || esi_node.is_sim || esi_fork_is_copy())
        return ESI_LIBRARY_BLOCKS;
    if (self->lock_count || self->is_in_section || self->is_deferring || library_is_ending(w, self))
        return ESI_LIBRARY_BLOCKS;

    /* The library may run coroutines of its own. */
    const struct esi_stack_span stack = esi_span_of(self);
    const uintptr_t here = (uintptr_t)__builtin_frame_address(0);
    if (here < stack.low || here >= stack.high)
        return ESI_LIBRARY_BLOCKS;
    if (!self->is_doomed)
        return ESI_LIBRARY_WAITS;
    library_count_failure(self);
    return ESI_LIBRARY_FAILS;
}

/* relaxed: `lost` and `flags` are hints here. */
bool esi_library_charge(void)
{
    struct esi_worker *w = esi_worker_now();
    struct esi_process *self = atomic_load_explicit(&w->current, memory_order_relaxed);
    if (self->budget > 0)
        self->budget -= REDUCTIONS_A_CALL;
    return self->budget > 0 && atomic_load_explicit(&w->lost, memory_order_relaxed) == ESI_LOST_NOT &&
           !(atomic_load_explicit(&self->flags, memory_order_relaxed) & ESI_FLAG_EXIT_SENT);
}

__attribute__((noinline)) void esi_library_wait_begin(struct esi_library_wait *wait)
{
    const struct esi_frame at = ESI_FRAME_OF_CALLER();
    struct esi_worker *w = esi_worker_now();
    struct esi_process *self = atomic_load_explicit(&w->current, memory_order_relaxed);
    *wait = (struct esi_library_wait){.self = self, .errno_address = (uintptr_t)w->errno_address};
    self->waits_in_library = true; /* before it enters: it may have to wait for a scheduler there */
    esi_enter();
    wait->is_pinned = esi_frames_need_thread(at, esi_span_of(self));
    if (wait->is_pinned)
        esi_pin_begin(self);
    self->may_change_thread = true;
}

/* Rewrites the frames of all callers. The thread-local variables of libc have the same distances in each thread.
 * Without sanitizers: the words may lie in red zones. */
static __attribute__((noinline, no_sanitize("address", "thread"))) void
library_move_addresses(const struct esi_library_wait *wait)
{
    const struct esi_frame caller = ESI_FRAME_OF_CALLER();
    const uintptr_t errno_address = (uintptr_t)es_errno(), distance = errno_address - wait->errno_address;
    const uintptr_t addresses[] = {errno_address, (uintptr_t)__h_errno_location(), (uintptr_t)__ctype_b_loc(),
                                   (uintptr_t)__ctype_tolower_loc(), (uintptr_t)__ctype_toupper_loc()};
    enum { NEAR_BYTES = 4096 }; /* they all lie so near to errno */
    uintptr_t *high = (uintptr_t *)wait->self->fiber.stack->high;
    for (uintptr_t *word = (uintptr_t *)caller.sp; word < high; word++) {
        const uintptr_t moved = *word + distance;
        if (moved - errno_address + NEAR_BYTES >= 2 * (uintptr_t)NEAR_BYTES)
            continue;
        for (size_t i = 0; i < sizeof addresses / sizeof *addresses; i++) {
            if (moved == addresses[i])
                *word = moved;
        }
    }
}

/* Stores all registers that its callers keep in its own frame, and loads them from there when it returns. */
static __attribute__((noinline)) void library_move_registers(const struct esi_library_wait *wait)
{
    __builtin_unwind_init();
    library_move_addresses(wait);
    __asm__ volatile("" ::: "memory"); /* no tail call */
}

/* The program's own code needs no failed call: it can end at any wait. */
static __attribute__((noinline)) void library_end_unless_called(struct esi_process *self)
{
    if (!esi_frames_are_foreign(ESI_FRAME_OF_CALLER(), esi_span_of(self)))
        esi_end_now(self);
}

bool esi_library_wait_end(struct esi_library_wait *wait)
{
    struct esi_process *self = wait->self;
    if (wait->errno_address != (uintptr_t)esi_worker_now()->errno_address)
        library_move_registers(wait);
    if (wait->is_pinned && --self->pin_count == 0)
        esi_pin_end(self);
    self->waits_in_library = false;
    self->may_change_thread = false;
    const bool is_killed = self->is_doomed;
    if (is_killed) {
        library_end_unless_called(self);
        library_note_kill(self);
    }
    esi_leave();
    return !is_killed;
}
