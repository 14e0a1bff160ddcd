/* proc/schedule/blocking_section.c - ES_BLOCKING: a process keeps its thread, and gives its scheduler
 * away. */
#include "proc/schedule/blocking_section.h"

#include <engset/blocking.h>
#include "proc/node/node.h"
#include "proc/schedule/enter.h"
#include "proc/schedule/free_thread.h"
#include "proc/schedule/retire.h"
#include "proc/schedule/schedule.h"
#include "proc/schedule/scheduler.h"

#define SPARE_OF(node) ESI_CONTAINER_OF((node), struct esi_worker, in_spares)

/* ---- the next holder of the scheduler ---- */

static bool scheduler_has_work(struct esi_scheduler *scheduler)
{
    return scheduler->next || esi_scheduler_waiting(scheduler) > 0;
}

/* relaxed: a spare that is missed asks for a scheduler itself. */
static bool spare_has_work(const struct esi_worker *spare)
{
    return atomic_load_explicit(&spare->pinned_count, memory_order_relaxed) > 0;
}

/* Returns the spare that has waited longest to go on with a process of its own, or NULL. Under the node's lock. */
static struct esi_worker *spare_find_waiting(void)
{
    ESI_LIST_EACH(node, &esi_node.spares)
    {
        if (spare_has_work(SPARE_OF(node)))
            return SPARE_OF(node);
    }
    return NULL;
}

/* Returns the free spare that ran last, or NULL. So the others stay unused, and end. Under the node's lock. */
static struct esi_worker *spare_find_free(void)
{
    for (struct esi_list *node = esi_node.spares.prev; node != &esi_node.spares; node = node->prev) {
        struct esi_worker *spare = SPARE_OF(node);
        if (!spare->is_retiring && !esi_worker_is_reserved(spare) && !spare_has_work(spare))
            return spare;
    }
    return NULL;
}

static bool section_lend(struct esi_worker *w, struct esi_worker *(*find)(void))
{
    pthread_mutex_lock(&esi_node.lock);
    struct esi_worker *spare = find();
    if (spare)
        esi_worker_lend(w, spare);
    pthread_mutex_unlock(&esi_node.lock);
    if (spare) /* not under the lock, which the spare takes first */
        esi_park_wake(&spare->park);
    return spare != NULL;
}

static bool section_lend_to_new(struct esi_worker *w)
{
    if (!esi_spares_are_at_limit())
        esi_worker_await_successor(w);
    return !w->scheduler;
}

/* A spare that waits runs only its own process. If such spares passed the scheduler among themselves, its queue
 * would starve. So they come first only while the queue is empty. */
bool esi_section_give_scheduler(struct esi_worker *w)
{
    struct esi_scheduler *scheduler = w->scheduler;
    scheduler->slice_budget = 0; /* no process continues this turn */
    if (!scheduler_has_work(scheduler))
        return section_lend(w, spare_find_waiting) || section_lend(w, spare_find_free) ||
               section_lend_to_new(w);
    scheduler->kept_until_picks = scheduler->picks + 1;
    return section_lend(w, spare_find_free) || section_lend_to_new(w) || section_lend(w, spare_find_waiting);
}

/* ---- the section ---- */

/* The caller is in the runtime, so the watchdog has not caught it, and it needs no barrier. */
static void section_go_on_alone(struct esi_worker *w)
{
    if (!w->scheduler || !esi_section_give_scheduler(w))
        return;
    pthread_mutex_lock(&w->handover);
    atomic_store_explicit(&w->lost, ESI_LOST_SCHEDULER, memory_order_relaxed);
    w->may_be_lowered = true;
    pthread_mutex_unlock(&w->handover);
}

/* relaxed: this thread has written `current`, and it alone takes a scheduler. */
static bool section_is_alone_already(void)
{
    const struct esi_worker *w = esi_worker_now();
    const struct esi_process *self = w ? atomic_load_explicit(&w->current, memory_order_relaxed) : NULL;
    return self && self->is_in_section && !atomic_load_explicit(&w->holds, memory_order_relaxed);
}

static void section_enter(struct esi_process *self)
{
    /* A process that goes from section to section would keep its thread from those that wait for one. */
    struct esi_scheduler *scheduler = esi_worker_now()->scheduler;
    if (scheduler && esi_spares_are_at_limit() && scheduler_has_work(scheduler))
        esi_end_turn(self);
    esi_free_thread_take(self);
    esi_pin_begin(self);
    self->is_in_section = true;
    atomic_fetch_add_explicit(&self->last_worker->section_count, 1, memory_order_relaxed);
}

bool esi_blocking_begin(void)
{
    if (section_is_alone_already())
        return false;
    struct esi_process *self = esi_enter();
    if (!self)
        return false;
    if (esi_node.is_sim || esi_node.is_driven) { /* it has one thread */
        esi_leave();
        return false;
    }
    const bool is_outermost = !self->is_in_section;
    if (is_outermost)
        section_enter(self);
    struct esi_worker *w = esi_worker_now();
    const int errno_before = *w->errno_address;
    section_go_on_alone(w);
    *w->errno_address = errno_before;
    esi_leave();
    return is_outermost;
}

void esi_blocking_end(const bool *is_outermost)
{
    if (!*is_outermost)
        return;
    struct esi_process *self = esi_enter();
    if (self->is_in_section) /* else es_unpin() was called once too often */
        esi_section_leave(self);
    esi_leave();
}
