/* platform/fiber.h - several stacks that run on a thread in turn.
 *
 * A fiber is a running or stopped context: on a thread's own stack, or on a stack of stack.h. It adds to
 * context.h what AddressSanitizer, ThreadSanitizer and valgrind must be told. It knows no scheduler and no
 * process.
 *
 * A fiber may continue in another thread than the one where it stopped. The caller that passes it on ensures
 * that the first thread has left it (arrived at `to` of the switch) before another switches to it. */
#ifndef PLATFORM_FIBER_H
#define PLATFORM_FIBER_H

#include <stdatomic.h>
#include "platform/asan.h"
#include "platform/context.h"
#include "platform/sanitize.h"
#include "platform/stack.h"

#if ESI_ASAN
#include <sanitizer/common_interface_defs.h>
#endif
#if ESI_TSAN
#include <sanitizer/tsan_interface.h>
#endif

struct esi_fiber {
    void *sp; /* while it is stopped, its stack pointer; the used part of the stack is [sp, stack->high) */
    struct esi_stack *stack; /* borrowed; NULL for a thread's own stack */
#if ESI_ASAN
    const void *asan_low; /* the bounds that AddressSanitizer is told */
    size_t asan_size;
    void *asan_fake_stack;
#endif
#if ESI_TSAN
    void *tsan_fiber;
#endif
};
#if !ESI_ASAN && !ESI_TSAN
_Static_assert(sizeof(struct esi_fiber) == 16, "a fiber is two words of a process");
#endif

extern _Atomic(bool) esi_fiber_is_care_required __attribute__((visibility("hidden")));

/* Does a thread keep state that belongs to its running fiber, for a C++ runtime or for asan.h? Then the caller of a
 * switch must move that state. relaxed: it is set before any code that has such state runs. Any thread. */
static inline bool esi_fiber_needs_care(void)
{
    return __builtin_expect(atomic_load_explicit(&esi_fiber_is_care_required, memory_order_relaxed), 0);
}

static inline void esi_fiber_require_care(void)
{
    atomic_store_explicit(&esi_fiber_is_care_required, true, memory_order_relaxed);
}

/* Makes `fiber` represent the calling thread's own stack. Nothing to undo. */
void esi_fiber_init_thread(struct esi_fiber *fiber);

/* The function that runs on a fiber. It returns the result of esi_fiber_end(), or ends in
 * esi_fiber_finish(). */
typedef void **esi_fiber_entry(void *argument);

/* Puts `fiber` on `stack`, which is unused, so that the first switch to it calls `entry(argument)`. It
 * borrows the stack. Any thread. */
void esi_fiber_make(struct esi_fiber *fiber, struct esi_stack *stack, esi_fiber_entry *entry, void *argument);

/* The same for a fiber whose stack was left for good: by esi_fiber_finish(), or by siglongjmp() with the two
 * calls below. Discards what is on the stack, and gives its pages back to the kernel, except for the
 * uppermost ones. */
void esi_fiber_restart(struct esi_fiber *fiber, esi_fiber_entry *entry, void *argument);

/* Call before `fiber`, which is stopped, is discarded without having finished: tells the sanitizers. The
 * stack may then be closed or made into another fiber. */
void esi_fiber_abandon(struct esi_fiber *fiber);

/* esi_fiber_abandon() calls this with a stopped fiber. Set it before there are fibers; NULL: no call. */
extern void (*esi_fiber_on_abandon)(const struct esi_fiber *fiber);

/* Notes that what was on the stack of `fiber` is already gone. */
static inline void esi_fiber_was_left(struct esi_fiber *fiber)
{
    fiber->sp = NULL;
}

/* Call before a longjmp(). pthread_once() puts a record on the stack and into a list of the thread, and
 * glibc's longjmp() walks that list. A process that waits or ends in a once routine leaves a stale record
 * there. This empties the list. Async-signal-safe. */
void esi_fiber_forget_libc_records(void);

/* Call in a signal handler on the alternate stack that interrupted a fiber of this thread, directly before a
 * siglongjmp() to the thread's own stack, which `thread` represents. Async-signal-safe. */
static inline __attribute__((always_inline)) void esi_fiber_before_longjmp(struct esi_fiber *thread)
{
    (void)thread;
#if ESI_TSAN
    /* siglongjmp() looks for the jump buffer among those of the running fiber. Inline, because a separate
     * function would be entered in one fiber and left in the other. */
    __tsan_switch_to_fiber(thread->tsan_fiber, 0);
#endif
}

/* Call first after that siglongjmp(), on the thread's own stack. No thread may switch to the fiber that was
 * left before esi_fiber_restart(). */
void esi_fiber_after_longjmp(struct esi_fiber *thread);

#if ESI_ASAN || ESI_TSAN
static inline __attribute__((always_inline)) void
esi_fiber_announce_leaving(struct esi_fiber *from, struct esi_fiber *to, bool for_good)
{
    (void)from, (void)to, (void)for_good;
#if ESI_ASAN
    __sanitizer_start_switch_fiber(for_good ? NULL : &from->asan_fake_stack, to->asan_low, to->asan_size);
#endif
#if ESI_TSAN
    __tsan_switch_to_fiber(to->tsan_fiber, 0);
#endif
}

static inline __attribute__((always_inline)) void esi_fiber_announce_arrived(struct esi_fiber *self)
{
    (void)self;
#if ESI_ASAN
    __sanitizer_finish_switch_fiber(self->asan_fake_stack, NULL, NULL);
#endif
}
#else
static inline void esi_fiber_announce_leaving(struct esi_fiber *from, struct esi_fiber *to, bool for_good)
{
    (void)from, (void)to, (void)for_good;
}

static inline void esi_fiber_announce_arrived(struct esi_fiber *self)
{
    (void)self;
}
#endif

/* Stops `from`, the running fiber, and continues with `to`. Returns when a thread switches to `from`, maybe
 * another thread: the caller must not keep the address of a thread-local over the call. */
static inline __attribute__((always_inline)) void esi_fiber_switch(struct esi_fiber *from,
                                                                   struct esi_fiber *to)
{
    esi_fiber_announce_leaving(from, to, false);
    esi_context_switch(&from->sp, to->sp);
    esi_fiber_announce_arrived(from);
}

/* Leaves `from`, the running fiber, for good and continues with `to`. Afterwards the stack may be closed, or
 * used again by esi_fiber_restart() or esi_fiber_make(). In a guarded build, clear its red zones first. */
ES_NORETURN void esi_fiber_finish(struct esi_fiber *from, struct esi_fiber *to);

/* The same for an entry function, which returns the result of this one. When all calls on a stack return, the
 * processor predicts correctly where those of the next stack return to; each call that does not return costs
 * 6 ns later. */
void **esi_fiber_end(struct esi_fiber *from, struct esi_fiber *to);

/* Discards all frames on the stack of `fiber`, the running one, and runs `entry(argument)` from its top.
 * Returns where that is not possible; then leave the fiber and let another one restart it. In a guarded
 * build, clear the red zones of the frames first. */
void esi_fiber_again(struct esi_fiber *fiber, esi_fiber_entry *entry, void *argument);

#endif
