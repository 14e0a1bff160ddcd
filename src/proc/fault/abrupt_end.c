/* proc/fault/abrupt_end.c - remembers the last processes that have ended without returning from their
 * frames. */
#include "proc/fault/abrupt_end.h"

#include "platform/context.h"
#include "platform/spin.h"
#include "proc/fault/panic.h"
#include "proc/fault/report.h"
#include "proc/node/node.h"
#include "proc/schedule/retire.h"

enum { ENDS_KEPT = 256 };

/* The ends below a library have a ring of their own, so that a flood of others does not displace them. No
 * other lock is taken under `lock`. */
static struct ring {
    struct esi_spin lock;
    uint64_t count;
    struct esi_abrupt_end ends[ENDS_KEPT];
} rings[2];

static inline void end_keep(const struct esi_process *p, const struct esi_worker *w, uintptr_t fault,
                            uintptr_t library)
{
    struct ring *ring = &rings[library != 0];
    esi_spin_lock(&ring->lock);
    ring->ends[ring->count++ % ENDS_KEPT] = (struct esi_abrupt_end){
        .id = atomic_load_explicit(&p->id, memory_order_relaxed),
        .name = atomic_load_explicit(&p->name, memory_order_relaxed),
        .function = (uintptr_t)p->function,
        .fault = fault,
        .library = library,
        .thread = atomic_load_explicit(&w->self, memory_order_relaxed),
        .tid = atomic_load_explicit(&w->tid, memory_order_relaxed),
        .since = esi_since_now(),
    };
    esi_spin_unlock(&ring->lock);
}

/* A spare thread ends under that lock, if no process is pinned to it. */
static void end_pin(struct esi_process *p, struct esi_worker *w)
{
    pthread_spin_lock(&w->pinned_lock);
    if (!w->is_retired && !w->is_stranded) {
        p->last_worker = w;
        p->extra->is_pinned_for_end = true;
        esi_pin_begin(p);
    }
    pthread_spin_unlock(&w->pinned_lock);
}

/* `reason` is none for a fault, which has its own report. Without memory for `extra` the thread retires all
 * the same. */
static __attribute__((noinline)) void end_below_library(struct esi_process *p, struct esi_worker *w,
                                                        uintptr_t fault, uintptr_t library, es_term reason)
{
    struct esi_process_extra *extra = esi_process_extra(p);
    p->was_interrupted = true;
    if (extra && extra->library_pc == library) /* this end is noted already */
        return;
    end_keep(p, w, fault, library);
    if (extra)
        extra->library_pc = library;
    if (esi_threads_can_retire()) {
        if (extra && !extra->is_pinned_for_end && !esi_has_lost_its_thread(p) &&
            (w == esi_worker_self() || !esi_list_is_empty(&extra->owned)))
            end_pin(p, w);
        esi_retire_begin(w);
    }
    if (!fault)
        esi_report_below_library(p, library, reason);
}

void esi_abrupt_end_by_signal(struct esi_process *p, uintptr_t fault, uintptr_t library)
{
    if (library)
        end_below_library(p, esi_worker_here(), fault, library, fault ? es_none() : p->reason);
    else
        end_keep(p, esi_worker_here(), fault, 0);
}

void esi_abrupt_end_here(struct esi_process *self, const struct esi_frame *at, es_term reason)
{
    const uintptr_t library = self->holds_no_lock ? 0 : esi_library_frame_find(at, esi_span_on(&self->fiber));
    if (library)
        end_below_library(self, esi_worker_here(), 0, library, reason);
    else if (!es_is(reason, es_am_normal))
        end_keep(self, esi_worker_here(), 0, 0);
}

void esi_abrupt_end_stopped(struct esi_process *p, const struct esi_fiber *fiber, struct esi_worker *last)
{
    struct esi_frame at = {.is_call = true};
    if (!last || !esi_context_place(fiber->sp, &at.pc, &at.sp, &at.fp))
        return;
    const uintptr_t library = p->holds_no_lock ? 0 : esi_library_frame_find(&at, esi_span_on(fiber));
    p->holds_no_lock = false;
    if (library)
        end_below_library(p, last, 0, library, p->reason);
    else if (fiber == &p->fiber && !p->ends_itself) /* else this end is noted already */
        end_keep(p, last, 0, 0);
}

void esi_abrupt_end_revoke(struct esi_process *self)
{
    if (!self->extra)
        return;
    esi_unpin_for_end(self);
    self->extra->library_pc = 0;
}

bool esi_abrupt_end_find(bool is_below_library, bool (*matches)(const struct esi_abrupt_end *, const void *),
                         const void *context, struct esi_abrupt_end *out)
{
    struct ring *ring = &rings[is_below_library];
    bool is_found = false;
    esi_spin_lock(&ring->lock);
    for (uint64_t age = 1; age <= ring->count && age <= ENDS_KEPT && !is_found; age++) {
        const struct esi_abrupt_end *end = &ring->ends[(ring->count - age) % ENDS_KEPT];
        is_found = !matches || matches(end, context);
        if (is_found)
            *out = *end;
    }
    esi_spin_unlock(&ring->lock);
    return is_found;
}

void esi_abrupt_ends_clear(void)
{
    for (size_t i = 0; i < sizeof rings / sizeof *rings; i++) {
        esi_spin_init(&rings[i].lock);
        rings[i].count = 0;
    }
}
